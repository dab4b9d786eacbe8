"""A seller's payment methods: storing them, offering them in quotes, and choosing one as a buyer.

The catalog announces only each method's name, kind and terms, so that buyers can choose at checkout. Accounts and
links stay on the seller's node and reach a buyer in the signed quote.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import cast

import msgspec
from msgspec.structs import asdict, replace

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import _, use_locale
from coopnode.common.schemas import Json
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records, suspect_threads
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import omit_empty
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import POLICY, decode_record
from coopnode.protocol.limits import MAX_PAYMENT_METHODS
from coopnode.protocol.messaging.messages import is_guest_party
from coopnode.protocol.orders import events, payments
from coopnode.protocol.orders.bodies import EventBody, PayeeAccount, QuoteBody, QuotedPayment
from coopnode.protocol.orders.events import PaymentKind, ShippingKind
from coopnode.protocol.orders.models import OrderState, compute_quote_total
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices import bank_details, signed_accounts
from coopnode.shop.invoices.bank_accounts import SCHEME_FIELDS, AccountNumbers, identify_account
from coopnode.shop.invoices.settings import (
    ACCOUNT_DETAIL,
    get_issuer,
    is_detail_paused,
    load_account_scheme,
    load_bank_country,
    load_invoice_settings,
)
from coopnode.shop.orders.automatic_texts import PAY_AT_DOOR, PAYMENT_DETAILS_WITHHELD
from coopnode.shop.orders.customer_accounts import CustomerTerms, find_order_terms
from coopnode.shop.orders.sending import checking_input
from coopnode.shop.payments import joint, references
from coopnode.shop.payments.providers import list_payment_kinds
from coopnode.shop.payments.rpc_schemas import PaymentMethodSettings
from coopnode.shop.payments.schemas import PaymentOptionSchema
from coopnode.shop.payments.status import (
    CHECK,
    DOOR,
    JOINT_PREFIX,
    ON_ACCOUNT,
    PREPAID_KINDS,
    get_method_kind,
    is_entered_by_seller,
    is_through_other_site,
    list_door_deliveries,
)
from coopnode.shop.shipping.delivery_days import load_schedules

POLICY_KIND = "payment"
DEFAULT_METHODS = tuple(
    PaymentMethodSettings(kind.value, kind.value) for kind in (PaymentKind.PICKUP, PaymentKind.INVOICE)
)
"""What a seller offers who has set up nothing. The invoice's terms and account come from the invoice settings."""
_SETTINGS_KEY = "payment_methods"
_POLICY_PREFIX = b"payment/"
_KINDS_WITH_ACCOUNT = (PaymentKind.TRANSFER, PaymentKind.INVOICE)


# Settings


def load_payment_methods(tx: Transaction) -> list[PaymentMethodSettings]:
    """Return the methods that this member has set up, which may be none."""
    return msgspec.json.decode(tx.meta.get(_SETTINGS_KEY) or b"[]", type=list[PaymentMethodSettings])


def save_payment_methods(tx: Transaction, context: NodeContext, methods: Sequence[PaymentMethodSettings]) -> None:
    """Replace this member's methods and announce them in the catalog. Raises InvalidInputError."""
    if len(methods) > MAX_PAYMENT_METHODS:
        raise InvalidInputError("You can offer at most {limit} payment methods.", limit=MAX_PAYMENT_METHODS)
    tx.meta.set(_SETTINGS_KEY, msgspec.json.encode(methods))
    policies: dict[bytes, Json | None] = {
        key: None for key in own_records.get_own_records(tx, context, POLICY) if key.startswith(_POLICY_PREFIX)
    }
    for position, method in enumerate(methods):
        terms = {name: getattr(method, name) for name in ("name", "currency", "due_days", "members_only")}
        if method.kind == CHECK:
            terms |= {"method": PaymentKind.TRANSFER.value, "check": True}
        policy = omit_empty({"kind": POLICY_KIND, "method": method.kind, **terms})
        if method.kind == DOOR:
            policy |= {"method": PaymentKind.INVOICE.value, "at_door": list(method.shipping_methods)}
        policies[b"%b%02d" % (_POLICY_PREFIX, position)] = policy
    own_records.publish_records(tx, context, [(POLICY, key, policy) for key, policy in policies.items()])


def remove_payment_methods(
    tx: Transaction, context: NodeContext, is_removed: Callable[[PaymentMethodSettings], bool]
) -> bool:
    """Stop offering some methods, and return whether there were any."""
    existing = load_payment_methods(tx)
    remaining = [method for method in existing if not is_removed(method)]
    if remaining != existing:
        save_payment_methods(tx, context, remaining)
    return remaining != existing


def lacks_announced_methods(tx: Transaction, context: NodeContext) -> bool:
    """Return whether the catalog offers a method that is not set up here, as after a recovery without a backup."""
    return not _list_announced_names(tx, context) <= {method.name for method in load_payment_methods(tx)}


def adopt_announced_methods(tx: Transaction, context: NodeContext, source: Transaction) -> None:
    """Take the methods of *source*, another copy of this shop, if the catalog offers those rather than ours."""
    methods = load_payment_methods(source)
    if lacks_announced_methods(tx, context) and _list_announced_names(tx, context) == {item.name for item in methods}:
        tx.meta.set(_SETTINGS_KEY, msgspec.json.encode(methods))


def _list_announced_names(tx: Transaction, context: NodeContext) -> set[str]:
    policies = own_records.get_own_records(tx, context, POLICY).items()
    announced = (decode_record(POLICY, key, value) for key, value in policies if key.startswith(_POLICY_PREFIX))
    return {policy["name"] for policy in announced if "name" in policy}


def validate_payment_method(
    tx: Transaction, context: NodeContext, method: PaymentMethodSettings
) -> PaymentMethodSettings:
    """Return a method in normalized form. Raises InvalidInputError."""
    if method.kind not in list_payment_kinds():
        raise InvalidInputError(
            "Unknown payment method '{name}'. Choose one of: {choices}.",
            name=truncate_input(method.kind),
            choices=", ".join(list_payment_kinds()),
        )
    country = load_bank_country(tx, context)
    account = bank_details.parse_account(AccountNumbers.of(method), country)
    account_field = SCHEME_FIELDS[account.scheme or bank_details.get_default_scheme(country)][0]
    method = replace(
        method,
        name=" ".join(method.name.split()) or method.kind,
        text=" ".join(method.text.split()),
        currency=method.currency.upper(),
        **asdict(account),
    )
    if method.name.startswith(JOINT_PREFIX):
        raise InvalidInputError("Choose a name that does not start with '{text}'.", text=JOINT_PREFIX).for_field("name")
    if method.kind == CHECK:
        method = replace(method, text=method.text or _write_check_instructions(tx, context, method), account_holder="")
    if account and method.kind not in _KINDS_WITH_ACCOUNT:
        raise InvalidInputError("A bank account applies only to payment by transfer or invoice.").for_field(
            account_field
        )
    if method.url and method.kind != PaymentKind.LINK:
        raise InvalidInputError("A URL applies only to payment by link.").for_field("url")
    if method.kind == PaymentKind.LINK and not is_secure_url(method.url):
        raise InvalidInputError("Enter the address of your payment page, starting with https://.").for_field("url")
    if not 0 <= (method.due_days or 0) <= 365:
        raise InvalidInputError("Enter 0 to {limit} days.", limit=365).for_field("due_days")
    _check_deliveries(SellerTerms(tx, context, context.member_id), method)
    offer = build_offer(tx, context, method)
    lacks_account = method.kind == PaymentKind.TRANSFER and not signed_accounts.read_account(offer)
    if lacks_account or ((method.bic or method.account_holder) and not account):
        raise InvalidInputError("Enter the bank account that buyers should pay into.").for_field(account_field)
    _check_instructions(offer)
    with checking_input():
        events.PAYMENT_METHOD(offer, method.kind)
    return method


def _check_deliveries(terms: SellerTerms, method: PaymentMethodSettings) -> None:
    if method.shipping_methods and method.kind != DOOR:
        raise InvalidInputError("Only payment at the door can be limited to shipping methods.")
    names = [shipping.name for shipping in terms.list_shipping_methods()]
    if unknown := set(method.shipping_methods) - set(names):
        raise InvalidInputError(
            "'{name}' is not an available shipping method: {choices}.",
            name=truncate_input(min(unknown)),
            choices=", ".join(names),
        )


def _write_check_instructions(tx: Transaction, context: NodeContext, method: PaymentMethodSettings) -> str:
    """Return the default text. It is stored, because staff who may edit the address must not redirect checks."""
    issuer = get_issuer(tx, context, load_invoice_settings(tx))
    if not issuer.address:
        raise InvalidInputError("Enter instructions: whom checks are payable to, and where to send them.").for_field(
            "text"
        )
    town = " ".join(filter(None, (issuer.city, issuer.region, issuer.postcode)))
    with use_locale(context.config.language):
        return _(
            "Make it payable to {name}, and send it to {address}.",
            name=method.account_holder or issuer.name or context.config.name,
            address=", ".join(filter(None, (*issuer.address.splitlines(), town))),
        )


def _check_instructions(offer: QuotedPayment) -> None:
    if "national_account" in offer and len(offer.get("text", "").encode()) > signed_accounts.MAX_INSTRUCTION_BYTES:
        raise InvalidInputError(
            "Shorten the instructions of '{name}' to {limit} characters, to leave room for the bank account.",
            name=offer["name"],
            limit=signed_accounts.MAX_INSTRUCTION_BYTES,
        ).for_field("text")


def check_transfer_accounts(tx: Transaction, context: NodeContext) -> None:
    """Raise InvalidInputError if a transfer method relies on an account that the invoice settings do not have."""
    for method in load_payment_methods(tx):
        offer = build_offer(tx, context, method)
        _check_instructions(offer)
        if method.kind == PaymentKind.TRANSFER and not signed_accounts.read_account(offer):
            raise InvalidInputError(
                "The payment method '{name}' uses this bank account. Give it its own or remove it first.",
                name=method.name,
            ).for_field(SCHEME_FIELDS[load_account_scheme(tx, context)][0])


def is_secure_url(url: str) -> bool:
    """Return whether a URL may be offered to a buyer: HTTPS, and no user name that could disguise the host."""
    return re.fullmatch(r"https://[A-Za-z0-9.-]+(:[0-9]+)?([/?#]\S*)?", url) is not None


# Selling


def build_offer(tx: Transaction, context: NodeContext, method: PaymentMethodSettings) -> QuotedPayment:
    """Return a method as it appears in a quote, with what it leaves open taken from the invoice settings."""
    fields = omit_empty({name: getattr(method, name) for name in ("name", "kind", "due_days", "text", "url")})
    offer = cast("QuotedPayment", fields)
    if method.kind == CHECK:
        return offer | {"kind": PaymentKind.TRANSFER.value, "check": True}
    if method.kind == DOOR:
        offer.setdefault("text", PAY_AT_DOOR)  # Release 0.3 shows only this, and calls the method an invoice.
        return offer | {"kind": PaymentKind.INVOICE.value, "at_door": list(method.shipping_methods)}
    if method.kind not in _KINDS_WITH_ACCOUNT:
        return offer
    settings = load_invoice_settings(tx)
    if method.kind == PaymentKind.INVOICE and method.due_days is None and settings.payment_days:
        offer["due_days"] = settings.payment_days
    source = method if AccountNumbers.of(method) else settings
    if numbers := AccountNumbers.of(source):
        holder = source.account_holder or settings.name or context.config.name
        offer |= signed_accounts.write_account(signed_accounts.build_account(holder, numbers))
    return offer


def build_confirmed_offer(tx: Transaction, context: NodeContext, method: PaymentMethodSettings) -> QuotedPayment:
    """Like `build_offer`, for a buyer. If a detail is paused since a recovery, it only promises them all for later."""
    offer = build_offer(tx, context, method)
    if not _has_paused_details(tx, offer):
        return offer
    terms = {name: value for name, value in offer.items() if name not in ("account", "national_account", "url")}
    return cast("QuotedPayment", terms | {"text": PAYMENT_DETAILS_WITHHELD})


def _has_paused_details(tx: Transaction, offer: QuotedPayment) -> bool:
    account = identify_account(signed_accounts.read_account(offer))
    details = {ACCOUNT_DETAIL: account, "url": offer.get("url", ""), "text": offer.get("text", "")}
    return any(is_detail_paused(tx, field, value) for field, value in details.items())


def is_withheld(order: OrderState) -> bool:
    """Return whether an order was placed while the details of its payment method were paused."""
    return (order.payment_method or {}).get("text") == PAYMENT_DETAILS_WITHHELD


def find_withheld_offer(tx: Transaction, context: NodeContext, order: OrderState) -> QuotedPayment | None:
    """Return the method of such an order with its details, or None unless the shop now has confirmed ones."""
    chosen = order.payment_method
    if chosen is None or not is_withheld(order):
        return None
    same_kind = [method for method in list_offer_methods(tx) if method.kind == get_method_kind(chosen)]
    # The owner may have replaced a thief's method with one of another name.
    for method in [method for method in same_kind if method.name == chosen["name"]] or same_kind[:1]:
        if not _has_paused_details(tx, offer := build_offer(tx, context, method)):
            return offer
    return None


def find_transfer_account(tx: Transaction, context: NodeContext, order: OrderState) -> PayeeAccount:
    """Return the first confirmed account that an order's buyer could pay into by transfer; {} if there is none."""
    is_guest = is_guest_party(order.buyer)
    methods = filter_methods(load_payment_methods(tx), order.currency, is_guest=is_guest, can_collect=False)
    for method in methods:
        if account := signed_accounts.read_account(build_confirmed_offer(tx, context, method)):
            return account
    return {}


def is_suspect_account(tx: Transaction, order: OrderState, identifier: str) -> bool:
    """Return whether an order's bank account may be a thief's, because it is not one of this member's."""
    if not suspect_threads.is_suspect(tx, order.history[0].message.thread_id):
        return False
    return identifier not in map(identify_account, (load_invoice_settings(tx), *load_payment_methods(tx)))


def list_staff_methods(tx: Transaction) -> list[PaymentMethodSettings]:
    """Return the methods for an order that staff enter. They can always take the money in person or send an invoice."""
    methods = [method for method in load_payment_methods(tx) if not method.members_only]
    kinds = {method.kind for method in methods}
    always = (*DEFAULT_METHODS, PaymentMethodSettings(DOOR, DOOR))
    return [*methods, *(method for method in always if method.kind not in kinds)][:MAX_PAYMENT_METHODS]


def list_offer_methods(tx: Transaction) -> list[PaymentMethodSettings]:
    """Return the methods that a negotiated offer can name."""
    methods = load_payment_methods(tx)
    methods += [method for method in list_staff_methods(tx) if method not in methods]
    return [method for method in methods if method.kind != DOOR]


def list_own_methods(tx: Transaction, context: NodeContext) -> Sequence[PaymentMethodSettings]:
    """Return the methods that this shop's checkout offers."""
    return _add_door_payment(load_payment_methods(tx) or DEFAULT_METHODS, SellerTerms(tx, context, context.member_id))


def _add_door_payment(methods: Sequence[PaymentMethodSettings], terms: SellerTerms) -> Sequence[PaymentMethodSettings]:
    """Let a shop that is only paid in person take the money on its local rounds, which nobody could order otherwise."""
    if any(method.kind != PaymentKind.PICKUP for method in methods):
        return methods
    schedules = load_schedules(terms)
    local = tuple(
        shipping.name
        for shipping in terms.list_shipping_methods()
        if shipping.name in schedules or shipping.postcodes or shipping.within_m
    )
    door = replace(methods[0], kind=DOOR, name=DOOR, text="", shipping_methods=local)
    return [*methods, door][:MAX_PAYMENT_METHODS] if local else methods


def build_quote_fields(
    mailbox: MessageBox, thread_id: bytes, order: OrderState, quote: QuoteBody, agreed: QuotedPayment | None = None
) -> QuoteBody:
    """Return the payment methods and reference to add to a quote; none if it goes on the monthly statement."""
    if quote.get("on_statement") and not is_guest_party(order.buyer):
        return {}
    tx = mailbox.tx
    context = mailbox.context
    account = find_order_terms(tx, context, order)
    methods = list_staff_methods(tx) if is_entered_by_seller(order) else load_payment_methods(tx) or DEFAULT_METHODS
    if agreed:
        methods = [method for method in list_offer_methods(tx) if method.name == agreed["name"]] or methods
    methods = filter_methods(
        _add_door_payment(methods, SellerTerms(tx, context, context.member_id)),
        quote["currency"],
        is_guest=is_guest_party(order.buyer),
        can_collect=any(method["kind"] == ShippingKind.PICKUP for method in quote["shipping_methods"]),
    )
    deliveries = tuple(method["name"] for method in quote["shipping_methods"] if method["kind"] == ShippingKind.SHIP)
    if not deliveries:
        methods = [method for method in methods if method.kind != DOOR]
    elif "offer" in quote and all(method.kind in (PaymentKind.PICKUP, DOOR) for method in methods):
        # A person has offered this delivery, which is none of the shop's usual ones.
        methods = [
            replace(method, shipping_methods=deliveries) if method.kind == DOOR else method for method in methods
        ]
    offers = [
        build_confirmed_offer(tx, context, method) for method in apply_trade_terms(methods, account, quote["currency"])
    ]
    if account is not None and offers and offers[0]["name"] == ON_ACCOUNT:
        offers[0] |= {"on_account": True, "due_days": account.payment_days}
        offers[0] |= {"monthly_invoice": True} if account.is_invoiced_monthly else {}
    if agreed and offers and offers[0]["kind"] == agreed["kind"] == PaymentKind.INVOICE:
        offers[0]["due_days"] = agreed["due_days"]
    fields: QuoteBody = {"payment_reference": references.derive_payment_reference(thread_id)}
    offers = [signed_accounts.add_fallback(offer, fields["payment_reference"]) for offer in offers]
    if "joint_payment" in (order.request or {}) and (collection := _quote_collection(tx, context, order, quote)):
        offers = [collection, *offers][:MAX_PAYMENT_METHODS]
    if context.config.smtp_server and is_through_other_site(order):
        fields["emails_payment_details"] = True
    return fields | {"payment_methods": offers} if offers else fields


def _quote_collection(
    tx: Transaction, context: NodeContext, order: OrderState, quote: QuoteBody
) -> QuotedPayment | None:
    totals = (compute_quote_total(quote, index).total_minor for index in range(len(quote["shipping_methods"])))
    total_minor = min(totals) if order.placement is None else order.total.total_minor
    return joint.quote_collection.run_until_result(tx, context, order, total_minor, quote["currency"])


def is_still_offered(tx: Transaction, context: NodeContext, order: OrderState) -> bool:
    """Return False if the seller no longer stands by the chosen collector, or the details for paying in advance."""
    if order.is_collected:
        return _quote_collection(tx, context, order, order.quote or {}) is not None
    chosen = order.payment_method
    if chosen is None or chosen["kind"] not in PREPAID_KINDS or order.payments or order.reported_paid_minor:
        return True
    chosen = signed_accounts.remove_fallback(chosen)
    return any(build_confirmed_offer(tx, context, method) == chosen for method in load_payment_methods(tx))


def can_collect_payment(order: OrderState) -> bool:
    """Return False for payment at the door on a delivery that does not take it, which sites on 0.3 allow."""
    chosen = order.payment_method
    if chosen is None or get_method_kind(chosen) != DOOR or order.quote is None or order.placement is None:
        return True
    return payments.is_collected_in_person(order.quote, order.placement) or _suits(chosen, order.quote, order.placement)


def _suits(method: QuotedPayment, quote: QuoteBody, placement: EventBody) -> bool:
    shipping = quote["shipping_methods"][placement["shipping_method"]]
    option = PaymentOptionSchema(
        name=method["name"], kind=get_method_kind(method), shipping_methods=list_door_deliveries(method)
    )
    return option.suits(ShippingKind.HUB if "collector" in placement else shipping["kind"], shipping["name"])


def filter_methods(
    methods: Sequence[PaymentMethodSettings], currency: str, *, is_guest: bool, can_collect: bool
) -> list[PaymentMethodSettings]:
    """Return the methods that apply to an order."""
    return [
        method
        for method in methods
        if method.currency in ("", currency)
        and not (is_guest and method.members_only)
        and (can_collect or method.kind != PaymentKind.PICKUP)
    ]


def apply_trade_terms(
    methods: Sequence[PaymentMethodSettings], account: CustomerTerms | None, currency: str
) -> Sequence[PaymentMethodSettings]:
    """Return the methods for a customer with a trade account. Paying on account comes first.

    It replaces the seller's ordinary invoice, which would get around the credit limit or a suspension.
    """
    if account is None:
        return methods
    others = [method for method in methods if method.kind != PaymentKind.INVOICE]
    if not account.is_approved:
        if any(method.kind in PREPAID_KINDS for method in others):
            return others
    elif not account.has_credit:
        return methods
    if account.currency != currency:
        return others or methods
    invoice = next((method for method in methods if method.kind == PaymentKind.INVOICE), DEFAULT_METHODS[-1])
    return [replace(invoice, name=ON_ACCOUNT, due_days=account.payment_days), *others][:MAX_PAYMENT_METHODS]


# Buying


def list_announced_methods(terms: SellerTerms) -> Sequence[PaymentMethodSettings]:
    """Return a seller's methods as far as their catalog describes them."""
    methods = [
        PaymentMethodSettings(
            get_method_kind({"kind": policy["method"], "check": policy.get("check"), "at_door": policy.get("at_door")}),
            policy["name"],
            policy.get("due_days"),
            currency=policy.get("currency", ""),
            members_only=policy.get("members_only", False),
            shipping_methods=list_door_deliveries({"at_door": policy.get("at_door")}),
        )
        for policy in terms.list_policies(POLICY_KIND)
        if "name" in policy and policy.get("method") in set(PaymentKind)
    ]
    return _add_door_payment(methods[:MAX_PAYMENT_METHODS] or DEFAULT_METHODS, terms)


def require_known_method(terms: SellerTerms, name: str) -> None:
    """Raise InvalidInputError for a name that no quote of this seller can offer, such as a mistyped one."""
    names = [method.name for method in list_announced_methods(terms)]
    if name.casefold() not in map(str.casefold, (ON_ACCOUNT, CHECK, DOOR, *PaymentKind, *names)):
        raise InvalidInputError(
            "Unknown payment method '{name}'. Choose one of: {choices}.",
            name=truncate_input(name),
            choices=", ".join(names),
        )


def choose_payment_method(quote: QuoteBody, placement: EventBody, name: str) -> EventBody:
    """Return the `payment_method` field of a `place_order` event, or {} if the quote offers no methods.

    A choice in *placement* is only checked. Otherwise *name* is a method's name or kind, or "" for the first that suits
    the shipping method. Raises InvalidInputError if there is no such method: no other is chosen on the buyer's behalf.
    """
    if "payment_methods" not in quote:
        return {}
    usable = {
        index: method for index, method in enumerate(quote["payment_methods"]) if _suits(method, quote, placement)
    }
    if not usable and DOOR in map(get_method_kind, quote["payment_methods"]):
        raise InvalidInputError("This shop takes payment only in person. Choose another delivery method.")
    if not usable:
        raise InvalidInputError("This shop takes payment only at pickup. Choose pickup as the delivery method.")
    if "payment_method" in placement:
        if placement["payment_method"] not in usable:
            raise InvalidInputError("This payment method is not available with this delivery method. Choose another.")
        return {}
    names = [(index, method["name"]) for index, method in usable.items()]
    names += [(index, get_method_kind(method)) for index, method in usable.items()]
    for index, candidate in names:
        if name.casefold() in ("", candidate.casefold()):
            return {"payment_method": index}
    raise InvalidInputError(
        "The payment method '{name}' is not available for this order. Choose one of: {choices}.",
        name=truncate_input(name),
        choices=", ".join(method["name"] for method in usable.values()),
    )
