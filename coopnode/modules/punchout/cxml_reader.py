"""Parse cXML requests (cXML Reference Guide 1.2, https://cxml.org). All functions raise PunchOutError.

Requests are not validated against the DTD, because real systems depart from it in ways that do not matter here.
"""

from __future__ import annotations

import re
from decimal import Decimal
from xml.etree.ElementTree import Element

import msgspec

from coopnode.common.xml import XmlEntityError, XmlLimitError, XmlSyntaxError, parse_tree
from coopnode.modules.punchout import models
from coopnode.protocol.limits import MAX_ORDER_LINES
from coopnode.shop.orders.schemas import PostalAddress

FILES_REFUSED = "Attached files cannot be passed on. Remove them, or send web links."
MAX_DOCUMENT_BYTES = 4 * 1024 * 1024
MAX_NODES = 150_000
MAX_TEXT_CHARS = 2_000
MAX_ITEMS = 2 * MAX_ORDER_LINES
"""Leaves room for deposits and shipping."""
_NOTE_TAGS = frozenset(
    {
        "Comments",
        "Contact",
        "DeliveryPeriod",
        "Extrinsic",
        "Packaging",
        "PaymentTerm",
        "ScheduleLine",
        "TermsOfDelivery",
    }
)
_NUMBER = re.compile(r"([0-9]{1,12}|[1-9][0-9]{0,2}(,[0-9]{3}){1,3}(?=\.))(\.[0-9]{1,12})?")
"""Commas count as grouping only before a decimal point, since `1,234` could be a decimal comma."""


def parse_document(data: bytes) -> Element:
    """Return the root of a cXML document. The DTD is never loaded, and declarations of any kind are refused."""
    try:
        root = parse_tree(data, MAX_NODES)
    except XmlEntityError:
        raise models.PunchOutError(
            406, "XML entities and internal DTD subsets are not accepted. Send the document without."
        ) from None
    except XmlLimitError:
        raise models.PunchOutError(406, "The document has too many elements, or they are nested too deeply.") from None
    except XmlSyntaxError as error:
        raise models.PunchOutError(406, f"The document is not well-formed XML: {error}.") from error
    if root.tag != "cXML":
        raise models.PunchOutError(406, "The root element must be cXML.")
    return root


def read_request(root: Element) -> tuple[models.Envelope, str, Element]:
    """Return a request's envelope, its shared secret and the element inside `Request`."""
    buyer, supplier = (
        models.Credential(_get_attribute(credential, "domain"), _get_text(credential, "Identity"))
        for credential in (_require(root, "Header/From/Credential"), _require(root, "Header/To/Credential"))
    )
    is_test = _require(root, "Request").get("deploymentMode") == "test"
    envelope = models.Envelope(buyer, supplier, _get_attribute(root, "payloadID"), is_test)
    return envelope, _get_text(root, "Header/Sender/Credential/SharedSecret"), _require(root, "Request/*")


def read_status(data: bytes) -> tuple[int, str]:
    """Return the code and the short text of a response's status."""
    status = _require(parse_document(data), "Response/Status")
    if not re.fullmatch("[0-9]{3}", code := status.get("code", "")):
        raise models.PunchOutError(406, "The status has no code.")
    return int(code), status.get("text", "")


def read_setup(request: Element, envelope: models.Envelope, account_id: int) -> models.PunchOutSession:
    """Return the session that a PunchOutSetupRequest asks for."""
    operation = request.get("operation", "")
    if operation not in ("create", "edit", "inspect"):
        raise models.PunchOutError(450, "The operation must be create, edit or inspect.")
    items = _read_items(request, "SelectedItem" if operation == "create" else "ItemOut")
    return_url = _get_text(request, "BrowserFormPost/URL")
    cookie = _get_text(request, "BuyerCookie")
    return models.PunchOutSession(account_id, return_url, envelope, operation, cookie, items, _read_address(request))


def read_order(request: Element, envelope: models.Envelope) -> models.PurchaseOrder:
    """Return the purchase order in an OrderRequest."""
    header = _require(request, "OrderRequestHeader")
    items = _read_items(request, "ItemOut")
    order_id = _get_attribute(header, "orderID")
    kind = header.get("type", "new")
    if not order_id or not envelope.payload_id or kind not in ("new", "update", "delete"):
        raise models.PunchOutError(400, "An order needs a payloadID, an orderID and the type new, update or delete.")
    if (
        header.get("orderType", "regular") not in ("regular", "release")
        or request.find("ItemOut[@isReturn]") is not None
    ):
        raise models.PunchOutError(450, "Blanket orders, stock transports and returns are not supported.")
    if len({item.number for item in items}) < len(items):
        raise models.PunchOutError(400, "Two lines have the same lineNumber.")
    if any(place.find("Address/PostalAddress") is None for place in request.iterfind("*/ShipTo")):
        raise models.PunchOutError(400, "ShipTo needs a PostalAddress. An addressID or a name is not enough.")
    line_addresses = set(map(_read_address, request.findall("ItemOut")))
    addresses = {address or _read_address(header) for address in line_addresses}
    if len(addresses) > 1:
        raise models.PunchOutError(450, "The lines have different ShipTo addresses. Send one order for each address.")
    shipping = _parse_number(_get_text(header, "Shipping/Money") or "0", "Shipping")
    if shipping and {item.currency for item in items} - {_require(header, "Shipping/Money").get("currency")}:
        raise models.PunchOutError(400, "Shipping and every line's UnitPrice must be in the same currency.")
    segments = request.findall("ItemOut/Distribution/Accounting/*[@id]")
    return models.PurchaseOrder(
        envelope,
        order_id,
        kind,
        items,
        next(iter(addresses), None),
        shipping,
        tuple(dict.fromkeys(_get_attribute(segment, "id") for segment in segments))[:MAX_ITEMS],
        _read_address(header, "BillTo"),
        _read_note(header),
    )


def _read_items(request: Element, tag: str) -> tuple[models.PunchOutItem, ...]:
    lines = request.findall(tag)
    if len(lines) > MAX_ITEMS:
        raise models.PunchOutError(400, f"A document can have at most {MAX_ITEMS} lines.")
    return tuple(_read_item(line, position) for position, line in enumerate(lines, 1))


def _read_item(line: Element, position: int) -> models.PunchOutItem:
    number = int(_parse_number(line.get("lineNumber", str(position)), "lineNumber"))
    quantity = _parse_number(
        line.get("quantity", "1" if line.tag == "SelectedItem" else ""), f"quantity of line {number}"
    )
    if not quantity:
        raise models.PunchOutError(400, f"Line {number}: the quantity must be above 0.")
    price = None
    money = line.find("ItemDetail/UnitPrice/Money")
    if money is not None:
        price = _parse_number(_get_text(money), f"UnitPrice of line {number}")
    if price is not None and (basis := line.find("ItemDetail/PriceBasisQuantity")) is not None:
        units = _parse_number(basis.get("quantity", ""), f"PriceBasisQuantity of line {number}")
        if not units or _parse_number(basis.get("conversionFactor", "1"), "conversionFactor") != 1:
            raise models.PunchOutError(450, f"Line {number}: the price must refer to the unit in which it is ordered.")
        price /= units
    return models.PunchOutItem(
        _get_text(line, "ItemID/SupplierPartID"),
        _get_text(line, "ItemID/SupplierPartAuxiliaryID").lower(),
        quantity,
        price,
        "" if money is None else _get_attribute(money, "currency"),
        _get_text(line, "ItemDetail/UnitOfMeasure").upper(),
        number,
        _get_attribute(line, "requestedDeliveryDate")[: len("YYYY-MM-DD")],
        _read_note(line),
    )


def _read_note(parent: Element) -> str:
    """Return, a line each, the children of a header or item that are meant for a person."""
    lines = []
    for child in parent:
        if child.tag in _NOTE_TAGS:
            attributes = (
                f"{name}={value}" for part in child.iter() for name, value in part.items() if "lang" not in name
            )
            if words := " ".join((*attributes, *child.itertext())).split():
                lines.append(f"{child.tag}: {' '.join(words)}")
    urls = [_get_text(attachment, "URL").lower() for attachment in parent.iter("Attachment")]
    if any(url.startswith("cid:") for url in urls):
        raise models.PunchOutError(450, FILES_REFUSED)
    if not all(url.startswith(("https://", "http://")) for url in urls):
        lines.append("Attached files are not passed on. Ask the buyer for them.")
    return "\n".join(lines)


def _read_address(parent: Element, tag: str = "ShipTo") -> PostalAddress | None:
    postal = parent.find(f"{tag}/Address/PostalAddress")
    if postal is None:
        return None
    country = _require(postal, "Country")
    state = postal.find("State")
    region = "" if state is None else (state.get("isoStateCode") or _get_text(state)).rpartition("-")[2].upper()
    names = [_get_text(parent, f"{tag}/Address/Name"), *map(_get_text, postal.findall("DeliverTo"))]
    fields = {
        "name": ", ".join(dict.fromkeys(filter(None, names))),
        "street": "\n".join(filter(None, map(_get_text, postal.findall("Street")))),
        "postcode": _get_text(postal, "PostalCode"),
        "city": _get_text(postal, "City"),
        "region": region if re.fullmatch("[A-Z0-9]{1,3}", region) else "",
        "country": country.get("isoCountryCode", "").upper(),
    }
    try:
        return msgspec.convert({name: value for name, value in fields.items() if value}, PostalAddress)
    except msgspec.ValidationError as error:
        raise models.PunchOutError(400, f"The {tag} address is invalid: {error}.") from error


def _require(parent: Element, path: str) -> Element:
    element = parent.find(path)
    if element is None:
        raise models.PunchOutError(400, f"{parent.tag} has no {path}.")
    return element


def _get_text(parent: Element, path: str = ".") -> str:
    element = parent.find(path)
    return "" if element is None else _check_length("".join(element.itertext()), element.tag)


def _get_attribute(element: Element, name: str) -> str:
    return _check_length(element.get(name, ""), name)


def _check_length(text: str, name: str) -> str:
    if len(text := text.strip()) > MAX_TEXT_CHARS:
        raise models.PunchOutError(400, f"{name} is longer than {MAX_TEXT_CHARS} characters.")
    return text


def _parse_number(text: str, name: str) -> Decimal:
    if not _NUMBER.fullmatch(text.strip()):
        raise models.PunchOutError(400, f"The {name} must be a number such as 12 or 4.20, not '{text[:40]}'.")
    return Decimal(text.strip().replace(",", ""))
