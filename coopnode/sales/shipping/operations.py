"""Operations on the member's shipping methods."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress

from msgspec import convert
from msgspec.structs import asdict

from coopnode.catalog import shipping_terms
from coopnode.catalog.publication_status import get_publication_status
from coopnode.catalog.rpc_schemas import PublishResult
from coopnode.catalog.shipping_terms import SHIPPING_KIND
from coopnode.common import regions
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.own_records import omit_empty
from coopnode.core.rpc import mutation, query
from coopnode.protocol.catalog.records import POLICY
from coopnode.sales.addresses import parse_postcode
from coopnode.sales.cart.pricing_inputs import SellerTerms
from coopnode.sales.shipping.rpc_schemas import (
    ListShippingMethods,
    RemoveShippingMethod,
    SetPickup,
    SetShippingMethod,
    ShippingMethodList,
    ShippingTermsView,
)
from coopnode.storage import Transaction


def set_shipping_method(tx: Transaction, context: NodeContext, request: SetShippingMethod) -> PublishResult:
    """Create or replace a shipping method."""
    name = " ".join(request.name.split())
    if not name:
        raise InvalidInputError("Enter a name for the shipping method, such as parcel or cargo bike.")
    countries = list(dict.fromkeys(map(regions.parse_country, request.countries)))
    record = omit_empty({**asdict(request), "kind": SHIPPING_KIND, "name": name, "countries": countries})
    if request.within_m and "place" not in SellerTerms(tx, context, context.member_id).get_profile():
        raise InvalidInputError(
            "A radius needs your shop's location. Enter its coordinates, or list postal codes instead."
        ).for_field("place")
    if request.postcodes:
        home = countries or [SellerTerms(tx, context, context.member_id).get_profile().get("country", "")]
        record["postcodes"] = list(dict.fromkeys(_parse_postcode(text, home) for text in request.postcodes))
    if request.weight_rates:
        record["weight_rates"] = sorted(map(list, request.weight_rates))
    record.pop("tax_included", None)  # a record states it only if it is false
    if not request.tax_included:
        record["tax_included"] = False
    own_records.publish_records(tx, context, [(POLICY, shipping_terms.derive_shipping_key(name), record)])
    return PublishResult(get_publication_status(tx, context))


def _parse_postcode(text: str, countries: Sequence[str]) -> str:
    """Return an entry of a delivery area. A range or several codes in one would silently match nothing."""
    if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9 -]{0,9}|[A-Za-z0-9]{1,9}\*", text := text.strip()):
        if text.endswith("*"):
            return shipping_terms.normalize_postcode(text) + "*"
        for country in countries:
            with suppress(InvalidInputError):
                return shipping_terms.normalize_postcode(parse_postcode(country, text))
    raise InvalidInputError(
        "'{text}' is not a postal code. Separate codes with commas.", text=truncate_input(text)
    ).for_field("postcodes")


def remove_shipping_method(tx: Transaction, context: NodeContext, request: RemoveShippingMethod) -> PublishResult:
    """Remove a shipping method."""
    key = shipping_terms.derive_shipping_key(request.name)
    if own_records.get_own_record(tx, context, POLICY, key) is None:
        raise NotFoundError("Shipping method '{name}' does not exist.", name=truncate_input(request.name))
    own_records.publish_records(tx, context, [(POLICY, key, None)])
    return _check_can_deliver(tx, context)


def set_pickup(tx: Transaction, context: NodeContext, request: SetPickup) -> PublishResult:
    """Turn pickup on or off."""
    key = shipping_terms.NO_PICKUP_KEY
    own_records.publish_records(tx, context, [(POLICY, key, {"kind": key.decode()} if request.is_off else None)])
    return _check_can_deliver(tx, context)


def _check_can_deliver(tx: Transaction, context: NodeContext) -> PublishResult:
    terms = SellerTerms(tx, context, context.member_id)
    if not terms.offers_pickup and not terms.list_shipping_methods():
        raise InvalidInputError("Buyers need pickup or at least one shipping method.")
    return PublishResult(get_publication_status(tx, context))


def list_shipping_methods(tx: Transaction, context: NodeContext, request: ListShippingMethods) -> ShippingMethodList:
    """Return this member's shipping methods, including unpublished ones."""
    terms = SellerTerms(tx, context, context.member_id)
    methods = convert(terms.list_shipping_methods(), list[ShippingTermsView], from_attributes=True)
    return ShippingMethodList(get_publication_status(tx, context), methods, terms.offers_pickup)


OPERATIONS = (
    mutation(SetShippingMethod, set_shipping_method),
    mutation(RemoveShippingMethod, remove_shipping_method),
    mutation(SetPickup, set_pickup),
    query(ListShippingMethods, list_shipping_methods),
)
