"""Convert line matches and trip plans to their API schemas."""

from __future__ import annotations

from coopnode.modules.shopping import labels, schemas
from coopnode.modules.shopping.filters import format_cart_offer
from coopnode.modules.shopping.match_models import LineMatch, MatchedProduct, SellerOffer
from coopnode.modules.shopping.models import get_line_key
from coopnode.modules.shopping.optimality import OptimalityReport
from coopnode.modules.shopping.trip_itinerary import ShoppingTrip, TripItem
from coopnode.node.catalog.listing_views import require_price
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.catalog.seller_share import share_first_page

MAX_OFFERS = 5
"""Per product. The product's own endpoint lists all offers."""


def serialize_line_match(match: LineMatch) -> schemas.ListLineSchema:
    """Serialize a shopping list line with its matching products."""
    return schemas.ListLineSchema(
        raw=match.line.raw,
        key=get_line_key(match.line),
        amount=labels.format_required_amount(match.required),
        found=bool(match.acceptable_products),
        choices=tuple(str(product.number) for product in match.choices),
        is_stale=match.is_stale,
        products=tuple(_serialize_product(product) for product in match.products),
        cart_item=format_cart_offer(match.proposed_product.best_offer) if match.proposed_product else "",
        is_doubtful=match.is_doubtful,
        alternatives=tuple(str(product.number) for product in match.alternatives),
        partner=_serialize_partner(match),
    )


def serialize_trip(trip: ShoppingTrip) -> schemas.TripPlanSchema:
    """Serialize a trip plan."""
    return schemas.TripPlanSchema(
        mode=trip.mode.value,
        subtotal=PriceSchema.from_minor(trip.goods_minor, trip.currency) if trip.currency else None,
        shipping=PriceSchema.from_minor(trip.delivery_minor, trip.currency) if trip.currency else None,
        added_tax=PriceSchema.from_minor(trip.added_tax_minor, trip.currency) if trip.currency else None,
        deposit=PriceSchema.from_minor(trip.deposit_minor, trip.currency) if trip.currency else None,
        total=PriceSchema.from_minor(trip.paid_minor, trip.currency) if trip.currency else None,
        distance_m=trip.distance_m,
        duration_s=trip.duration_s,
        departure=trip.departure.isoformat(timespec="minutes"),
        return_time=trip.return_time.isoformat(timespec="minutes"),
        stops=tuple(
            schemas.TripStopSchema(
                member=visit.seller.member,
                member_name=visit.seller.name,
                address=visit.seller.address,
                lat_e7=visit.seller.place.lat_e7,
                lon_e7=visit.seller.place.lon_e7,
                arrival=visit.arrival.isoformat(timespec="minutes"),
                departure=visit.departure.isoformat(timespec="minutes"),
                wait_s=visit.wait_s,
                distance_m=visit.distance_m,
                items=tuple(map(_serialize_item, visit.items)),
            )
            for visit in trip.visits
            if visit.seller.place is not None
        ),
        shipments=tuple(
            schemas.TripShipmentSchema(
                member=delivery.seller.member,
                member_name=delivery.seller.name,
                shipping_method=delivery.shipping_terms.name,
                fee=PriceSchema.from_minor(delivery.fee_minor, trip.currency),
                items=tuple(map(_serialize_item, delivery.items)),
            )
            for delivery in trip.deliveries
        ),
        missing=tuple(
            schemas.TripMissingItemSchema(
                line=item.match.line.raw,
                reason="needs_choice" if item.match.choices else item.reason.value,
                key=get_line_key(item.match.line),
                choices=tuple(_serialize_product(product) for product in item.match.choices),
                is_partial=item.is_partial,
                text=labels.describe_unfulfilled(item),
                partner=_serialize_partner(item.match),
            )
            for item in trip.unfulfilled
        ),
        optimality=None if trip.optimality is None else _serialize_optimality(trip.optimality, trip.currency),
    )


def _serialize_partner(match: LineMatch) -> schemas.PartnerListingSchema | None:
    if (result := match.partner_listing) is None:
        return None
    return schemas.PartnerListingSchema(coop_name=result.coop_name, title=result.listing["title"], path=result.path)


def _serialize_optimality(report: OptimalityReport, currency: str) -> schemas.OptimalityGapSchema:
    gap = PriceSchema.from_minor(report.gap_minor, currency) if report.gap_minor is not None and currency else None
    text = labels.describe_optimality(report, gap.text if gap else "")
    return schemas.OptimalityGapSchema(status=report.status.value, max_saving=gap, text=text)


def _serialize_product(product: MatchedProduct) -> schemas.ListCandidateSchema:
    return schemas.ListCandidateSchema(
        number=str(product.number),
        is_acceptable=product.is_acceptable,
        confidence=product.confidence,
        reasons=tuple(labels.describe_reasons(product)),
        missing_words=product.missing_words,
        seller_count=product.seller_count,
        offers=tuple(
            _serialize_offer(offer)
            for offer in share_first_page(product.offers, MAX_OFFERS, lambda offer: offer.listing["member"])[
                :MAX_OFFERS
            ]
        ),
    )


def _serialize_offer(offer: SellerOffer) -> schemas.ListOfferSchema:
    price = offer.listing["price"]
    cost_minor = offer.cost_minor
    return schemas.ListOfferSchema(
        member=offer.listing["member"],
        member_name=offer.listing["member_name"],
        sku=offer.listing["sku"],
        title=offer.listing["title"],
        quantity=offer.quantity,
        quantity_text=labels.format_offer_quantity(offer),
        cost=None if price is None or cost_minor is None else PriceSchema.from_minor(cost_minor, price["currency"]),
        deposit=PriceSchema.from_minor(offer.deposit_minor, price["currency"])
        if price and offer.deposit_minor
        else None,
        in_stock=offer.is_available,
        distance_m=offer.distance_m,
    )


def _serialize_item(item: TripItem) -> schemas.TripPurchaseSchema:
    return schemas.TripPurchaseSchema(
        line=item.match.line.raw,
        sku=item.offer.listing["sku"],
        title=item.offer.listing["title"],
        quantity=item.quantity,
        quantity_text=labels.format_item_quantity(item),
        cost=PriceSchema.from_minor(item.price_minor, require_price(item.offer.listing)["currency"]),
        is_doubtful=item.match.is_doubtful,
        replaces=None if item.replaced_product is None else item.replaced_product.best_offer.listing["title"],
    )
