"""Write cXML 1.2.063 documents. The output is ASCII, which the `cxml-urlencoded` form field requires."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import UTC, datetime
from decimal import Decimal

from msgspec import Struct

from coopnode.common.xml import escape_attribute, escape_text
from coopnode.modules.punchout import models

VERSION = "1.2.063"
CONTENT_TYPE = "text/xml; charset=UTF-8"
_STATUS_TEXTS = {
    200: "OK",
    204: "No Content",
    400: "Bad Request",
    401: "Unauthorized",
    403: "Forbidden",
    406: "Not Acceptable",
    409: "Conflict",
    412: "Precondition Failed",
    450: "Not Implemented",
    560: "Temporary server error",
}
_CONTROL_CHARS = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f]")
_ENGLISH = {"xml:lang": "en"}


class Xml(str):
    """Markup, as opposed to text that still has to be escaped."""

    __slots__ = ()


class DocumentStamp(Struct, frozen=True):
    """A document's ID and time, which stay the same when it is sent again."""

    payload_id: str
    at_ms: int

    @property
    def timestamp(self) -> str:
        """The time in ISO 8601. cXML does not allow `Z`."""
        return datetime.fromtimestamp(self.at_ms // 1_000, UTC).isoformat()


class LineStatus(Struct, frozen=True):
    """A seller's answer to one line of a purchase order. What is not accepted is rejected."""

    item: models.PunchOutItem
    accepted: Decimal | None
    """None while it is undecided."""
    unit_price: Decimal | None = None
    """Set if it differs from the order's."""


def _tag(name: str, *content: str, attributes: dict[str, object] | None = None, **more: object) -> Xml:
    """Return an element. Attributes that are None or empty are left out."""
    pairs = {key: value for key, value in {**(attributes or {}), **more}.items() if value not in (None, "")}
    head = name + "".join(f' {key}="{escape_attribute(_format(value))}"' for key, value in pairs.items())
    body = "".join(part if isinstance(part, Xml) else escape_text(part) for part in content)
    return Xml(f"<{head}>{body}</{name}>" if body else f"<{head}/>")


def _optional(name: str, text: str, attributes: dict[str, object] | None = None) -> str:
    return text and _tag(name, text, attributes=attributes)


def _format(value: object) -> str:
    return f"{value:f}" if isinstance(value, Decimal) else str(value)


def _money(name: str, amount: Decimal, currency: str, *rest: str) -> Xml:
    return _tag(name, _tag("Money", _format(amount), currency=currency), *rest)


def _document(stamp: DocumentStamp, *content: Xml, dtd: str = "cXML") -> str:
    root = _tag("cXML", *content, attributes={**_ENGLISH}, payloadID=stamp.payload_id, timestamp=stamp.timestamp)
    doctype = f'<!DOCTYPE cXML SYSTEM "http://xml.cxml.org/schemas/cXML/{VERSION}/{dtd}.dtd">'
    text = f'<?xml version="1.0" encoding="UTF-8"?>{doctype}{_CONTROL_CHARS.sub("", root)}'
    return text.encode("ascii", "xmlcharrefreplace").decode()


def _header(envelope: models.Envelope, secret: str = "") -> Xml:
    def credential(party: models.Credential, *rest: str) -> Xml:
        return _tag("Credential", _tag("Identity", party.identity), *rest, domain=party.domain or "NetworkId")

    sender = credential(envelope.supplier, _optional("SharedSecret", secret)), _tag("UserAgent", "coopnode")
    parties = _tag("From", credential(envelope.supplier)), _tag("To", credential(envelope.buyer))
    return _tag("Header", *parties, _tag("Sender", *sender))


def _status(code: int, detail: str) -> Xml:
    return _tag("Status", detail, attributes={**_ENGLISH}, code=code, text=_STATUS_TEXTS[code])


# Responses


def write_response(stamp: DocumentStamp, code: int, detail: str = "", content: str = "") -> str:
    """Return the response to any request. *content* is the result of one of the two functions below."""
    return _document(stamp, _tag("Response", _status(code, detail), content))


def write_start_page(url: str) -> Xml:
    """Return a PunchOutSetupResponse."""
    return _tag("PunchOutSetupResponse", _tag("StartPage", _tag("URL", url)))


def write_profile(stamp: DocumentStamp, url: str) -> Xml:
    """Return a ProfileResponse, which lists the supported requests."""
    names = ("ProfileRequest", "PunchOutSetupRequest", "OrderRequest")
    transactions = (_tag("Transaction", _tag("URL", url), requestName=name) for name in names)
    return _tag("ProfileResponse", *transactions, effectiveDate=stamp.timestamp)


# Cart transfer


def write_cart(
    stamp: DocumentStamp, session: models.PunchOutSession, lines: Sequence[models.CartLine] | None, currency: str
) -> str:
    """Return a PunchOutOrderMessage. *lines* None ends the session and leaves the buyer's requisition unchanged."""
    assert session.envelope is not None, "an OCI session has its own format"
    total, tax = (sum((getattr(line, name) for line in lines or ()), Decimal(0)) for name in ("amount", "tax"))
    header = _tag(
        "PunchOutOrderMessageHeader",
        _money("Total", total, currency),
        _money("Tax", tax, currency, _tag("Description", "Estimated tax", attributes={**_ENGLISH})) if tax else "",
        operationAllowed="edit",
    )
    cart = _tag("PunchOutOrderMessage", _tag("BuyerCookie", session.buyer_cookie), header, *map(_item_in, lines or ()))
    mode = "test" if session.envelope.is_test else "production"
    message = _tag("Message", _status(204, "") if lines is None else "", cart, deploymentMode=mode)
    return _document(stamp, _header(session.envelope), message)


def _item_in(line: models.CartLine) -> Xml:
    item = line.item
    detail = _tag(
        "ItemDetail",
        _money("UnitPrice", item.unit_price or Decimal(0), item.currency),
        _tag("Description", line.title, attributes={**_ENGLISH}),
        _tag("UnitOfMeasure", item.unit),
        _tag("Classification", line.unspsc, domain="UNSPSC"),  # required, even if it is unknown
        _optional("ManufacturerPartID", line.manufacturer_part_id),
        _optional("ManufacturerName", line.manufacturer),
        "" if line.lead_time_days is None else _tag("LeadTime", str(line.lead_time_days)),
        _optional("Extrinsic", line.seller_name, {"name": "soldBy"}),
        _optional("Extrinsic", line.gtin, {"name": "GTIN"}),
    )
    return _tag("ItemIn", _item_id(item), detail, quantity=item.quantity)


def _item_id(item: models.PunchOutItem) -> Xml:
    return _tag("ItemID", _tag("SupplierPartID", item.part_id), _optional("SupplierPartAuxiliaryID", item.seller))


# Requests to the procurement system


def write_request(stamp: DocumentStamp, envelope: models.Envelope, secret: str, request: str) -> str:
    """Return the whole document for the result of `write_confirmation` or `write_ship_notice`."""
    return _document(stamp, _header(envelope, secret), _tag("Request", Xml(request)), dtd="Fulfill")


def write_confirmation(
    order: models.PurchaseOrder,
    confirm_id: str,
    lines: Sequence[LineStatus],
    comment: str,
    stamp: DocumentStamp,
    previous_id: str,
) -> Xml:
    """Return a ConfirmationRequest for one seller's lines. It updates the document *previous_id*, if there is one.

    The type is always `detail`, the only one of which an order can have several.
    """
    header = _tag(
        "ConfirmationHeader",
        _reference(previous_id),
        _optional("Comments", comment, {**_ENGLISH}),
        confirmID=confirm_id,
        operation="update" if previous_id else "new",
        type="detail",
        noticeDate=stamp.timestamp,
    )
    return _tag("ConfirmationRequest", header, _order_reference(order), *map(_confirmation_item, lines))


def _confirmation_item(line: LineStatus) -> Xml:
    item = line.item
    unit = _tag("UnitOfMeasure", line.item.unit)
    price = "" if line.unit_price is None else _money("UnitPrice", line.unit_price, item.currency)
    parts = [("unknown", item.quantity, "")]
    if line.accepted is not None:
        parts = [("detail" if price else "accept", line.accepted, price), ("reject", item.quantity - line.accepted, "")]
    statuses = (
        _tag("ConfirmationStatus", unit, rest, quantity=count, type=kind) for kind, count, rest in parts if count
    )
    return _tag("ConfirmationItem", unit, *statuses, quantity=item.quantity, lineNumber=item.number)


def write_ship_notice(
    order: models.PurchaseOrder,
    shipment_id: str,
    items: Sequence[tuple[models.PunchOutItem, Decimal]],
    tracking: tuple[str, str],
    stamp: DocumentStamp,
    previous_id: str,
) -> Xml:
    """Return a ShipNoticeRequest for (line, shipped quantity) *items*. *tracking* is (carrier, tracking number)."""
    header = _tag(
        "ShipNoticeHeader",
        _reference(previous_id),
        shipmentID=shipment_id,
        operation="update" if previous_id else "new",
        noticeDate=stamp.timestamp,
        shipmentType="actual",
    )
    carrier = _tag("CarrierIdentifier", tracking[0], domain="companyName")
    number = _tag("ShipmentIdentifier", tracking[1])
    lines = (
        _tag("ShipNoticeItem", _item_id(item), _tag("UnitOfMeasure", item.unit), quantity=count, lineNumber=item.number)
        for item, count in items
    )
    control = _tag("ShipControl", carrier, number) if any(tracking) else ""
    return _tag("ShipNoticeRequest", header, control, _tag("ShipNoticePortion", _order_reference(order), *lines))


def _reference(payload_id: str) -> str:
    return payload_id and _tag("DocumentReference", payloadID=payload_id)


def _order_reference(order: models.PurchaseOrder) -> Xml:
    return _tag("OrderReference", _reference(order.envelope.payload_id), orderID=order.order_id)
