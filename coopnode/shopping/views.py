"""JSON views of line matches and trip plans for the API."""

from __future__ import annotations

from collections.abc import Iterable

from coopnode.common.money import format_minor
from coopnode.common.schemas import Json
from coopnode.shopping import labels
from coopnode.shopping.match_models import LineMatch, MatchedProduct, SellerOffer
from coopnode.shopping.models import get_line_key
from coopnode.shopping.optimality import OptimalityReport
from coopnode.shopping.packs import RequiredAmount
from coopnode.shopping.trips import ShoppingTrip, TripItem

MAX_OFFERS = 5
"""Per product. The product's own endpoint lists all offers."""


def serialize_line_match(match: LineMatch) -> Json:
    """Serialize a line with its matching products."""
    return {
        "raw": match.line.raw,
        "key": get_line_key(match.line),
        "wanted": labels.format_required_amount(match.required),
        "found": bool(match.acceptable_products),
        "stale": match.is_stale,
        "things": [_serialize_product(product, match.required) for product in match.products],
    }


def serialize_trip(trip: ShoppingTrip) -> Json:
    """Serialize a trip plan."""
    return {
        "mode": trip.mode.value,
        "goods": _serialize_price(trip.goods_minor, trip.currency),
        "delivery": _serialize_price(trip.delivery_minor, trip.currency),
        "metres": trip.distance_m,
        "seconds": trip.duration_s,
        "leave": trip.departure.isoformat(timespec="minutes"),
        "home": trip.return_time.isoformat(timespec="minutes"),
        "stops": [
            {
                "member": visit.seller.member,
                "member_name": visit.seller.name,
                "lat_e7": visit.seller.place.lat_e7,
                "lon_e7": visit.seller.place.lon_e7,
                "arrive": visit.arrival.isoformat(timespec="minutes"),
                "leave": visit.departure.isoformat(timespec="minutes"),
                "metres": visit.distance_m,
                "things": _serialize_items(visit.items),
            }
            for visit in trip.visits
            if visit.seller.place is not None
        ],
        "parcels": [
            {
                "member": delivery.seller.member,
                "member_name": delivery.seller.name,
                "way": delivery.shipping_terms.name,
                "fee": _serialize_price(delivery.fee_minor, trip.currency),
                "things": _serialize_items(delivery.items),
            }
            for delivery in trip.deliveries
        ],
        "missing": [
            {
                "line": item.match.line.raw,
                "why": item.reason.value,
                "part": item.is_partial,
                "text": labels.describe_unfulfilled(item),
            }
            for item in trip.unfulfilled
        ],
        "assurance": None if trip.optimality is None else _serialize_optimality(trip.optimality, trip.currency),
    }


def _serialize_optimality(report: OptimalityReport, currency: str) -> Json:
    gap = None if report.gap_minor is None else _serialize_price(report.gap_minor, currency)
    return {
        "known": report.status.value,
        "saves": gap,
        "text": labels.describe_optimality(report, gap["text"] if gap else ""),
    }


def _serialize_product(product: MatchedProduct, required: RequiredAmount) -> Json:
    return {
        "number": str(product.number),
        "will_do": product.is_acceptable,
        "confidence": product.confidence,
        "why": labels.describe_reasons(product),
        "lacks": list(product.missing_words),
        "sellers": product.seller_count,
        "offers": [_serialize_offer(offer, required) for offer in product.offers[:MAX_OFFERS]],
    }


def _serialize_offer(offer: SellerOffer, required: RequiredAmount) -> Json:
    price = offer.listing["price"]
    return {
        "member": offer.listing["member"],
        "member_name": offer.listing["member_name"],
        "sku": offer.listing["sku"],
        "title": offer.listing["title"],
        "packs": offer.quantity,
        "buy": labels.format_offer_quantity(offer, required),
        "cost": None
        if price is None or offer.cost_minor is None
        else _serialize_price(offer.cost_minor, price["currency"]),
        "in_stock": offer.is_available,
        "distance_m": offer.distance_m,
    }


def _serialize_items(items: Iterable[TripItem]) -> list[Json]:
    return [
        {
            "line": item.match.line.raw,
            "sku": item.offer.listing["sku"],
            "title": item.offer.listing["title"],
            "packs": item.quantity,
            "buy": labels.format_item_quantity(item),
            "cost": _serialize_price(item.price_minor, item.offer.listing["price"]["currency"]),
        }
        for item in items
    ]


def _serialize_price(minor: int, currency: str) -> Json | None:
    return {"minor": minor, "currency": currency, "text": format_minor(minor, currency)} if currency else None
