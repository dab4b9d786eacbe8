"""The form with which a seller makes an offer, in a goal room or in answer to a request for quotation.

`macros/offers.html` shows it. `suggest_fields` and `build_fields` fill it in, and `submit_offer` takes the result.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from datetime import timedelta

from msgspec import Struct

from coopnode.common.country_defaults import has_net_prices
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import to_date
from coopnode.common.inputs import parse_date, parse_last_day_ms
from coopnode.common.money import (
    find_currencies,
    format_amount,
    format_tax_rate,
    parse_money,
    parse_price_input,
    parse_tax_rate_input,
)
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders.bodies import QuoteBody, QuotedPayment, QuotedShipping, QuoteLine, RequestBody
from coopnode.protocol.treasury.statements import is_central_billing_enabled
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import offers, quotes, reservations
from coopnode.shop.orders.customer_accounts import get_accounts
from coopnode.shop.orders.offer_schemas import OfferItem, SellerOffer
from coopnode.shop.payments import methods
from coopnode.shop.payments.status import DOOR

DEFAULT_VALID_DAYS = 30
_NUMBER_WITH_WORD = re.compile(r"[0-9]\s*[A-Za-z]")


class OfferLineInput(Struct, frozen=True, kw_only=True):
    """One line of the form."""

    number: int
    sku: str
    title: str
    """What is offered if the SKU is not in the catalog."""
    quantity: Quantity
    price: str
    """Empty for the catalog's price."""
    tax: str
    """A percentage that is added to the price of something outside the catalog."""
    is_service: bool = False
    unit: str = ""
    """The code of the measure in which something outside the catalog is sold; empty for pieces."""


class OfferTermsInput(Struct, frozen=True, kw_only=True):
    """The form's other fields, as they were typed."""

    currency: str = ""
    shipping: str = ""
    """The fee; empty if nothing is shipped."""
    shipping_tax: str = ""
    """`included` or `added`; empty for what is usual in the shop's country."""
    delivery_date: str = ""
    expires: str = ""
    payment: str = ""
    payment_days: str = ""
    text: str = ""


def submit_offer(
    tx: Transaction,
    context: NodeContext,
    lines: Sequence[OfferLineInput],
    form: OfferTermsInput,
    *,
    buyer: bytes,
    replaces: SellerOffer | None = None,
    request_thread: bytes | None = None,
    default_until_ms: int | None = None,
) -> SellerOffer:
    """Store an offer to the party *buyer*, and withdraw the one that it *replaces*. Raises InvalidInputError."""
    terms = SellerTerms(tx, context, context.member_id)
    currency = form.currency.upper() or _find_currency(terms, lines, context.config.currency)
    is_net = has_net_prices(get_shop_country(tx, context))
    if form.shipping_tax not in ("", "included", "added"):
        raise InvalidInputError("Invalid input: {detail}.", detail="shipping_tax = included | added")
    delivery_date = parse_delivery_date(context, form.delivery_date)
    zone = context.config.zone
    default_day = to_date(terms.now_ms, zone) + timedelta(days=DEFAULT_VALID_DAYS)
    until_ms = default_until_ms or parse_last_day_ms(str(default_day), zone)
    if form.expires:
        until_ms = parse_last_day_ms(form.expires, zone, "expires")
    if delivery_date:  # A later order would be promised for a day that has passed.
        until_ms = min(until_ms, parse_last_day_ms(delivery_date, zone))
    # Who has requested a quote chooses among the seller's methods when ordering it.
    states_payment = request_thread is None or form.payment or form.payment_days
    if replaces is not None:
        offers.withdraw_offer(tx, bytes.fromhex(replaces.id))
    offer = offers.create_offer(
        tx,
        context,
        [_parse_line(terms, line, currency, is_net=is_net) for line in lines],
        buyer=buyer,
        until_ms=until_ms,
        currency=currency,
        shipping_fee_minor=_parse_price(form.shipping, currency) if form.shipping else None,
        is_shipping_net=form.shipping_tax == "added" if form.shipping_tax else is_net,
        text=form.text,
        request_thread=request_thread,
        payment=_parse_payment(tx, context, form, buyer, currency) if states_payment else None,
        delivery_date=delivery_date,
        version=1 if replaces is None else replaces.version + 1,
    )
    if not delivery_date:
        _check_stock(tx, context, terms, offer, request_thread or b"")
    return offer


def _find_currency(terms: SellerTerms, lines: Sequence[OfferLineInput], default: str) -> str:
    """Return the currency of the products, or else the one that a price names."""
    for line in lines:
        if currency := (terms.get_listing(line.sku) or {}).get("currency"):
            return currency
    for line in lines:
        if _NUMBER_WITH_WORD.search(line.price):
            return parse_money(line.price, default)[1]
        if named := find_currencies(line.price):
            return default if default in named else named[0]
    if lines and not default:
        raise InvalidInputError("Enter an amount with its currency, such as 1200 EUR.")
    return default


def _parse_price(text: str, currency: str) -> int:
    if not _NUMBER_WITH_WORD.search(text):
        return parse_price_input(text, currency)
    price_minor, named = parse_money(text, currency)  # It also reads "9k EUR".
    if named != currency:
        raise InvalidInputError("An offer needs exactly one currency. Make a separate offer for each.")
    return price_minor


def _parse_line(terms: SellerTerms, line: OfferLineInput, currency: str, *, is_net: bool) -> OfferItem:
    listing = terms.get_listing(line.sku)
    tax_bp = parse_tax_rate_input(line.tax) if line.tax else None
    if listing is not None and tax_bp is not None:
        raise InvalidInputError("'{sku}' is taxed as in your catalog. Leave its tax rate empty.", sku=line.sku)
    offers.check_quantity(line.quantity)
    if line.price:
        price_minor = _parse_price(line.price, currency)
    elif listing is not None and "price_minor" in listing:
        price_minor = int(quotes.build_lines(line.sku, listing, line.quantity)[0]["unit_price_minor"])
    else:
        raise InvalidInputError("Line {number} has no catalog price. Enter a price.", number=line.number)
    sku = f"#{line.number}" if listing is None and line.title else line.sku
    tax_included = tax_bp is None and not is_net
    return OfferItem(sku, line.quantity, price_minor, line.title, tax_bp, tax_included, line.is_service, line.unit)


def parse_delivery_date(context: NodeContext, text: str) -> str:
    """Return an optional day as YYYY-MM-DD. Raises InvalidInputError if it has passed."""
    if not text:
        return ""
    day = parse_date(text, "delivery_date")
    if day < to_date(context.env.now_ms(), context.config.zone):
        raise InvalidInputError("{date} is in the past. Enter today or a later date.", date=text)
    return str(day)


def _check_stock(
    tx: Transaction, context: NodeContext, terms: SellerTerms, offer: SellerOffer, thread_id: bytes
) -> None:
    for sku, quantity in offer.items:
        available = reservations.get_available_quantity(tx, context, terms, sku, thread_id)
        if available is not None and available < quantity:
            raise InvalidInputError(
                "You have only {available} of {sku} in stock. Enter a delivery date to offer more.",
                available=available,
                sku=sku,
            )


def _parse_payment(
    tx: Transaction, context: NodeContext, form: OfferTermsInput, buyer: bytes, currency: str
) -> QuotedPayment | None:
    """Return an offer's payment terms, by default the seller's usual ones. None stands for the monthly statement."""
    name = form.payment
    days = form.payment_days
    if not is_guest_party(buyer) and is_central_billing_enabled(context.require_state().policy):
        if name or days:
            raise InvalidInputError("Members pay through the monthly statement. Leave the payment terms empty.")
        return None
    own = (
        methods.list_offer_methods(tx) if name or days else methods.load_payment_methods(tx) or methods.DEFAULT_METHODS
    )
    account = (
        None if is_guest_party(buyer) else get_accounts(tx).find_terms(context.member_id, get_party_member_id(buyer))
    )
    own = [method for method in own if method.kind != DOOR]  # An offer has shipping of its own.
    own = methods.filter_methods(own, currency, is_guest=is_guest_party(buyer), can_collect=True)
    own = sorted(methods.apply_trade_terms(own, account, currency), key=lambda method: method.kind == "pickup")
    quoted = [methods.build_confirmed_offer(tx, context, method) for method in own]
    delivery: QuotedShipping = {"name": "", "kind": "ship" if form.shipping else "pickup", "fee_minor": 0}
    quote: QuoteBody = {"payment_methods": quoted, "shipping_methods": [delivery]}
    choice = methods.choose_payment_method(quote, {"shipping_method": 0}, name or ("invoice" if days else ""))
    method = quoted[choice["payment_method"]]
    if days and (method["kind"] != "invoice" or not re.fullmatch("[0-9]{1,3}", days) or int(days) > 365):
        raise InvalidInputError("Enter 0 to 365 days to pay, and only for payment by invoice.")
    return {"name": method["name"], "kind": method["kind"], "due_days": int(days or method.get("due_days", 0))}


def suggest_fields(terms: SellerTerms, lines: Mapping[int, QuoteLine], destination: RequestBody) -> dict[str, str]:
    """Return a new form with catalog *lines* by row, and the fee of the cheapest shipping method that takes them."""
    home = terms.get_profile().get("country", "")
    fields = {"shipping_tax": "added" if has_net_prices(home) else "included"}
    currency = ""
    for row, line in lines.items():
        currency = (terms.get_listing(line["sku"]) or {})["currency"]
        fields |= _build_line_fields(terms, row, line, currency)
    rates = []
    for method in terms.list_shipping_methods():
        fee_minor = quotes.compute_shipping_fee(method, list(lines.values())) if lines else method.fee_minor
        is_served = not destination.get("country") or method.can_ship_to(
            0, destination["country"], home, destination.get("postcode")
        )
        if fee_minor is not None and is_served and currency in ("", method.currency):
            rates.append((fee_minor, method))
    if rates:
        fee_minor, method = min(rates, key=lambda rate: rate[0])
        fields["shipping"] = format_amount(fee_minor, method.currency)
        fields["shipping_tax"] = "included" if method.tax_included else "added"
    return fields


def build_fields(terms: SellerTerms, offer: SellerOffer, rows: Mapping[str, int]) -> dict[str, str]:
    """Return the form that revises an offer. *rows* gives the row of each SKU, from 0."""
    fee_minor = offer.shipping_fee_minor
    fields = {
        "currency": offer.currency,
        "shipping": "" if fee_minor is None else format_amount(fee_minor, offer.currency),
        "shipping_tax": "added" if offer.is_shipping_net else "included",
        "delivery_date": offer.delivery_date,
        "text": offer.text,
    }
    if offer.payment is not None:
        fields["payment"] = offer.payment["name"]
        if offer.payment["kind"] == "invoice":
            fields["payment_days"] = str(offer.payment["due_days"])
    for line in offer.lines:
        if line["sku"] in rows and not line.get("deposit"):
            fields |= _build_line_fields(terms, rows[line["sku"]], line, offer.currency)
    return fields


def _build_line_fields(terms: SellerTerms, row: int, line: QuoteLine, currency: str) -> dict[str, str]:
    cells = {
        "quantity": format_number_input(str(line["quantity"])),
        "price": format_amount(decode_decimal(line["unit_price_minor"]), currency),
    }
    if terms.get_listing(line["sku"]) is not None:
        cells |= {"item": line["sku"], "title": line["title"]}
    else:
        cells["item"] = line["title"]
        if "tax_bp" in line and not line.get("tax_included"):
            cells["tax"] = format_tax_rate(line["tax_bp"])
    return {f"lines.{row}.{name}": text for name, text in cells.items()}


def format_number_input(value: str | None) -> str:
    """Format a decimal for a form field. "1.125" gets a fourth decimal, so that it cannot be read as 1125."""
    return f"{value}0" if value and value[-4:-3] == "." else value or ""
