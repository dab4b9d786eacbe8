"""Validate cXML against the official DTDs, and write the requests of a procurement system."""

from __future__ import annotations

import io
import re
import tarfile
from functools import cache
from typing import Any

import pytest
from lxml import etree

from tests.conftest import SHARED_DIR

SAMPLES = SHARED_DIR / "data" / "cxml"
IDENTITY = "canteen"
SECRET = "correct horse battery"
RETURN_URL = "https://buy.example/punchout"
SHIP_TO = """<ShipTo><Address><Name xml:lang="en">Canteen</Name><PostalAddress><DeliverTo>Gate 2</DeliverTo>
<Street>Dock 9</Street><City>Hamburg</City><PostalCode>20457</PostalCode><Country isoCountryCode="DE"/>
</PostalAddress></Address></ShipTo>"""
needs_cxml_files = pytest.mark.skipif(not SAMPLES.exists(), reason="shared: the cXML DTDs and samples are missing")


@cache
def _load_dtd(name: str) -> Any:
    with tarfile.open(SAMPLES / "dtd-1.2.063.tar.gz") as archive:
        file = archive.extractfile(name)
        assert file is not None
        return etree.DTD(io.BytesIO(file.read()))


def validate(document: str | bytes) -> Any:
    """Check a document against the DTD that it names, and return its root."""
    root = etree.fromstring(document.encode("ascii") if isinstance(document, str) else document)
    (name,) = re.findall(r"^http://xml.cxml.org/schemas/cXML/1.2.063/(.*)", root.getroottree().docinfo.system_url)
    dtd = _load_dtd(name)
    assert dtd.validate(root), dtd.error_log
    return root


def write_request(content: str, *, secret: str = SECRET, payload_id: str = "1@buy.example") -> str:
    """Wrap a request in the company's envelope."""
    buyer = f'<Credential domain="NetworkId"><Identity>{IDENTITY}</Identity>'
    return (
        f'<cXML payloadID="{payload_id}" timestamp="2026-01-05T10:00:00+01:00"><Header>'
        f"<From>{buyer}</Credential></From>"
        '<To><Credential domain="DUNS"><Identity>coop</Identity></Credential></To>'
        f"<Sender>{buyer}<SharedSecret>{secret}</SharedSecret></Credential><UserAgent>Test</UserAgent></Sender>"
        f"</Header><Request>{content}</Request></cXML>"
    )


def write_setup(operation: str = "create", items: str = "", url: str = f"{RETURN_URL}/4?x=1") -> str:
    """Return a PunchOutSetupRequest."""
    post = f"<BuyerCookie>c&amp;1</BuyerCookie><BrowserFormPost><URL>{url}</URL></BrowserFormPost>"
    return f'<PunchOutSetupRequest operation="{operation}">{post}{SHIP_TO}{items}</PunchOutSetupRequest>'


def write_order(items: str, order_id: str = "4500", kind: str = "new") -> str:
    """Return an OrderRequest."""
    header = (
        f'<OrderRequestHeader orderID="{order_id}" orderDate="2026-01-05" type="{kind}">{SHIP_TO}</OrderRequestHeader>'
    )
    return f"<OrderRequest>{header}{items}</OrderRequest>"


def write_item(number: int, seller: str, part: str, quantity: object, price: str, unit: str = "EA") -> str:
    """Return an ItemOut."""
    ids = f"<SupplierPartID>{part}</SupplierPartID><SupplierPartAuxiliaryID>{seller}</SupplierPartAuxiliaryID>"
    detail = f'<UnitPrice><Money currency="EUR">{price}</Money></UnitPrice><UnitOfMeasure>{unit}</UnitOfMeasure>'
    content = f"<ItemID>{ids}</ItemID><ItemDetail>{detail}</ItemDetail>"
    return f'<ItemOut lineNumber="{number}" quantity="{quantity}">{content}</ItemOut>'


def copy_cart(message: Any) -> str:
    """Return a PunchOutOrderMessage's items as a procurement system sends them back."""
    items = [etree.tostring(item, encoding="unicode") for item in message.iter("ItemIn")]
    return "".join(items).replace("ItemIn", "ItemOut")
