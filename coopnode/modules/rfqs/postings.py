"""Queries for members' requests for quotation (RFQs), including posts that ask for help or offer help.

They are stored as `rfq` catalog records. Lists omit expired requests. See protocol/spec/catalog.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from itertools import islice

from msgspec import Struct, convert

from coopnode.common.schemas import Json
from coopnode.modules.rfqs.schemas import RfqSchema
from coopnode.modules.shopping import labels, pack_counts
from coopnode.modules.shopping.parser.models import LineQuantity, ShoppingListLine
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.catalog.seller_share import share_first_page
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import RFQ
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC

PIECES = "C62"

# Kinds for requesting and offering help. Any other record requests goods or services.
HELP_REQUEST = "help"
HELP_OFFER = "offer"

_FIRST_PAGE_SIZE = 20
_MAX_RFQS_PER_MEMBER = 1_000
"""Limits spam."""


class PublishedRfq(Struct, frozen=True):
    """A member's published request for quotation (RFQ). It may instead ask for help or offer help."""

    member: str
    """Member ID in hex."""
    member_name: str
    key: str
    """Unique among the member's requests."""
    title: str
    updated_at_ms: int
    text: str = ""
    quantity_milli: int | None = None
    unit: str = PIECES
    until_ms: int | None = None
    kind: str = ""
    """`HELP_REQUEST`, `HELP_OFFER`, or "" for goods and services."""
    purpose: str = ""
    location: str = ""
    budget_minor: int | None = None
    currency: str = ""

    def is_expired(self, now_ms: int) -> bool:
        """Return whether the request for quotation has expired."""
        return self.until_ms is not None and self.until_ms <= now_ms


def derive_rfq_key(title: str) -> bytes:
    """Derive the record key of a request for quotation from its title, so that reusing a title replaces it."""
    return hashlib.sha256(" ".join(title.casefold().split()).encode("utf-8", "replace")).hexdigest()[:16].encode()


def list_rfqs(tx: Transaction, context: NodeContext, catalog: CatalogReader) -> list[PublishedRfq]:
    """Return all members' open requests for quotation, newest first, except that nobody fills the first page."""
    ids = tx.catalogs.get_collection_roots(RFQ).keys() & catalog.list_member_ids()
    rfqs = [rfq for member_id in ids for rfq in iter_member_rfqs(tx, catalog, member_id, context.env.now_ms())]
    rfqs.sort(key=lambda rfq: (-rfq.updated_at_ms, rfq.member, rfq.key))
    return share_first_page(rfqs, _FIRST_PAGE_SIZE, lambda rfq: rfq.member)


def iter_member_rfqs(tx: Transaction, catalog: CatalogReader, member_id: bytes, now_ms: int) -> Iterator[PublishedRfq]:
    """Yield one member's open requests for quotation."""
    rows = tx.catalogs.iter_records(StreamId(member_id, STREAM_PUBLIC), RFQ)
    for key, value in islice(rows, _MAX_RFQS_PER_MEMBER):
        rfq = _decode_rfq(catalog, member_id, key, value, now_ms)
        if rfq is not None and not rfq.is_expired(now_ms):
            yield rfq


def find_rfq(tx: Transaction, catalog: CatalogReader, member_id: bytes, key: str, now_ms: int) -> PublishedRfq | None:
    """Return a member's request for quotation by key, even if it has expired, or None if it was deleted."""
    value = tx.catalogs.get(StreamId(member_id, STREAM_PUBLIC), RFQ, key.encode())
    return None if value is None else _decode_rfq(catalog, member_id, key.encode(), value, now_ms)


def _decode_rfq(catalog: CatalogReader, member_id: bytes, key: bytes, value: bytes, now_ms: int) -> PublishedRfq | None:
    """Build a request for quotation from its catalog record, capping a future timestamp at *now_ms*."""
    try:
        fields = records.decode_record(RFQ, key, value)
        name = key.decode("ascii")
    except (ProtocolError, UnicodeDecodeError):
        return None  # Treat invalid records as absent. Pages need an ASCII key.
    origin = {"member": member_id.hex(), "member_name": catalog.get_member_name(member_id), "key": name}
    return convert({**fields, **origin, "updated_at_ms": min(fields["updated_at_ms"], now_ms)}, PublishedRfq)


def serialize_rfq(rfq: PublishedRfq, now_ms: int) -> RfqSchema:
    """Serialize a request for quotation."""
    quantity = None if rfq.quantity_milli is None else LineQuantity(rfq.quantity_milli, rfq.unit)
    required = pack_counts.get_required_amount(ShoppingListLine("", "", quantity))
    return RfqSchema(
        member=rfq.member,
        member_name=rfq.member_name,
        key=rfq.key,
        title=rfq.title,
        description=rfq.text,
        amount="" if quantity is None else labels.format_required_amount(required),
        updated_at_ms=rfq.updated_at_ms,
        age_s=(now_ms - rfq.updated_at_ms) // 1_000,
        expires_at_ms=rfq.until_ms,
        kind=rfq.kind,
        purpose=rfq.purpose,
        location=rfq.location,
        budget=None if rfq.budget_minor is None else PriceSchema.from_minor(rfq.budget_minor, rfq.currency),
    )


def get_rfq_page(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, limit: int, offset: int, *, help_last: bool = False
) -> Json:
    """Return one page of the members' requests for quotation.

    Members can also post requests for help and offers of help. `help_last` sorts those to the end.
    """
    rfqs = list_rfqs(tx, context, catalog)
    now_ms = context.env.now_ms()
    if help_last:
        rfqs.sort(key=lambda rfq: ("", HELP_REQUEST, HELP_OFFER).index(rfq.kind))
    items = [serialize_rfq(rfq, now_ms) for rfq in rfqs[offset : offset + limit]]
    return {"total": len(rfqs), "limit": limit, "offset": offset, "rfqs": items}
