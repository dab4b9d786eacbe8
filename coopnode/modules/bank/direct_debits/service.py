"""Direct debit mandates: finding their threads, and the member's operations to give and revoke one."""

from __future__ import annotations

from dataclasses import dataclass, replace

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.common.schemas import Json
from coopnode.modules.bank.direct_debits import rpc_schemas as schemas
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.governance.offices import is_office_holder
from coopnode.node.governance.proposal_builder import resolve_member
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import THREAD_ID_BYTES, DirectMessage, get_party_member_id, get_party_seat
from coopnode.protocol.treasury import mandates
from coopnode.protocol.treasury.mandates import MANDATE, MandateEventKind, MandateState
from coopnode.shop.invoices.bank_details import is_sepa
from coopnode.shop.orders.sending import checking_input
from coopnode.shop.payments import pain
from coopnode.shop.payments.transfers import parse_party
from coopnode.shop.treasury import reports

CURRENCY = "EUR"
"""SEPA direct debits exist only in euros."""
_MAX_THREADS_PER_PAIR = 8


@dataclass(frozen=True, slots=True)
class MandateThread:
    """The conversation about a mandate between a treasurer and a member."""

    thread_id: bytes
    state: MandateState
    has_gaps: bool

    @property
    def treasurer_id(self) -> bytes:
        """The treasurer's member ID."""
        return self.state.request.member_id

    def send(self, mailbox: MessageBox, kind: MandateEventKind, fields: Json) -> None:
        """Send an event as the side to which it belongs. Raises NodeError."""
        author = self.state.request.author
        recipient = self.state.request.recipients[0]
        if kind in (MandateEventKind.GRANT, MandateEventKind.REVOKE):
            author, recipient = recipient, author
        with checking_input():
            mailbox.send(
                MANDATE,
                {"event": kind.value} | fields,
                thread_id=self.thread_id,
                to=[recipient],
                seat=get_party_seat(author),
            )


def load_mandate(mailbox: MessageBox, treasurer_id: bytes, member_id: bytes) -> MandateThread | None:
    """Return the latest thread between a treasurer and a member, one of whom is this node's, or None.

    It includes the debits of their earlier threads, so that no month is collected again.
    """
    threads = []
    for thread_id in _list_thread_ids(mailbox.tx, _get_index_key(treasurer_id, member_id)):
        if (first := (thread := load_thread(mailbox.tx, thread_id)).first_message) is not None:
            sides = thread.by_author[first.author], thread.by_author.get(first.recipients[0], ())
            threads.append(MandateThread(thread_id, mandates.reduce_mandate(*sides), thread.has_gaps))
    if not threads:
        return None
    debits = tuple(debit for item in threads for debit in item.state.debits)
    months = frozenset(month for item in threads for month in item.state.debited_months)
    return replace(threads[-1], state=replace(threads[-1].state, debits=debits, debited_months=months))


def list_member_threads(mailbox: MessageBox) -> list[MandateThread]:
    """Return the threads that this member has started as treasurer, including those with former members."""
    own_id = mailbox.context.member_id
    keys = mailbox.tx.meta.list_names(_get_index_key(own_id, b""))
    return [thread for key in keys if (thread := load_mandate(mailbox, own_id, bytes.fromhex(key.rpartition("/")[2])))]


def parse_sepa_account(name: str, iban: str, bic: str) -> pain.PaymentParty:
    """Normalize and validate an account that takes part in SEPA direct debits. Raises InvalidInputError."""
    party = parse_party(name, iban, bic)
    if not is_sepa(party.iban, CURRENCY):
        raise InvalidInputError("Accounts in {country} do not support SEPA direct debits.", country=party.iban[:2])
    return party


def get_own_mandates(tx: Transaction, context: NodeContext, _: schemas.GetMandate) -> schemas.OwnMandates:
    """Return the current treasurers' requests, this member's mandate, and the debits announced to them."""
    threads = list_own_threads(MessageBox(tx, context))
    catalog = CatalogReader(tx, context)
    requests = _filter_current(tx, context, threads)
    debits = []
    for body in (debit.body for thread in threads for debit in thread.state.debits):
        amount = PriceSchema.from_minor(body["amount_minor"], CURRENCY)
        debits.append(schemas.DebitNoticeView(body["month"], amount, body["due_ms"], body["mandate_id"]))
    views = [_build_view(thread, catalog) for thread in threads if thread in requests or thread.state.grant]
    return schemas.OwnMandates(views, sorted(debits, key=lambda debit: -debit.due_ms))


def grant_mandate(tx: Transaction, context: NodeContext, request: schemas.GrantMandate) -> schemas.OwnMandates:
    """Give a mandate in answer to a treasurer's request. Only one treasurer at a time can hold one."""
    mailbox = MessageBox(tx, context)
    account = parse_sepa_account(request.account_holder, request.iban, request.bic)
    threads = list_own_threads(mailbox)
    requests = [
        thread
        for thread in _filter_current(tx, context, threads)
        if thread.state.request.body["creditor_id"] == "".join(request.creditor_id.split()).upper()
        and (
            thread.treasurer_id.hex().startswith(request.treasurer)
            or thread.treasurer_id == resolve_member(tx, context, request.treasurer)
        )
    ]
    if not requests:
        raise InvalidInputError(
            "The treasurer has not requested a mandate for this creditor ID. Check the current request."
        )
    if len(requests) > 1:
        raise InvalidInputError("Several treasurers have requested a mandate. Choose one.")
    others = [thread for thread in threads if thread is not requests[0]]
    if any(thread.has_gaps or not thread.state.is_released for thread in _filter_current(tx, context, others)):
        raise InvalidInputError(
            "Another treasurer can still collect from you. Revoke that mandate, and try again once their node has "
            "confirmed it, so that no month is debited twice."
        )
    _revoke(mailbox, others)
    months = sorted({debit.body["month"] for thread in threads for debit in thread.state.debits})
    fields = {
        "creditor_id": requests[0].state.request.body["creditor_id"],
        "name": account.name,
        "iban": account.iban,
        "bic": account.bic,
        "debited_months": months[-mandates.MAX_REPORTED_MONTHS :],
    }
    requests[0].send(mailbox, MandateEventKind.GRANT, fields)
    return get_own_mandates(tx, context, schemas.GetMandate())


def revoke_mandate(tx: Transaction, context: NodeContext, _: schemas.RevokeMandate) -> schemas.OwnMandates:
    """Revoke this member's mandate."""
    mailbox = MessageBox(tx, context)
    if not _revoke(mailbox, list_own_threads(mailbox)):
        raise NodeError("You have not given a direct debit mandate.")
    return get_own_mandates(tx, context, schemas.GetMandate())


def _revoke(mailbox: MessageBox, threads: list[MandateThread]) -> int:
    """Revoke every grant, including one that is dormant because the treasurer has changed the creditor ID."""
    granted = [
        thread
        for thread in threads
        if not thread.state.is_revoked
        and thread.state.request.recipients[0] in load_thread(mailbox.tx, thread.thread_id).by_author
    ]
    for thread in granted:
        thread.send(mailbox, MandateEventKind.REVOKE, {})
    return len(granted)


def list_own_threads(mailbox: MessageBox) -> list[MandateThread]:
    """Return the threads that current and former treasurers have with this member. Anyone else's are ignored."""
    terms = reports.get_treasurer_terms(mailbox.tx, mailbox.context.require_coop())
    return [thread for treasurer in terms if (thread := load_mandate(mailbox, treasurer, mailbox.context.member_id))]


def _filter_current(tx: Transaction, context: NodeContext, threads: list[MandateThread]) -> list[MandateThread]:
    terms = reports.get_treasurer_terms(tx, context.require_coop())
    return [thread for thread in threads if is_office_holder(terms, thread.treasurer_id, context.env.now_ms())]


def _build_view(thread: MandateThread, catalog: CatalogReader) -> schemas.MandateView:
    request = thread.state.request.body
    grant = thread.state.grant
    return schemas.MandateView(
        treasurer=thread.treasurer_id.hex(),
        treasurer_name=catalog.get_member_name(thread.treasurer_id),
        creditor_name=request["creditor_name"],
        creditor_id=request["creditor_id"],
        terms=Message(
            "I authorize {creditor} (creditor ID {creditor_id}) to collect my monthly statements from my account by "
            "recurring SEPA direct debit, and my bank to pay them. My node is notified at least {days} days before "
            "each debit. I can claim a refund from my bank within 8 weeks of a debit, under the terms of my agreement "
            "with the bank.",
            creditor=request["creditor_name"],
            creditor_id=request["creditor_id"],
            days=schemas.MIN_NOTICE_DAYS,
        ),
        mandate_id=thread.state.mandate_id,
        account_holder=grant.body["name"] if grant else "",
        iban=grant.body["iban"] if grant else "",
        signed_ms=grant.sent_at_ms if grant else None,
    )


def _get_index_key(treasurer_id: bytes, member_id: bytes) -> str:
    return f"mandate/{treasurer_id.hex()}/{member_id.hex()}"


def _list_thread_ids(tx: Transaction, key: str) -> list[bytes]:
    packed = tx.meta.get(key) or b""
    return [packed[start : start + THREAD_ID_BYTES] for start in range(0, len(packed), THREAD_ID_BYTES)]


def index_thread(tx: Transaction, first: DirectMessage) -> None:
    """Remember a pair's threads, oldest first. There are several only after a restore from backup."""
    key = _get_index_key(first.member_id, get_party_member_id(first.recipients[0]))
    if first.thread_id not in (known_ids := _list_thread_ids(tx, key)):
        firsts = filter(None, [first, *(load_thread(tx, known_id).first_message for known_id in known_ids)])
        latest = sorted((message.sent_at_ms, message.thread_id) for message in firsts)[-_MAX_THREADS_PER_PAIR:]
        tx.meta.set(key, b"".join(item for _, item in latest))


OPERATIONS = (
    query(schemas.GetMandate, get_own_mandates),
    mutation(schemas.GrantMandate, grant_mandate),
    mutation(schemas.RevokeMandate, revoke_mandate),
)
