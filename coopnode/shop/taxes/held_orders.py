"""An order whose tax cannot be decided waits for the seller, and is quoted again once they have added the rate."""

from __future__ import annotations

from collections.abc import Iterable

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import SERVICE
from coopnode.protocol.orders.bodies import QuoteLine
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.protocol.orders.totals import TaxCategory, get_tax_rate, is_deposit, is_tax_included
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders.quotes import is_physical
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from coopnode.shop.taxes.decision import follows_eu_rules

MAX_RESUMED_ORDERS = 500


def describe_missing_deposit_rate(terms: SellerTerms) -> Message:
    """Ask for the country's row. A state's row covers only that state's tax, and would leave a national one open."""
    return Message(
        "Are deposits taxed? Add the rate 0 of the class 'deposit' for the whole country under Taxes "
        "(`coopnode tax set {country} 0 --class deposit`), and the real rate for each place that taxes them.",
        country=terms.tax_origin.country,
    )


def lacks_tax(terms: SellerTerms, lines: Iterable[QuoteLine]) -> bool:
    """Return whether a line's tax is unknown, and cannot simply be stated on the invoice as part of its price."""
    return _needs_rate(terms, lines) and not terms.charges_no_tax


def expects_hold(terms: SellerTerms, lines: Iterable[QuoteLine]) -> bool:
    """Like `lacks_tax`, for any seller's part of a cart. Another member without rates may well be exempt."""
    return lacks_tax(terms, lines) and (terms.is_own or bool(terms.tax_table.places))


def _needs_rate(terms: SellerTerms, lines: Iterable[QuoteLine]) -> bool:
    untaxed = [line for line in lines if get_tax_rate(line).category is TaxCategory.UNKNOWN]
    if not untaxed:
        return False
    if follows_eu_rules(terms.tax_origin):
        # An invoice can find the VAT in a gross price, but cannot add it to a net one.
        has_net_goods = any(is_physical(line) and not is_tax_included(line) for line in untaxed)
        return has_net_goods and bool(terms.get_default_tax({}).get("tax_bp") or terms.tax_table.places)
    # An invoice can state a rate, but not whose tax it is.
    has_rates = any("tax_bp" in (terms.get_listing(line["sku"]) or {}) for line in untaxed)
    return has_rates or bool(terms.tax_table.places) or not all(map(is_tax_included, untaxed))


def explain_missing_tax(tx: Transaction, context: NodeContext, lines: Iterable[QuoteLine]) -> Message | None:
    """Tell the seller which rate goods lack, if any. That of a service can depend on more than a table can state."""
    terms = SellerTerms(tx, context, context.member_id)
    lines = list(lines)
    # A deposit has the SKU of its item, and is taxed like it.
    services = {line["sku"] for line in lines if line.get("fulfillment") == SERVICE}
    for line in lines:
        if line["sku"] not in services and lacks_tax(terms, [line]):
            if is_deposit(line):
                return describe_missing_deposit_rate(terms)
            return Message(
                "No tax rate fits '{title}' at this address. Add one under Taxes (`coopnode tax set`), even 0, and "
                "check the product's own rate and class.",
                title=line["title"],
            )
    return None


def require_tax(tx: Transaction, context: NodeContext, lines: Iterable[QuoteLine]) -> None:
    """Raise InvalidInputError if goods lack their tax."""
    if problem := explain_missing_tax(tx, context, lines):
        raise InvalidInputError(problem)


def resume_held_orders(tx: Transaction, context: NodeContext) -> None:
    """Look again at the sales that are not accepted yet. Call it after a change to the tax settings."""
    waiting = OrderFilter(OrderSide.SELLER, statuses=(OrderStatus.ORDERED,))
    for row in tx.table(OrderTable).search(waiting, MAX_RESUMED_ORDERS):
        MessageBox(tx, context).dispatch(ORDER_MESSAGE_KIND, row.thread_id)
