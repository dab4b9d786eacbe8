"""Operations on requests for quotation (RFQs), including posts that ask for help or offer help."""

from __future__ import annotations

from coopnode.catalog.publication_status import get_publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.rpc_schemas import PublishResult
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.money import parse_money
from coopnode.common.schemas import Json
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.rpc import mutation, query
from coopnode.modules.rfqs import records as shopping_rfqs
from coopnode.modules.shopping import views
from coopnode.modules.shopping.parser import parse
from coopnode.modules.shopping.rpc_schemas import AddRfq, ListRfqs, OpenRfqList, PostedRfq, RemoveRfq
from coopnode.protocol.catalog.records import RFQ
from coopnode.protocol.durations import DAY_MS
from coopnode.storage import Transaction

MAX_RFQ_DAYS = 366


def add_rfq(tx: Transaction, context: NodeContext, request: AddRfq) -> PostedRfq:
    """Publish a request for quotation, replacing this member's earlier one with the same title."""
    line = parse.parse_line(request.item)
    if line is None or not (line.words or line.code):
        raise InvalidInputError("Enter what you are looking for, such as: 200 kg rye.")
    if not 1 <= request.days <= MAX_RFQ_DAYS:
        raise InvalidInputError("A request must stay open for 1 to {limit} days.", limit=MAX_RFQ_DAYS)
    if request.kind not in ("", shopping_rfqs.HELP_REQUEST, shopping_rfqs.HELP_OFFER):
        raise InvalidInputError("The kind must be a request for help, an offer of help, or goods and services.")
    now_ms, title = context.env.now_ms(), line.words or line.code
    fields: Json = {"title": title, "updated_at_ms": now_ms, "until_ms": now_ms + request.days * DAY_MS}
    fields |= {"kind": request.kind} if request.kind else {}
    fields |= {"location": " ".join(request.location.split())} if request.location.strip() else {}
    for name, lines in (("text", request.description), ("purpose", request.purpose)):
        if lines.strip():
            fields[name] = lines.strip().replace("\r\n", "\n")
    if request.budget.strip():
        fields["budget_minor"], fields["currency"] = parse_money(request.budget)
    if line.quantity is not None:
        fields |= {"quantity_milli": line.quantity.milli, "unit": line.quantity.unit}
    key = shopping_rfqs.derive_rfq_key(title)
    own_records.publish_records(tx, context, [(RFQ, key, fields)])
    return PostedRfq(get_publication_status(tx, context), key.decode(), title)


def remove_rfq(tx: Transaction, context: NodeContext, request: RemoveRfq) -> PublishResult:
    """Withdraw a request for quotation by its key or title."""
    for key in (request.rfq.encode(), shopping_rfqs.derive_rfq_key(request.rfq)):
        if own_records.get_own_record(tx, context, RFQ, key):
            own_records.publish_records(tx, context, [(RFQ, key, None)])
            return PublishResult(get_publication_status(tx, context))
    raise NotFoundError("You have no request for '{title}'.", title=request.rfq)


def list_rfqs(tx: Transaction, context: NodeContext, request: ListRfqs) -> OpenRfqList:
    """Return all members' requests for quotation, newest first."""
    rfqs = shopping_rfqs.list_rfqs(tx, context, CatalogReader(tx, context))
    return OpenRfqList([views.serialize_rfq(rfq, context.env.now_ms()) for rfq in rfqs])


OPERATIONS = (mutation(AddRfq, add_rfq), mutation(RemoveRfq, remove_rfq), query(ListRfqs, list_rfqs))
