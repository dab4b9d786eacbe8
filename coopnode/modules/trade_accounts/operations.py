"""RPC operations on trade accounts: `customer.*` for the seller, and `supplier.*` for a member who buys."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import to_entered_ms
from coopnode.common.inputs import parse_period_ms
from coopnode.common.money import format_money, parse_price_input
from coopnode.common.schemas import Json
from coopnode.modules.trade_accounts import accounts, balances, monthly_invoices, moves, views
from coopnode.modules.trade_accounts import rpc_schemas as schemas
from coopnode.modules.trade_accounts.accounts import CompanyCredentials
from coopnode.modules.trade_accounts.price_lists.tables import PriceListTable
from coopnode.modules.trade_accounts.tables import TradeAccountRow, TradeAccountTable
from coopnode.node.catalog import member_names
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol import validation
from coopnode.protocol.orders.trade_accounts import COMPANY_KEY_BYTES, PRIVATE_FIELDS, AccountStatus, TradeMessageType
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.ledger.periods import parse_payment_time
from coopnode.shop.orders import customers as order_customers
from coopnode.shop.orders import loading
from coopnode.shop.orders.rpc_schemas import CorrectCustomer, CustomerDetails
from coopnode.shop.orders.sending import checking_input
from coopnode.shop.payments import recording
from coopnode.shop.payments.status import is_entered_by_seller
from coopnode.shop.taxes.editing import parse_exemption
from coopnode.shop.taxes.models import TaxExemption

DEFAULT_PAYMENT_DAYS = 30
MAX_SELLERS_PER_APPLICATION = 200
OVERDUE = "overdue"
_UNAMBIGUOUS_ID_LENGTH = 16
"""Hex digits. Nobody can generate a key that shares this many with another customer's ID."""
_DECISIONS = (AccountStatus.APPROVED, AccountStatus.SUSPENDED, AccountStatus.DECLINED)


def list_customers(tx: Transaction, context: NodeContext, request: schemas.ListCustomers) -> schemas.TradeAccountList:
    """Return this member's customers."""
    if request.status not in ("", OVERDUE, *AccountStatus):
        choices = ", ".join([*AccountStatus, OVERDUE])
        raise InvalidInputError("Unknown status filter. Choose one of: {choices}.", choices=choices)
    rows = tx.table(TradeAccountTable).list_by_seller(context.member_id)
    # A company that announced a move without having an account is declined automatically, and has no name.
    named = (row for row in rows if row.application_revision or row.name or row.status != AccountStatus.DECLINED)
    listed = views.build_account_list(tx, context, named)
    matches = [view for view in listed.accounts if request.query.strip().casefold() in view.name.casefold()]
    if request.status == OVERDUE:
        return schemas.TradeAccountList([view for view in matches if view.terms and view.terms.overdue.minor])
    return schemas.TradeAccountList([view for view in matches if request.status in ("", view.status)])


def get_customer(tx: Transaction, context: NodeContext, request: schemas.GetCustomer) -> schemas.CustomerView:
    """Return a customer in full."""
    return views.build_customer_view(tx, context, find_customer(tx, context, request.customer))


def save_customer(tx: Transaction, context: NodeContext, request: schemas.SaveCustomer) -> schemas.CustomerView:
    """Open an account without an application, or replace its details. Raises InvalidInputError."""
    mailbox = MessageBox(tx, context)
    account = find_customer(tx, context, request.customer) if request.customer else _start_company_account(context)
    if not (account.is_opened_by_seller or account.takes_staff_orders):
        raise InvalidInputError("Choose a company whose account you have approved. Members order on their own site.")
    if not (request.details.email or request.details.phone):
        raise InvalidInputError("Enter the customer's email address or phone number.").for_field("email")
    entered = order_customers.default_to_own_country(tx, context, request.details)
    details = order_customers.prepare_customer(mailbox, entered, is_guest=True)
    details.name = " ".join(details.name.split())
    details.billing_address = details.billing_address or details.shipping_address
    others = (row for row in tx.table(TradeAccountTable).list_by_seller(context.member_id) if row != account)
    if not details.name or details.name.casefold() in {row.name.casefold() for row in others if row.terms_revision}:
        raise InvalidInputError("Enter a name that no other customer has.").for_field("name")
    details.peppol = details.peppol or accounts.load_customer_details(account).peppol  # No form asks for it.
    saved = account._replace(name=details.name, details=json.dumps(msgspec.to_builtins(details)))
    accounts.send_terms(mailbox, saved, has_new_details=True)
    _readdress_orders(tx, context, account, details)
    return get_customer(tx, context, schemas.GetCustomer(account.customer_id.hex()))


def _readdress_orders(tx: Transaction, context: NodeContext, before: TradeAccountRow, details: CustomerDetails) -> None:
    """Give uninvoiced phone and counter orders the new addresses. One with a billing address of its own keeps it."""
    from coopnode.shop.orders.staff_orders import correct_customer  # imported on first use to keep startup fast

    replaced = (None, accounts.load_customer_details(before).billing_address)
    for row in tx.table(TradeAccountTable).list_unfinished_orders(before.customer_id):
        order = recording.load_sale(tx, context, row.thread_id)
        is_uninvoiced = not order.invoices or row.uninvoiced_since_ms is not None
        if not (is_uninvoiced and is_entered_by_seller(order)):
            continue
        changes = CustomerDetails(email=details.email)
        if loading.load_customer_details(tx, order).billing_address in replaced:
            changes.billing_address = details.billing_address
        correct_customer(tx, context, CorrectCustomer(row.thread_id.hex(), changes))


def _start_company_account(context: NodeContext) -> TradeAccountRow:
    return TradeAccountRow(
        seller=context.member_id,
        customer_id=context.env.random_bytes(COMPANY_KEY_BYTES),
        home=context.member_id,
        status=AccountStatus.APPROVED,
        currency=context.config.currency,
        payment_days=DEFAULT_PAYMENT_DAYS,
    )


def set_terms(tx: Transaction, context: NodeContext, request: schemas.SetCustomerTerms) -> schemas.CustomerView:
    """Approve, change, suspend or decline a trade account."""
    try:
        account = find_customer(tx, context, request.customer)
    except NotFoundError as error:
        account = _start_member_account(tx, context, request.customer, error)
    status = request.status or account.status
    if status not in _DECISIONS:
        raise InvalidInputError("Approve or decline the application first.")
    currency = (request.currency or account.currency or context.config.currency).upper()
    if not i18n.is_current_currency(currency):
        raise InvalidInputError("'{currency}' is not an ISO 4217 currency code.", currency=truncate_input(currency))
    table = tx.table(TradeAccountTable)
    if (status == AccountStatus.DECLINED or account.currency not in ("", currency)) and (
        table.list_open_orders(account.customer_id) or table.get_prepaid_minor(account.customer_id)
    ):
        raise InvalidInputError(
            "This customer has unpaid orders or prepaid credit. Settle them before you close the account or change "
            "its currency. You can suspend it in the meantime."
        )
    if request.credit_limit is None and account.credit_limit_minor and currency != account.currency:
        raise InvalidInputError("Enter the amount in {currency}.", currency=currency).for_field("credit_limit")
    updated = account._replace(status=status, currency=currency, note=_check_text(request.note))
    if status == AccountStatus.DECLINED:
        # The next application may come with other details, so nothing that was granted or verified carries over.
        defaults = {name: TradeAccountRow._field_defaults[name] for name in accounts.OPTIONAL_TERMS}
        updated = updated._replace(**defaults, credit_limit_minor=0, payment_days=DEFAULT_PAYMENT_DAYS)
    else:
        updated = _apply_changes(tx, updated, request)
    accounts.send_terms(MessageBox(tx, context), updated)
    return get_customer(tx, context, schemas.GetCustomer(account.customer_id.hex()))


def _apply_changes(tx: Transaction, account: TradeAccountRow, request: schemas.SetCustomerTerms) -> TradeAccountRow:
    """Return the account with the terms that the request states. Raises InvalidInputError."""
    if request.payment_days is not None and not 0 <= request.payment_days <= 365:
        raise InvalidInputError("Enter the payment terms as 0 to 365 days.").for_field("payment_days")
    changes: dict[str, Any] = {} if account.terms_revision else {"payment_days": DEFAULT_PAYMENT_DAYS}
    for name in ("payment_days", *accounts.OPTIONAL_TERMS):
        if (value := getattr(request, name)) is not None:
            changes[name] = " ".join(value.split()) if isinstance(value, str) else int(value)
    if request.credit_limit is not None:
        limit = request.credit_limit.strip() or "0"
        changes["credit_limit_minor"] = parse_price_input(limit, account.currency, "credit_limit")
    list_name = changes.get("price_list", "")
    if list_name not in ("", account.price_list) and tx.table(PriceListTable).get(account.seller, list_name) is None:
        error = InvalidInputError("There is no price list named '{name}'.", name=truncate_input(list_name))
        raise error.for_field("price_list")
    return account._replace(**changes)


def add_exemption(tx: Transaction, context: NodeContext, request: schemas.AddTaxExemption) -> schemas.CustomerView:
    """Add a certificate, in place of any for the same tax."""
    account = find_customer(tx, context, request.customer)
    if account.status not in (AccountStatus.APPROVED, AccountStatus.SUSPENDED):
        raise InvalidInputError("Approve or decline the application first.")
    table = SellerTerms(tx, context, context.member_id).saved_tax_table
    _, until_ms = parse_period_ms("", request.last_day, context.config.zone, table.now_ms)
    new = parse_exemption(table, TaxExemption(request.place, request.tax, request.certificate, until_ms))
    kept = [old for old in accounts.load_exemptions(tx, account) if not new.covers(old.place, old.tax)]
    accounts.send_terms(MessageBox(tx, context), account, [*kept, new])
    return get_customer(tx, context, schemas.GetCustomer(account.customer_id.hex()))


def remove_exemption(
    tx: Transaction, context: NodeContext, request: schemas.RemoveTaxExemption
) -> schemas.CustomerView:
    """Remove a customer's certificates for a place."""
    account = find_customer(tx, context, request.customer)
    exemptions = accounts.load_exemptions(tx, account)
    place = request.place.strip().upper()
    kept = [old for old in exemptions if old.place != place or request.tax not in (None, old.tax)]
    if len(kept) == len(exemptions):
        raise NotFoundError("This customer has no such exemption for {place}.", place=truncate_input(place))
    accounts.send_terms(MessageBox(tx, context), account, kept)
    return get_customer(tx, context, schemas.GetCustomer(account.customer_id.hex()))


def decide_move(tx: Transaction, context: NodeContext, request: schemas.DecideCustomerMove) -> schemas.CustomerView:
    """Let a company's terms follow it to the named site, or refuse that. Raises NotFoundError or InvalidInputError."""
    account = find_customer(tx, context, request.customer)
    mailbox = MessageBox(tx, context)
    site = member_names.resolve_current_member(tx, context, request.site)
    if site != account.candidate:
        raise InvalidInputError("There is no open request to move to this site. Nothing was changed.")
    moves.decide_move(mailbox, account, is_confirmed=request.is_confirmed)
    return get_customer(tx, context, schemas.GetCustomer(account.customer_id.hex()))


def add_credit(tx: Transaction, context: NodeContext, request: schemas.AddPrepaidCredit) -> schemas.CustomerView:
    """Record a top-up or a repayment. A top-up first pays the customer's open invoices, then their oldest orders."""
    account = find_customer(tx, context, request.customer)
    mailbox = MessageBox(tx, context)
    if account.status not in (AccountStatus.APPROVED, AccountStatus.SUSPENDED):
        raise InvalidInputError("Approve or decline the application first.")
    if request.expected_count not in (None, len(tx.table(TradeAccountTable).list_credits(account.customer_id))):
        raise InvalidInputError("The prepaid credit has changed since you viewed it. Review it and try again.")
    amount_minor = parse_price_input(request.amount, account.currency, "amount")
    prepaid_minor = tx.table(TradeAccountTable).get_prepaid_minor(account.customer_id)
    if not amount_minor:
        raise InvalidInputError("Enter an amount above zero.").for_field("amount")
    if request.is_repayment and not request.is_reversal and amount_minor > prepaid_minor:
        limit = format_money(max(0, prepaid_minor), account.currency)
        raise InvalidInputError("Enter an amount above zero and up to {limit}.", limit=limit).for_field("amount")
    sign = -1 if request.is_repayment or request.is_reversal else 1
    fields = {"amount_minor": sign * amount_minor, "currency": account.currency}
    if reference := " ".join(request.reference.split()):
        fields["reference"] = reference
    top_up = balances.find_top_up(tx, account.customer_id, amount_minor) if request.is_reversal else None
    method = request.method or (top_up or {}).get("method", "transfer")
    fields |= _build_version_2_fields(context, account, method, is_reversal=request.is_reversal)
    now_ms = context.env.now_ms()
    if (paid_ms := parse_payment_time(request.date, now_ms, context.config.zone)) != now_ms:
        fields["revision"] = to_entered_ms(paid_ms, context.config.zone)
    latest = tx.table(TradeAccountTable).list_credits(account.customer_id)[-1:]
    accounts.send_to_customer(mailbox, account, TradeMessageType.CREDIT, latest[0].at_ms if latest else 0, fields)
    if request.is_reversal:  # Afterward, or the credit that an order gives back would pay it again.
        overdrawn_minor = balances.take_back_credit(mailbox, account.customer_id, paid_ms)
        # Only a whole top-up can bounce. Any other amount that leaves a debt is mistyped or entered twice.
        if overdrawn_minor and top_up is None:
            raise InvalidInputError("This is more than the customer's prepaid credit and the orders that it has paid.")
    return get_customer(tx, context, schemas.GetCustomer(account.customer_id.hex()))


def _build_version_2_fields(context: NodeContext, account: TradeAccountRow, method: str, *, is_reversal: bool) -> Json:
    """Return the fields of a `credit` message that a site on 0.3 would reject."""
    fields: Json = {} if method == "transfer" else {"method": method}
    home = account.home or context.member_id
    if home == context.member_id or context.require_state().get_supported_version(home) >= 2:
        return fields | ({"reversal": True} if is_reversal else {})
    if fields:
        raise InvalidInputError(
            "The customer's site must upgrade to coopnode 0.4 first. Until then, it knows only bank transfers."
        ).for_field("method")
    return {}


def issue_invoice(
    tx: Transaction, context: NodeContext, request: schemas.IssueMonthlyInvoice
) -> schemas.InvoiceRunResult:
    """Issue a customer's collective invoice. Raises InvalidInputError if nothing can be invoiced."""
    mailbox = MessageBox(tx, context)
    run = monthly_invoices.issue_invoices(mailbox, find_customer(tx, context, request.customer).customer_id)
    if run.problems and not run.numbers:
        raise InvalidInputError("{reason}", reason=run.problems[0])
    if not run.numbers:
        raise InvalidInputError("No shipped order of this customer is waiting for a monthly invoice.")
    return run


def list_suppliers(tx: Transaction, context: NodeContext, _: schemas.ListSuppliers) -> schemas.TradeAccountList:
    """Return this member's accounts with other members."""
    return views.build_account_list(tx, context, tx.table(TradeAccountTable).list_by_customer(context.member_id))


def apply_as_member(
    tx: Transaction, context: NodeContext, request: schemas.ApplyToSuppliers
) -> schemas.TradeAccountList:
    """Apply to sellers with this member's legal name, address and VAT ID."""
    mailbox = MessageBox(tx, context)
    details = msgspec.to_builtins(order_customers.prepare_customer(mailbox, {}, is_guest=False))
    if address := details.pop("shipping_address", None):
        details.setdefault("billing_address", address)
    apply_to_sellers(mailbox, request.sellers, details, request.text)
    return list_suppliers(tx, context, schemas.ListSuppliers())


def apply_to_sellers(
    mailbox: MessageBox,
    sellers: Sequence[str],
    details: Mapping[str, Any],
    text: str,
    company: CompanyCredentials | None = None,
) -> None:
    """Send one application to each seller, given by name or ID, unless an account exists or is pending.

    *details* has the fields of an order's private part. Raises InvalidInputError or NotFoundError.
    """
    if not 0 < len(sellers) <= MAX_SELLERS_PER_APPLICATION:
        raise InvalidInputError("Select 1 to {limit} sellers.", limit=MAX_SELLERS_PER_APPLICATION)
    members = _list_members(mailbox.tx, mailbox.context)
    seller_ids = [member_names.resolve_member(seller, members, "coopnode coop roster") for seller in sellers]
    if company is None and mailbox.context.member_id in seller_ids:
        raise InvalidInputError("You cannot buy from yourself.")
    private = {**details, "text": text} if (text := _check_text(text)) else details
    for seller_id in seller_ids:
        accounts.send_application(mailbox, seller_id, private, company)


def find_customer(tx: Transaction, context: NodeContext, text: str) -> TradeAccountRow:
    """Find a customer by name or by the start of their ID. Raises NotFoundError, InvalidInputError."""
    wanted = text.strip().casefold()
    catalog = CatalogReader(tx, context)
    rows = tx.table(TradeAccountTable).list_by_seller(context.member_id)
    is_id = len(wanted) >= member_names.MIN_ID_PREFIX_LENGTH
    matches = [row for row in rows if is_id and row.customer_id.hex().startswith(wanted)]
    # A company chooses its own name and key, so it must not get what is meant for a member or another customer.
    namesakes = []
    if not matches or len(wanted) < _UNAMBIGUOUS_ID_LENGTH:
        matches += [
            row for row in rows if row not in matches and views.get_customer_name(catalog, row).casefold() == wanted
        ]
        namesakes = [member_id for member_id, name in _list_members(tx, context) if name.casefold() == wanted]
    if not matches:
        raise NotFoundError("You have no customer '{name}'.", name=truncate_input(text))
    if len(candidates := list(dict.fromkeys([*namesakes, *(row.customer_id for row in matches)]))) > 1:
        ids = ", ".join(customer_id.hex()[:_UNAMBIGUOUS_ID_LENGTH] for customer_id in candidates[:5])
        raise InvalidInputError(
            "Several customers match '{name}'. Use an ID: {ids}.", name=truncate_input(text), ids=ids
        )
    return matches[0]


def _start_member_account(tx: Transaction, context: NodeContext, text: str, error: NotFoundError) -> TradeAccountRow:
    try:
        member_id = member_names.resolve_current_member(tx, context, text)
    except NotFoundError:
        raise error from None
    if member_id == context.member_id:
        raise InvalidInputError("You cannot buy from yourself.")
    return tx.table(TradeAccountTable).get(context.member_id, member_id) or TradeAccountRow(
        context.member_id, member_id, member_id
    )


def _list_members(tx: Transaction, context: NodeContext) -> list[tuple[bytes, str]]:
    catalog = CatalogReader(tx, context)
    return [(member_id, catalog.get_member_name(member_id)) for member_id in context.require_state().current]


def _check_text(text: str) -> str:
    text = text.replace("\r\n", "\n").strip()
    with checking_input():
        validation.check_fields({"text": text} if text else {}, {}, PRIVATE_FIELDS)
    return text


OPERATIONS = (
    query(schemas.ListCustomers, list_customers),
    query(schemas.GetCustomer, get_customer),
    mutation(schemas.SaveCustomer, save_customer),
    mutation(schemas.SetCustomerTerms, set_terms),
    mutation(schemas.AddTaxExemption, add_exemption),
    mutation(schemas.RemoveTaxExemption, remove_exemption),
    mutation(schemas.DecideCustomerMove, decide_move),
    mutation(schemas.AddPrepaidCredit, add_credit),
    mutation(schemas.IssueMonthlyInvoice, issue_invoice),
    query(schemas.ListSuppliers, list_suppliers),
    mutation(schemas.ApplyToSuppliers, apply_as_member),
)
