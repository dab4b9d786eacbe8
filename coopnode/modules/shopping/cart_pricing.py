"""The carts for a proposal and for a trip. The cart's own code prices them, so their totals are the cart's."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from msgspec import structs

from coopnode.modules.shopping.match_models import LineMatch, SellerOffer
from coopnode.modules.shopping.trip_itinerary import ShoppingTrip, TripDelivery
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity
from coopnode.shop.cart.checkout_service import build_destination
from coopnode.shop.cart.estimate import build_seller_cart, estimate_cart, find_campaign_keys, sum_by_currency
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.cart.schemas import CartEstimateResponse, SellerCartSchema
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME


def build_cart_item(offer: SellerOffer) -> CartItem:
    """Return the quantity of an offer that covers its line."""
    return CartItem(bytes.fromhex(offer.listing["member"]), offer.listing["sku"], offer.cart_quantity)


def build_trip_cart(trip: ShoppingTrip) -> ShoppingCart:
    """Return a plan's items and shipping methods. A cart has one method per seller, so a delivery takes everything."""
    methods = {bytes.fromhex(visit.seller.member): PICKUP_METHOD_NAME for visit in trip.visits}
    methods |= {bytes.fromhex(delivery.seller.member): delivery.shipping_terms.name for delivery in trip.deliveries}
    items = [item for visit in trip.visits for item in visit.items]
    items += [item for delivery in trip.deliveries for item in delivery.items]
    return ShoppingCart(_merge_offers(replace(item.offer, quantity=item.quantity) for item in items), methods)


@dataclass(frozen=True, slots=True)
class ListPricer:
    """Prices carts for the customer of *catalog*."""

    tx: Transaction
    context: NodeContext
    catalog: CatalogReader
    location: SearchLocation | None = None
    postcode: str = ""
    campaign_id: str = ""
    """The campaign that the buyer has followed, whose code their cart will get."""

    def price_proposal(self, matches: Sequence[LineMatch]) -> CartEstimateResponse:
        """Return the cost of the proposed products, with the shipping methods of a new cart."""
        offers = (match.proposed_product.best_offer for match in matches if match.proposed_product)
        return self._estimate(ShoppingCart(_merge_offers(offers)))

    def price_trip(self, trip: ShoppingTrip) -> ShoppingTrip:
        """Return a plan with what the planner leaves out: tax on net prices, deposits, codes and fees by weight."""
        estimate = self._estimate(build_trip_cart(trip))
        orders = {order.member: order for order in estimate.seller_carts}
        if any(order.total is None for order in orders.values()):
            return trip  # Only the seller's quote can tell.
        lines = [line for order in orders.values() for line in order.lines]
        deliveries = tuple(_price_delivery(delivery, orders[delivery.seller.member]) for delivery in trip.deliveries)
        before_tax = structs.replace(
            trip,
            deliveries=deliveries,
            goods_minor=sum(line.amount.minor for line in lines if line.amount),
            deposit_minor=sum(line.deposit.minor for line in lines if line.deposit),
            discount_minor=-sum(order.discount.minor for order in orders.values() if order.discount),
            delivery_minor=sum(order.shipping_methods[order.selected_method].fee.minor for order in orders.values()),
        )
        total_minor = sum(total.minor for total in estimate.totals)
        return structs.replace(before_tax, added_tax_minor=total_minor - before_tax.paid_minor)

    def _estimate(self, cart: ShoppingCart) -> CartEstimateResponse:
        if self.campaign_id:
            keys = find_campaign_keys.run_until_result(self.tx, self.context, self.campaign_id, cart)
            cart = replace(cart, discount_keys=keys or {})
        destination = build_destination("", self.location) | {"postcode": self.postcode}
        parts = estimate_cart(self.tx, self.context, cart, destination, customer_id=self.catalog.customer_id)
        return CartEstimateResponse(
            seller_carts=tuple(build_seller_cart(part, self.catalog) for part in parts),
            consolidated_delivery=None,
            totals=tuple(PriceSchema.from_minor(minor, currency) for currency, minor in sum_by_currency(parts).items()),
        )


def _merge_offers(offers: Iterable[SellerOffer]) -> tuple[CartItem, ...]:
    """Return one item per listing. Unlike `ShoppingCart.add_items`, one absurd line does not fail the list."""
    quantities: dict[tuple[bytes, str], Quantity] = {}
    for item in (build_cart_item(offer) for offer in offers if offer.cost_minor is not None):
        quantities[item.key] = quantities.get(item.key, 0) + item.quantity
    return tuple(CartItem(*key, quantity) for key, quantity in quantities.items())


def _price_delivery(delivery: TripDelivery, order: SellerCartSchema) -> TripDelivery:
    method = order.shipping_methods[order.selected_method]  # not the planned one if the goods are too heavy for that
    return structs.replace(
        delivery, shipping_terms=replace(delivery.shipping_terms, name=method.name), fee_minor=method.fee.minor
    )
