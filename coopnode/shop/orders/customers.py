"""Complete and check a buyer's contact details, billing address and shipping address.

The buyer's node checks them before it requests a quote. The seller's node checks them again before it accepts an order,
because it cannot rely on the buyer's node.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

import msgspec
from msgspec.structs import replace

from coopnode.common.email_addresses import parse_email
from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import join_messages
from coopnode.node.catalog import geocoding
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.search.seller_ranking_factors import compute_distance_m
from coopnode.node.catalog.shipping_terms import normalize_postcode
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import is_guest_party
from coopnode.protocol.orders.events import KINDS_WITHOUT_ADDRESS
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices import settings as invoice_settings
from coopnode.shop.invoices import tax_ids
from coopnode.shop.orders import addresses, loading
from coopnode.shop.orders.quotes import NO_SHIPPING_METHOD_NAME, PICKUP_METHOD_NAME, is_pickup_name
from coopnode.shop.orders.rpc_schemas import CustomerDetails
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.payments.status import is_entered_by_seller, is_through_other_site
from coopnode.shop.taxes.decision import get_vat_territory, is_outside_vat_area
from coopnode.shop.taxes.models import REGIONAL_TAX_COUNTRIES

MIN_PHONE_DIGITS = 5


RADIUS_TOLERANCE_M = 2_000
"""Two sites can place the same postal code differently."""


def prepare_customer(mailbox: MessageBox, fields: Mapping[str, Any], *, is_guest: bool) -> CustomerDetails:
    """Return the customer data to send with an order: checked, normalized and completed.

    A guest is billed at their shipping address unless they give another. A member is billed under the legal name and
    address in their invoice settings, wherever the goods go. Raises InvalidInputError.
    """
    try:
        customer = msgspec.convert(fields, CustomerDetails)
    except msgspec.ValidationError as error:
        raise InvalidInputError("Invalid input: {detail}.", detail=str(error)) from error
    customer.email = parse_email(customer.email)
    customer.shipping_address = _complete_address(customer.shipping_address, customer.name)
    customer.billing_address = _complete_address(customer.billing_address, customer.name)
    if customer.shipping_address is not None:
        _check_deliverable(customer, customer.shipping_address, is_guest=is_guest)
    if not is_guest:
        _add_member_details(mailbox.tx, mailbox.context, customer)
    elif customer.billing_address is None and customer.shipping_address is not None and customer.vat_id:
        # A business needs its address on the invoice even if it ends up choosing pickup.
        customer.billing_address = replace(customer.shipping_address, name=customer.name)
    customer.vat_id = customer.vat_id and tax_ids.parse_vat_id(customer.vat_id)
    customer.peppol = customer.peppol and tax_ids.parse_peppol_id(customer.peppol)
    return customer


def default_to_own_country(tx: Transaction, context: NodeContext, customer: CustomerDetails) -> dict[str, Any]:
    """Return the fields that staff have entered, with this shop's country in any address that has none."""
    fields: dict[str, Any] = msgspec.to_builtins(customer)
    for name in fields.keys() & {"shipping_address", "billing_address"}:
        fields[name].setdefault("country", SellerTerms(tx, context, context.member_id).get_profile().get("country", ""))
    return fields


def correct_details(customer: CustomerDetails, changes: CustomerDetails) -> CustomerDetails:
    """Return the details with each field, or part of an address, that *changes* fills in. Raises InvalidInputError."""
    old_name = customer.name
    customer = replace(
        customer,
        name=changes.name or customer.name,
        email=parse_email(changes.email) or customer.email,
        phone=changes.phone or customer.phone,
    )
    for name in ("shipping_address", "billing_address"):
        old = getattr(customer, name) or PostalAddress()
        renamed = replace(old, name=customer.name) if old.street and old.name == old_name else old
        new = replace(renamed, **(msgspec.to_builtins(getattr(changes, name)) or {}))
        if new != old and (address := _complete_address(new, customer.name)):
            _check_deliverable(customer, address, is_guest=False)
            setattr(customer, name, address)
    return customer


def check_destination(seller: SellerTerms, address: PostalAddress | None, method_name: str) -> None:
    """Raise InvalidInputError if the seller's published terms rule out shipping to *address* by the named method.

    An empty *method_name* stands for any method.
    """
    if method_name == NO_SHIPPING_METHOD_NAME or is_pickup_name(seller, method_name):
        return
    if address is None:
        if method_name:
            raise InvalidInputError(
                "Shipping by '{name}' needs a shipping address. Enter one, or choose the method '{pickup}'.",
                name=truncate_input(method_name),
                pickup=PICKUP_METHOD_NAME,
            )
        return
    profile = seller.get_profile()
    methods = [method for method in seller.list_shipping_methods() if method_name in ("", method.name)]
    for postcode, place in (
        ("", address.country),
        (address.postcode or None, " ".join(addresses.format_locality(address))),
    ):
        if methods and not any(
            method.can_ship_to(0, address.country, profile.get("country", ""), postcode) for method in methods
        ):
            raise InvalidInputError(
                "The selected delivery method is not available for {country}. Choose another address or method, or "
                "pickup.",
                country=place,
            )


def build_tax_destination(seller: SellerTerms, address: PostalAddress, *, is_pickup: bool) -> dict[str, str]:
    """Return the fields of a quote request that the seller needs to tax and ship goods to *address*.

    They cannot be erased later, so they are no more precise than the seller's terms require. Raises
    InvalidInputError if the address lacks one.
    """
    names = [] if is_pickup else seller.tax_table.list_required_fields(address.country)
    if not is_pickup and any(method.postcodes for method in seller.list_shipping_methods()):
        names.append("postcode")
    is_special = get_vat_territory(address.country, address.postcode) != get_vat_territory(address.country, "")
    if is_special or is_outside_vat_area(address.country, address.postcode):
        names.append("postcode")
    if "region" in names and not re.fullmatch("[A-Za-z0-9]{1,3}", address.region):
        raise InvalidInputError("Enter the code of your state or province, such as NY. The tax depends on it.")
    return {name: value.upper() for name in ("country", *names) if (value := getattr(address, name))}


def is_deliverable(tx: Transaction, order: OrderState) -> bool:
    """Return whether a placed order needs no address, or has a usable address in the country that it was quoted for."""
    if order.shipping_method is None or order.shipping_method["kind"] in KINDS_WITHOUT_ADDRESS:
        return True
    customer = loading.load_customer_details(tx, order, is_corrected=False)
    address = customer.shipping_address
    if address is None or address.country not in ("", (order.request or {}).get("country")):
        return False
    taxed_for = {name: str(value) for name, value in (order.request or {}).items() if name in ("postcode", "region")}
    if any(
        normalize_postcode(getattr(address, name)) != normalize_postcode(value) for name, value in taxed_for.items()
    ):
        return False
    if get_vat_territory(address.country, address.postcode) != get_vat_territory(
        address.country, taxed_for.get("postcode", "")
    ):
        return False
    if (order.quote or {}).get("export") and not address.country:
        return False
    try:
        if "region" in taxed_for:
            addresses.check_region(address)
        if not is_guest_party(order.buyer):  # a member's address may be the free text of their profile
            return bool(address.street)
        _check_deliverable(customer, address, is_guest=True)
    except InvalidInputError:
        return False
    return True


def is_within_radius(
    tx: Transaction, context: NodeContext, order: OrderState, address: PostalAddress | None = None
) -> bool | None:
    """Return whether an address, by default the order's, is within its shipping method's radius, if that has one.

    The buyer's site may have had only the coordinates that the buyer typed. Returns None if this node cannot tell.
    """
    if not ("place" in (order.request or {}) or is_entered_by_seller(order)):
        return True
    terms = SellerTerms(tx, context, context.member_id)
    name = (order.shipping_method or {}).get("name")
    method = next((method for method in terms.list_shipping_methods() if method.name == name), None)
    address = address or loading.load_customer_details(tx, order).shipping_address
    profile = terms.get_profile()
    if method is None or not method.within_m or address is None or "place" not in profile:
        return True
    home = profile["place"]["lat_e7"], profile["place"]["lon_e7"]
    if place := geocoding.find_imported_place(tx, f"{address.postcode} {address.city}", home):
        return (
            compute_distance_m(SearchLocation(place.lat_e7, place.lon_e7), home) or 0
        ) <= method.within_m + RADIUS_TOLERANCE_M
    was_located = context.config.geocoder_url and not is_through_other_site(order)
    return True if was_located or method.postcodes or address.postcode in profile.get("address", "").split() else None


def _complete_address(address: PostalAddress | None, default_name: str) -> PostalAddress | None:
    """Return the address with a name, or None if it is empty. Raises InvalidInputError."""
    if address is None or address == PostalAddress():
        return None
    address = replace(address, postcode=addresses.parse_postcode(address.country, address.postcode))
    if address.region:
        addresses.check_region(address)
    elif address.country in REGIONAL_TAX_COUNTRIES:
        address = replace(address, region=addresses.find_region(address.country, address.postcode))
    return replace(address, name=address.name or default_name)


def _check_deliverable(customer: CustomerDetails, address: PostalAddress, *, is_guest: bool) -> None:
    """Raise InvalidInputError unless a carrier can find the address and the seller can reach the buyer."""
    # A member is known by name, and can be reached through the order.
    missing = [name for name in addresses.list_missing_fields(address) if is_guest or name != "name"]
    if missing:
        raise InvalidInputError(
            "The shipping address is incomplete. Enter: {fields}.",
            fields=join_messages(addresses.FIELD_LABELS[name] for name in missing),
        )
    addresses.parse_postcode(address.country, address.postcode)
    if not is_guest or sum(map(str.isdigit, customer.phone)) >= MIN_PHONE_DIGITS:
        return
    if customer.phone and not customer.email:
        raise InvalidInputError("'{text}' is too short for a phone number.", text=truncate_input(customer.phone))
    if not customer.email:
        raise InvalidInputError("Enter an email address or a phone number, so that the shop can reach you.")


def _add_member_details(tx: Transaction, context: NodeContext, customer: CustomerDetails) -> None:
    """Fill in what a member did not enter from their invoice settings, or else from their profile."""
    settings = invoice_settings.load_invoice_settings(tx)
    business = invoice_settings.get_issuer(tx, context, settings)
    profile = SellerTerms(tx, context, context.member_id).get_profile()
    name = business.name or profile.get("name", context.config.name)
    own_address = PostalAddress(
        name=name,
        street=business.address,
        postcode=business.postcode,
        city=business.city,
        region=business.region,
        country=business.country,
    )
    if business.country in REGIONAL_TAX_COUNTRIES and not business.postcode:  # sellers need the state for their tax
        own_address = replace(addresses.parse_address_text(business.address, business.country), name=name)
    if own_address.street:
        customer.shipping_address = customer.shipping_address or own_address
    if settings.name or settings.address:  # the seller already has the profile
        customer.billing_address = customer.billing_address or own_address
    customer.billing_address = customer.billing_address and replace(
        customer.billing_address, name=customer.billing_address.name or name
    )
    customer.email = customer.email or business.email
    customer.vat_id = customer.vat_id or business.vat_id
    customer.peppol = customer.peppol or business.peppol
