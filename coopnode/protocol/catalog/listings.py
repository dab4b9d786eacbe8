"""The type of a listing record.

`records` validates it, and protocol/spec/core.md §8.1 and catalog.md define the fields.
"""

from __future__ import annotations

from typing import TypedDict


class ListingDetails(TypedDict, total=False):
    """The fields that a listing has in the same form as a record and on display. A valid listing has a title."""

    title: str
    allergen_traces: list[str]
    allergens: list[str]
    attributes: dict[str, str]
    base_quantity: int
    before_sale: list[list[int]]
    brand: str
    category: list[str]
    deposit_minor: int
    regular_price_minor: int
    exemption_reason: str
    fulfillment: str
    gtin: str
    image_alts: list[str]
    image_urls: list[str]
    ingredients: str
    language: str
    manufacturer: str
    min_quantity: int
    mpn: str
    pack_milli: int
    price_tiers: list[list[int]]
    quantity_step: int | str
    responsible_person: str
    safety_information: str
    tags: list[str]
    tax_bp: int | str
    tax_category: str
    tax_class: str
    tax_included: bool
    text: str
    unit: str
    url: str
    variant_of: str
    weight_g: int
    weight_tolerance_bp: int


class ListingRecord(ListingDetails, total=False):
    """A listing as its seller signs it. It may have further fields from a later version."""

    currency: str
    images: list[bytes]
    price_minor: int
