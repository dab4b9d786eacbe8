"""schema.org JSON-LD for products and members."""

from __future__ import annotations

import json
from typing import Any

import pytest

from coopnode.node.server.api import json_ld

pytestmark = pytest.mark.quick


SITE = "https://shop.example"
STOCK_LEVEL = {
    "location": "",
    "quantity_milli": 2500,
    "quantity": "2.5",
    "available": True,
    "updated_at_ms": 1,
    "age_s": 1,
}


def listing_json(**fields: Any) -> Any:
    """Return a listing in the API's format."""
    price = {"minor": 1250, "currency": "EUR", "text": "12.50 EUR"}
    base = {"member": "ab" * 20, "member_name": "Anna", "sku": "H/1", "title": "Hammer", "price": price, "stock": []}
    return base | fields


def test_product_has_listing_details() -> None:
    item = listing_json(
        text="Steel",
        brand="Forge",
        category=["Tools", "Hammers"],
        gtin="4006381333931",
        weight_g=500,
        attributes={"color": "red"},
        image_urls=["javascript:alert(1)", "https://images.example/h.jpg"],
        tax_included=True,
        stock=[STOCK_LEVEL],
    )
    document = json_ld.build_product([item], SITE)
    assert (document["@type"], document["name"], document["description"], document["gtin"]) == (
        "Product",
        "Hammer",
        "Steel",
        "4006381333931",
    )
    assert document["category"] == "Tools > Hammers"
    assert document["image"] == ["https://images.example/h.jpg"]
    assert document["additionalProperty"] == [{"@type": "PropertyValue", "name": "color", "value": "red"}]
    offer = document["offers"]
    assert (offer["price"], offer["priceCurrency"], offer["availability"]) == (
        "12.50",
        "EUR",
        "https://schema.org/InStock",
    )
    assert offer["url"] == f"{SITE}/listing/{'ab' * 20}/H%2F1"
    assert offer["inventoryLevel"]["value"] == "2.5"
    assert offer["priceSpecification"]["valueAddedTaxIncluded"] is True


def test_missing_fields_are_omitted() -> None:
    document = json_ld.build_product([listing_json(price=None, sku="..")], SITE)
    assert set(document) == {"@context", "@type", "name", "sku", "offers"}
    assert set(document["offers"]) == {"@type", "url", "sku", "seller"}
    assert document["offers"]["url"].endswith("/?sku=..")


def test_multiple_sellers_give_a_price_range() -> None:
    expensive = {"minor": 100_000, "currency": "EUR", "text": "1000.00 EUR"}
    document = json_ld.build_product([listing_json(), listing_json(price=expensive), listing_json(price=None)], SITE)[
        "offers"
    ]
    assert (document["offerCount"], document["lowPrice"], document["highPrice"]) == (3, "12.50", "1000.00")
    yen = {"minor": 5, "currency": "JPY", "text": "5 JPY"}
    assert "lowPrice" not in json_ld.build_product([listing_json(), listing_json(price=yen)], SITE)["offers"]


def test_member_is_an_organization() -> None:
    profile = {"text": "Tools", "country": "DE", "url": "ftp://x", "place": {"lat_e7": 525_000_000, "lon_e7": -1}}
    document = json_ld.build_organization({"member": "ab" * 20, "name": "Anna", "profile": profile}, SITE, coop="North")
    assert (document["name"], document["memberOf"]["name"]) == ("Anna", "North")
    assert document["address"] == {"@type": "PostalAddress", "addressCountry": "DE"}
    assert document["location"]["geo"] == {
        "@type": "GeoCoordinates",
        "latitude": "52.5000000",
        "longitude": "-0.0000001",
    }
    assert "sameAs" not in document


def test_text_cannot_escape_the_script_element() -> None:
    text = "</script><script>alert('&amp;{}')\u2028"
    markup = str(json_ld.render_script_tag({"name": text}))
    assert markup.count("<") == 2
    inside = markup.removeprefix('<script type="application/ld+json">').removesuffix("</script>")
    assert json.loads(inside) == {"name": text}
