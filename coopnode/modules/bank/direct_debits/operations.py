"""The treasurer's operations to collect monthly statements by SEPA direct debit.

Each debit is announced to its member in the mandate's thread. That message is both the pre-notification that SEPA
requires and the record from which the file is built, so no file contains a debit that its member was not sent.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress

import msgspec
from stdnum.eu import at_02

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.inputs import parse_date_ms
from coopnode.modules.bank.direct_debits import debit_file
from coopnode.modules.bank.direct_debits.rpc_schemas import (
    MIN_NOTICE_DAYS,
    CollectionLine,
    CollectionPlan,
    CollectStatements,
    CreditorSettings,
    DebitFileSummary,
    DirectDebitFile,
    GetCollectionPlan,
    GetDirectDebitFile,
    MandateRequestResult,
    RequestMandates,
)
from coopnode.modules.bank.direct_debits.service import (
    CURRENCY,
    MandateThread,
    list_member_threads,
    load_mandate,
    parse_sepa_account,
)
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.governance.proposal_builder import resolve_member
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS, to_month
from coopnode.protocol.messaging.messages import DirectMessage, make_party_id
from coopnode.protocol.treasury.mandates import MANDATE, MandateEventKind
from coopnode.shop.payments import pain
from coopnode.shop.treasury import billing_statements, reports
from coopnode.shop.treasury.operations import parse_statement_period

MAX_NOTICE_DAYS = 60
_SETTINGS_KEY = "direct_debit_creditor"
_STATUS_TEXTS = {
    "ready": Message("Ready to collect"),
    "no_mandate": Message("No mandate"),
    "revoked": Message("Mandate revoked"),
    "debited": Message("Already in a direct debit file"),
    "debited_then_revoked": Message("Already in a direct debit file, but the mandate has since ended"),
    "recovering": Message("Waiting for messages from this member"),
}


def request_mandates(tx: Transaction, context: NodeContext, request: RequestMandates) -> MandateRequestResult:
    """Save the co-op's creditor details, and ask every member who has not been asked with these for a mandate."""
    _require_treasurer(tx, context)
    creditor = _validate_creditor(request.creditor)
    tx.meta.set(_SETTINGS_KEY, msgspec.json.encode(creditor))
    mailbox = MessageBox(tx, context)
    count = 0
    fields = {"creditor_name": creditor.name, "creditor_id": creditor.creditor_id}
    for member_id in context.require_state().members:
        thread = load_mandate(mailbox, context.member_id, member_id)
        if thread is None:
            mailbox.send(
                MANDATE,
                {"event": MandateEventKind.REQUEST.value} | fields,
                thread_id=mailbox.create_thread_id(MANDATE, member_id),
                to=[make_party_id(member_id)],
                seat=int(member_id == context.member_id),  # the treasurer's own mandate needs two parties as well
            )
        elif any(thread.state.request.body[name] != value for name, value in fields.items()):
            thread.send(mailbox, MandateEventKind.REQUEST, fields)
        else:
            continue
        count += 1
    return MandateRequestResult(count)


def get_collection_plan(tx: Transaction, context: NodeContext, request: GetCollectionPlan) -> CollectionPlan:
    """Return who owes what for a month, whether it can be collected, and the month's files."""
    _require_treasurer(tx, context)
    period = parse_statement_period(request.period, context.env.now_ms())
    mailbox = MessageBox(tx, context)
    if period.first != period.last:
        raise InvalidInputError("A statement covers one month. Specify it like 2026-12.")
    catalog = CatalogReader(tx, context)
    lines = []
    run = billing_statements.load_statements(tx, context, period)
    for (member_id, currency), funded in billing_statements.load_funding(tx, context, period, run).items():
        if currency == CURRENCY and funded.transfer_minor < 0 and not run.is_reopened(member_id, currency):
            status = _get_status(load_mandate(mailbox, context.member_id, member_id), period.last)
            amount = PriceSchema.from_minor(-funded.transfer_minor, CURRENCY)
            name = catalog.get_member_name(member_id)
            lines.append(CollectionLine(member_id.hex(), name, amount, status, _STATUS_TEXTS[status]))
    files = [
        DebitFileSummary(file_id, debits[0][1].body["due_ms"], len(debits), _sum_debits([debit for _, debit in debits]))
        for file_id, debits in _load_files(mailbox).items()
        if debits[0][1].body["month"] == period.last
    ]
    return CollectionPlan(
        month=period.last,
        has_ended=period.last < to_month(context.env.now_ms()),
        creditor=_load_creditor(tx),
        lines=sorted(lines, key=lambda line: (line.member_name, line.member)),
        files=sorted(files, key=lambda file: file.due_ms),
    )


def collect_statements(tx: Transaction, context: NodeContext, request: CollectStatements) -> DirectDebitFile:
    """Announce a debit to each member whose statement can be collected, and return the file for the bank."""
    plan = get_collection_plan(tx, context, GetCollectionPlan(request.period))
    mailbox = MessageBox(tx, context)
    if not plan.has_ended:
        raise InvalidInputError("This month is still open. Collect its statements after it has ended.")
    if not mailbox.can_auto_reply:
        raise NodeError("This node does not have all the data to collect statements. Use a full, up-to-date replica.")
    today_ms = context.env.now_ms() // DAY_MS * DAY_MS
    due_ms = parse_date_ms(request.date, "date") if request.date.strip() else today_ms + MIN_NOTICE_DAYS * DAY_MS
    if not MIN_NOTICE_DAYS <= (due_ms - today_ms) // DAY_MS <= MAX_NOTICE_DAYS:
        raise InvalidInputError(
            "Choose a collection date {minimum} to {maximum} days from today, so that members are notified in time.",
            minimum=MIN_NOTICE_DAYS,
            maximum=MAX_NOTICE_DAYS,
        )
    if request.expected_file_count not in (None, len(plan.files)):
        raise InvalidInputError("Another file has been created since you viewed this page. Review it and try again.")
    again = {resolve_member(tx, context, member).hex() for member in request.again}
    lines = [
        line for line in plan.lines if line.status == "ready" or (line.status == "debited" and line.member in again)
    ]
    if not lines:
        raise InvalidInputError(
            "There is nothing to collect. Each statement is paid, lacks a mandate or is already in a file."
        )
    file_id = f"{plan.month}-{context.env.random_bytes(6).hex()}"
    for line in lines:
        thread = load_mandate(mailbox, context.member_id, bytes.fromhex(line.member))
        assert thread is not None, "the member has a mandate"
        fields = {"month": plan.month, "amount_minor": line.amount.minor, "due_ms": due_ms + DAY_MS // 2}
        thread.send(
            mailbox, MandateEventKind.DEBIT, fields | {"mandate_id": thread.state.mandate_id, "file_id": file_id}
        )
    return get_debit_file(tx, context, GetDirectDebitFile(file_id))


def get_debit_file(tx: Transaction, context: NodeContext, request: GetDirectDebitFile) -> DirectDebitFile:
    """Build a file from its announced debits, without those whose mandate has ended since.

    Its message ID never changes, so the bank can refuse it if it is uploaded twice.
    """
    _require_treasurer(tx, context)
    creditor = _load_creditor(tx)
    now_ms = context.env.now_ms()
    if creditor is not None:
        destinations.require_confirmed(tx, _get_key(creditor))
    announced = _load_files(MessageBox(tx, context)).get(request.file_id, [])
    debits = []
    messages = []
    for thread, debit in announced:
        if (grant := thread.state.grant) is not None and thread.state.mandate_id == debit.body["mandate_id"]:
            year, month = divmod(debit.body["month"], 100)
            messages.append(debit)
            debits.append(
                debit_file.DirectDebit(
                    end_to_end_id=f"{debit.body['month']}-{grant.member_id.hex()[:20]}-{debit.number}",
                    party=parse_sepa_account(grant.body["name"], grant.body["iban"], grant.body["bic"]),
                    amount_minor=debit.body["amount_minor"],
                    currency=CURRENCY,
                    remittance=f"Statement {year}-{month:02} {grant.member_id.hex()}",
                    mandate_id=thread.state.mandate_id,
                    signed_on=pain.to_utc_date(min(grant.sent_at_ms, debit.sent_at_ms)),
                )
            )
    if creditor is None or not debits:
        raise NotFoundError(
            "There is no direct debit file '{name}' with a valid mandate.", name=truncate_input(request.file_id)
        )
    due_ms = messages[0].body["due_ms"]
    account = pain.PaymentParty(creditor.name, creditor.iban, creditor.bic)
    xml = debit_file.write_direct_debits(
        request.file_id, now_ms, account, creditor.creditor_id, pain.to_utc_date(due_ms), debits
    )
    return DirectDebitFile(
        request.file_id, due_ms, len(debits), _sum_debits(messages), xml, len(announced) - len(debits)
    )


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the account that direct debits are paid into, which a recovery pauses; see `node.state.destinations`."""
    if creditor := _load_creditor(tx):
        label = Message("Bank account for direct debits")
        detail = f"{creditor.iban}, {creditor.name}"
        yield Destination(_get_key(creditor), label, detail, lambda tx, _context: tx.meta.set(_SETTINGS_KEY, None))


def _get_key(creditor: CreditorSettings) -> DestinationKey:
    return DestinationKey("direct debit", creditor.iban)


def _require_treasurer(tx: Transaction, context: NodeContext) -> None:
    if not reports.is_treasurer(tx, context):
        raise NodeError("Only the treasurer can collect statements by direct debit.")


def _load_creditor(tx: Transaction) -> CreditorSettings | None:
    data = tx.meta.get(_SETTINGS_KEY)
    return None if data is None else msgspec.json.decode(data, type=CreditorSettings)


def _validate_creditor(creditor: CreditorSettings) -> CreditorSettings:
    account = parse_sepa_account(creditor.name, creditor.iban, creditor.bic)
    creditor_id = "".join(creditor.creditor_id.split()).upper()
    is_well_formed = creditor_id.isascii() and creditor_id.isalnum() and 7 < len(creditor_id) <= 35
    if not is_well_formed or not at_02.is_valid(creditor_id):
        raise InvalidInputError(
            "'{text}' is not a valid SEPA creditor ID, such as DE98ZZZ09999999999. Check for typos.",
            text=truncate_input(creditor.creditor_id),
        )
    return CreditorSettings(creditor_id, account.name, account.iban, account.bic)


def _get_status(thread: MandateThread | None, month: int) -> str:
    if thread is None:
        return "no_mandate"
    if thread.has_gaps:  # the missing message could be a revocation or an earlier debit
        return "recovering"
    is_debited = month in thread.state.debited_months
    if (grant := thread.state.grant) is not None:
        with suppress(InvalidInputError):  # the member's node may have sent an invalid account
            parse_sepa_account(grant.body["name"], grant.body["iban"], grant.body["bic"])
            return "debited" if is_debited else "ready"
    if is_debited:
        return "debited_then_revoked"
    if thread.state.is_revoked:
        return "revoked"
    return "no_mandate"


def _load_files(mailbox: MessageBox) -> dict[str, list[tuple[MandateThread, DirectMessage]]]:
    """Return the debits that this treasurer has announced, by file."""
    files = defaultdict(list)
    for thread in list_member_threads(mailbox):
        for debit in thread.state.debits:
            files[debit.body["file_id"]].append((thread, debit))
    return files


def _sum_debits(debits: list[DirectMessage]) -> PriceSchema:
    return PriceSchema.from_minor(sum(debit.body["amount_minor"] for debit in debits), CURRENCY)


OPERATIONS = (
    mutation(RequestMandates, request_mandates),
    query(GetCollectionPlan, get_collection_plan),
    mutation(CollectStatements, collect_statements),
    query(GetDirectDebitFile, get_debit_file),
)
