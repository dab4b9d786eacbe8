"""Operations on requests for quotation (RFQs) and on requests for and offers of help."""

from __future__ import annotations

from coopnode.catalog import publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation, parse_money
from coopnode.protocol.catalog.records import RFQ
from coopnode.shopping import labels
from coopnode.shopping import rfqs as shopping_rfqs
from coopnode.shopping.parser import parse
from coopnode.storage import Transaction

DAY_MS = 86_400_000
MAX_RFQ_DAYS = 366


def add_rfq(
    tx: Transaction,
    context: NodeContext,
    *,
    what: str,
    text: str = "",
    days: int = 30,
    purpose: str = "",
    where: str = "",
    budget: str = "",
    kind: str = "",
) -> tuple[Json, PostCommit]:
    """Publish a request, written as a shopping list line such as "200 kg rye".

    `budget` has the form "1200 EUR". `kind` is "help" to ask for help, "offer" to offer it, or "" for goods and
    services.
    """
    line = parse.parse_line(what)
    if line is None or not (line.words or line.code):
        raise InvalidInputError("Enter what you are looking for, such as: 200 kg rye.")
    if not 1 <= days <= MAX_RFQ_DAYS:
        raise InvalidInputError("A request must stay open for 1 to {limit} days.", limit=MAX_RFQ_DAYS)
    if kind not in ("", shopping_rfqs.HELP_REQUEST, shopping_rfqs.HELP_OFFER):
        raise InvalidInputError("The kind must be a request for help, an offer of help, or goods and services.")
    now_ms, title = context.env.now_ms(), line.words or line.code
    fields: Json = {"title": title, "updated_at_ms": now_ms, "until_ms": now_ms + days * DAY_MS}
    fields |= {"kind": kind} if kind else {}
    fields |= {"location": " ".join(where.split())} if where.strip() else {}
    for name, lines in (("text", text), ("purpose", purpose)):
        if lines.strip():
            fields[name] = lines.strip().replace("\r\n", "\n")
    if budget.strip():
        fields["budget_minor"], fields["currency"] = parse_money(budget)
    if line.quantity is not None:
        fields |= {"quantity_milli": line.quantity.milli, "unit": line.quantity.unit}
    key = shopping_rfqs.derive_rfq_key(title)
    post_commit = own_records.publish_records(tx, context, [(RFQ, key, fields)])
    return {
        "key": key.decode(),
        "title": title,
        **publication_status.legacy_publication_status(tx, context),
    }, post_commit


def remove_rfq(tx: Transaction, context: NodeContext, *, what: str) -> tuple[Json, PostCommit]:
    """Withdraw a request by its key or title."""
    key = next(
        (
            candidate
            for candidate in (what.encode(), shopping_rfqs.derive_rfq_key(what))
            if own_records.get_own_record(tx, context, RFQ, candidate)
        ),
        None,
    )
    if key is None:
        raise NotFoundError("You have no request for '{what}'.", what=what)
    post_commit = own_records.publish_records(tx, context, [(RFQ, key, None)])
    return publication_status.legacy_publication_status(tx, context), post_commit


def list_rfqs(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Return all members' requests, newest first."""
    rfqs = shopping_rfqs.list_rfqs(tx, context, CatalogReader(tx, context))
    return {
        "wanted": [labels.serialize_rfq(rfq, context.env.now_ms()) for rfq in rfqs],
        "me": context.member_id.hex(),
    }, PostCommit()


OPERATIONS = (
    LegacyOperation("rfq.add", add_rfq),
    LegacyOperation("rfq.remove", remove_rfq),
    LegacyOperation("rfq.list", list_rfqs, is_read_only=True),
)
