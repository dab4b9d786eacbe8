"""schema.org JSON-LD for products, offers and sellers.

The functions take the same payloads that the API returns, so pages, API and structured data always agree and expose
nothing extra.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec
from markupsafe import Markup

from coopnode.common.money import format_amount
from coopnode.common.schemas import Json
from coopnode.node.catalog.listing_links import get_listing_path
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.unit_prices import to_piece_price

SCHEMA_ORG_CONTEXT = "https://schema.org"
_SCRIPT_ESCAPES = {"<": "\\u003c", ">": "\\u003e", "&": "\\u0026", "\u2028": "\\u2028", "\u2029": "\\u2029"}
"""JSON escapes for characters that could terminate the script element."""


def build_product(listings: Sequence[ListingView], site_url: str) -> Json:
    """Describe listings as a schema.org Product with one offer each. `site_url` has no trailing slash.

    A Product's properties apply to all of its offers, so it gets only those on which all listings agree. If they
    differ, each offer has its seller's own description in `itemOffered`.
    """
    first, *others = descriptions = list(map(_describe_listing, listings))
    shared = {name: value for name, value in first.items() if all(other.get(name) == value for other in others)}
    offers = [
        build_offer(listing, site_url) | ({} if description == shared else {"itemOffered": description})
        for listing, description in zip(listings, descriptions, strict=True)
    ]
    data: Json = {
        "@context": SCHEMA_ORG_CONTEXT,
        "name": shared.get("gtin") or shared.get("mpn"),
        **shared,
        "sku": listings[0]["sku"] if len(listings) == 1 else None,
        "offers": _aggregate_offers(listings, offers),
    }
    return _drop_empty(data)


def _describe_listing(listing: ListingView) -> Json:
    data: Json = {
        "@type": "Product",
        "name": listing["title"],
        "description": listing.get("text"),
        "gtin": listing.get("gtin"),
        "mpn": listing.get("mpn"),
        "brand": {"@type": "Brand", "name": listing["brand"]} if "brand" in listing else None,
        "category": " > ".join(listing.get("category", ())),
        "keywords": ", ".join(listing.get("tags", ())),
        "image": [url for url in listing.get("image_urls", ()) if _is_http_url(url)],
        "weight": _quantitative_value(str(listing["weight_g"]), "GRM") if "weight_g" in listing else None,
        "additionalProperty": [
            {"@type": "PropertyValue", "name": name, "value": value}
            for name, value in listing.get("attributes", {}).items()
        ],
    }
    return _drop_empty(data)


def build_offer(listing: ListingView, site_url: str) -> Json:
    """Describe a listing as a schema.org Offer with price, availability and seller."""
    price = listing["price"]
    stock = listing["stock"]
    availability = quantity = None
    if stock:
        availability = f"{SCHEMA_ORG_CONTEXT}/{'InStock' if stock[0]['available'] else 'OutOfStock'}"
        quantity = stock[0]["quantity"]
    data: Json = {
        "@type": "Offer",
        "url": site_url + get_listing_path(listing),
        "sku": listing["sku"],
        "price": None if price is None else format_amount(to_piece_price(price["minor"], listing), price["currency"]),
        "priceCurrency": None if price is None else price["currency"],
        "availability": availability,
        "inventoryLevel": None if quantity is None else _quantitative_value(quantity, "C62"),
        "seller": {
            "@type": "Organization",
            "name": listing["member_name"],
            "url": f"{site_url}/members/{listing['member']}",
        },
    }
    if price is not None and "tax_included" in listing:
        data["priceSpecification"] = {
            "@type": "UnitPriceSpecification",
            "price": data["price"],
            "priceCurrency": data["priceCurrency"],
            "valueAddedTaxIncluded": listing["tax_included"],
        }
    return _drop_empty(data)


def build_organization(member: Json, site_url: str, *, coop: str = "") -> Json:
    """Describe a member as a schema.org Organization. `coop` is the name of the member's co-op."""
    profile = member["profile"]
    place = profile.get("place")
    website = profile.get("url", "")
    address = {
        "@type": "PostalAddress",
        "streetAddress": profile.get("address"),
        "addressCountry": profile.get("country"),
    }
    data: Json = {
        "@context": SCHEMA_ORG_CONTEXT,
        "@type": "Organization",
        "name": profile.get("name", member["name"]),
        "url": f"{site_url}/members/{member['member']}",
        "identifier": member["member"],
        "description": profile.get("text"),
        "sameAs": website if _is_http_url(website) else None,
        "telephone": profile.get("phone"),
        "email": profile.get("email"),
        "address": _drop_empty(address) if "address" in profile or "country" in profile else None,
        "location": None if place is None else _build_place(place),
        "memberOf": {"@type": "Organization", "name": coop} if coop else None,
    }
    return _drop_empty(data)


def render_script_tag(value: Json) -> Markup:
    """Return the JSON-LD script element. It is a data block, so a CSP that forbids scripts allows it."""
    text = msgspec.json.encode(value).decode()
    for char, escaped in _SCRIPT_ESCAPES.items():
        text = text.replace(char, escaped)
    html = f'<script type="application/ld+json">{text}</script>'
    return Markup(html)  # noqa: S704 - characters that could close the element are escaped above


def _aggregate_offers(listings: Sequence[ListingView], offers: list[Json]) -> Json:
    """Return a single Offer, or an AggregateOffer with a price range if the currencies match."""
    if len(offers) == 1:
        return offers[0]
    data: Json = {"@type": "AggregateOffer", "offerCount": len(offers), "offers": offers}
    priced = [(listing, price) for listing in listings if (price := listing["price"]) is not None]
    currencies = {price["currency"] for _, price in priced}
    if len(currencies) == 1:
        currency = currencies.pop()
        amounts_minor = [to_piece_price(price["minor"], listing) for listing, price in priced]
        data["lowPrice"] = format_amount(min(amounts_minor), currency)
        data["highPrice"] = format_amount(max(amounts_minor), currency)
        data["priceCurrency"] = currency
    return data


def _quantitative_value(value: str, unit: str) -> Json:
    return {"@type": "QuantitativeValue", "value": value, "unitCode": unit}


def _build_place(place: Json) -> Json:
    latitude, longitude = (f"{place[name] / 10**7:.7f}" for name in ("lat_e7", "lon_e7"))
    return {"@type": "Place", "geo": {"@type": "GeoCoordinates", "latitude": latitude, "longitude": longitude}}


def _is_http_url(url: str) -> bool:
    return url.startswith(("https://", "http://"))


def _drop_empty(data: Json) -> Json:
    """Return the dict without its empty values."""
    return {name: value for name, value in data.items() if value not in (None, "", [])}
