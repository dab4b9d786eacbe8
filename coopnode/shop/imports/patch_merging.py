"""Merge a listing patch with the product as it is. Only the node needs this, not the command that reads a file."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, date, datetime, time, tzinfo
from typing import cast

from coopnode.common.inputs import FOREVER_MS
from coopnode.common.schemas import Json
from coopnode.common.units import get_unit_symbol
from coopnode.node.catalog.unit_prices import get_quantity_step, is_weighed_out
from coopnode.node.inventory.price_schedules import (
    PRICE_DEFAULTS,
    PricePeriod,
    PriceSchedule,
    drop_ended,
    get_amount,
    get_basis,
    get_price,
    get_size,
    replace_price,
    select_price,
)
from coopnode.node.inventory.product_states import ProductState, Visibility
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.encoding import unpack
from coopnode.shop.imports.models import ALL_FIELDS, NOT_TAXABLE
from coopnode.shop.imports.patches import ListingPatch, PatchPrice
from coopnode.shop.imports.size_proposals import find_title_content


def apply_patch(
    key: bytes, current: ProductState | None, patch: ListingPatch, now_ms: int, get_zone: Callable[[], tzinfo | None]
) -> ProductState | None:
    """Return a product's state after a patch, or None if it does not exist and the patch cannot create it.

    *get_zone* returns the seller's time zone, or None for that of the machine.

    Raises:
        ProtocolError: The merged listing is invalid, for example too large.
    """
    if current is None:
        if not patch.has_title:
            return None
        if not patch.dated_prices:
            return ProductState(patch.fields)
        current = ProductState(patch.fields)
    elif patch.is_withdrawal:
        return ProductState(current.listing, current.periods, current.visibility or Visibility.WITHDRAWN)
    elif patch.fields == current.listing and not (patch.dated_prices or current.periods or current.visibility):
        return current
    regular = unpack(current.listing)
    fields = unpack(patch.fields)
    if patch.proposal and patch.proposal.kind == "content":
        fields |= _keep_content(regular, patch.proposal.fields)
    complete_fields = patch.complete_fields
    is_offered = patch.has_title and bool("price_minor" in fields or patch.dated_prices or complete_fields)
    periods = current.periods
    if periods and patch.dated_prices is None and "price_minor" in fields:
        applied = select_price(get_price(regular), periods, now_ms)
        if get_amount(fields) == get_amount(applied) != get_amount(regular):
            # The file repeats the running period's price, as our own export does. It is not the regular price.
            stated = get_price(_merge_fields(replace_price(regular, applied), fields, complete_fields))
            price, _ = PriceSchedule(get_price(regular), periods, applied, now_ms).reconcile(stated)
            fields = replace_price(fields, price)
        else:
            periods = tuple(period for period in periods if period.is_sale or not period.is_running(now_ms))
    listing = _merge_fields(regular, fields, complete_fields)
    if patch.dated_prices is not None:
        periods = drop_ended((_to_period(price, listing, get_zone) for price in patch.dated_prices), now_ms)
    elif periods and _is_repriced(regular, listing):
        periods = _keep_valid_periods(periods, regular, listing)
    is_back = is_offered and current.visibility is Visibility.WITHDRAWN
    return ProductState(
        current.listing if listing == regular else records.encode_record(LISTING, key, listing),
        periods,
        Visibility.ON_SALE if is_back else current.visibility,
    )


def _keep_content(current: Json, title_content: Json) -> Json:
    """Return a packaged product's size, which a row that counts pieces or bottles does not contradict.

    A size that agrees with the title follows it, or the unit price would be wrong. The import asks about that.
    """
    content: Json = {name: current[name] for name in ("unit", "pack_milli") if name in current}
    if content.get("pack_milli", 1_000) == 1_000 or not get_unit_symbol(content.get("unit", "")):
        return {}
    if get_quantity_step(cast(ListingDetails, current)) % 1:
        return {}
    return title_content if title_content and content == find_title_content(current["title"]) else content


def _keep_uploads(current: Json, fields: Json) -> Json:
    """Add a product's uploaded images to a complete listing that names none. Another system cannot know them."""
    if "images" in fields or "images" not in current:
        return fields
    count = len(current["images"])
    alts = current.get("image_alts", [])[:count]
    if "image_alts" in fields:
        alts = [*alts, *[""] * (count - len(alts)), *fields["image_alts"]]
    return fields | {"images": current["images"]} | ({"image_alts": alts} if alts else {})


def _merge_fields(current: Json, fields: Json, complete_fields: frozenset[str]) -> Json:
    if complete_fields == ALL_FIELDS and "title" in fields:
        return _keep_uploads(current, fields)
    listing = {name: value for name, value in current.items() if name not in complete_fields or name == "title"}
    if NOT_TAXABLE in complete_fields and current.get("tax_class") == NOT_TAXABLE:
        listing.pop("tax_class", None)
        listing.pop("tax_bp", None)
    # Some fields have no meaning without the one that they were stated with.
    if fields.get("currency", current.get("currency")) != current.get("currency", fields.get("currency")):
        listing.pop("price_tiers", None)
        listing.pop("deposit_minor", None)
    if "unit" in current and fields.get("unit", current["unit"]) != current["unit"]:
        listing.pop("pack_milli", None)
        if is_weighed_out(cast(ListingDetails, current)) and "pack_milli" in current:  # Its step was one gram.
            listing.pop("quantity_step", None)
    if "attributes" in listing and "attributes" in fields:
        fields = fields | {"attributes": listing["attributes"] | fields["attributes"]}
    listing |= fields
    if "price_tiers" not in fields and _is_repriced(current, listing) and get_basis(current) != get_basis(listing):
        listing.pop("price_tiers", None)  # a tier per 100 is not one per 1,000, and a net one is not gross
    if (
        "image_alts" in listing
        and "image_alts" not in fields
        and listing.get("image_urls") != current.get("image_urls")
    ):
        listing["image_alts"] = listing["image_alts"][: len(listing.get("images", ()))]
        if not listing["image_alts"]:
            del listing["image_alts"]
    if "price_minor" not in listing:
        listing.pop("currency", None)
        listing.pop("price_tiers", None)
    for name, default in PRICE_DEFAULTS.items():  # stating the default, or no longer stating it, is no change
        if listing.get(name, default) == current.get(name, default):
            listing.pop(name, None)
            listing |= {name: current[name]} if name in current else {}
    return listing


def _is_repriced(before: Json, after: Json) -> bool:
    """Return whether one price replaces another. If the amount stays, new terms only describe it more precisely."""
    return "price_minor" in before and "price_minor" in after and get_amount(before) != get_amount(after)


def _keep_valid_periods(periods: tuple[PricePeriod, ...], before: Json, after: Json) -> tuple[PricePeriod, ...]:
    """Return the dated prices that still mean the same under a new regular price."""
    if get_size(before) != get_size(after):
        return ()
    # A sale applies only while it is lower, so it must remain comparable.
    is_comparable = get_basis(before) == get_basis(after)
    return tuple(period for period in periods if is_comparable or not period.is_sale)


def _to_period(dated: PatchPrice, regular: Json, get_zone: Callable[[], tzinfo | None]) -> PricePeriod:
    price = {name: regular[name] for name in PRICE_DEFAULTS if name in regular} | dated.price
    price = {name: value for name, value in price.items() if value != PRICE_DEFAULTS.get(name)}
    from_ms = _to_ms(dated.valid_from, get_zone(), is_end=False) if dated.valid_from else 0
    until_ms = _to_ms(dated.valid_until, get_zone(), is_end=True) if dated.valid_until else FOREVER_MS
    return PricePeriod(price, from_ms, until_ms, dated.is_sale)


def _to_ms(bound: str, zone: tzinfo | None, *, is_end: bool) -> int:
    """Convert a date or a time to milliseconds since the epoch. An end date is included in the period."""
    moment = datetime.fromisoformat(bound)
    if not 1971 <= moment.year < date.max.year:  # placeholders for "always", such as 9999-12-31
        return 0 if moment.year < 1971 else FOREVER_MS
    if is_end and "T" not in bound:
        moment = datetime.combine(date.fromordinal(moment.toordinal() + 1), time())
    return int((moment if moment.tzinfo else moment.replace(tzinfo=zone)).astimezone(UTC).timestamp() * 1_000)
