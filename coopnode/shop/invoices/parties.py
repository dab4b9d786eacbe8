"""Work out the seller, the buyer and the recipient of an order's documents from what this node knows now."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from msgspec.structs import asdict, replace

from coopnode.common.i18n import _
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.builder import DocumentParties
from coopnode.shop.invoices.models import DocumentParty
from coopnode.shop.orders import loading
from coopnode.shop.orders.schemas import PostalAddress


def parse_party(details: Mapping[str, Any], *, member: str = "") -> DocumentParty:
    """Build a party from a profile, invoice settings or a postal address."""
    field_names = ("postcode", "city", "country", "email", "phone", "vat_id", "tax_number", "registration", "peppol")
    lines = details.get("street", details.get("address", "")).splitlines()
    fields = {name: details.get(name, "").strip() for name in (*field_names, "region")}
    address = tuple(line.strip() for line in lines if line.strip())
    return DocumentParty(details.get("name", "").strip(), address, member=member, **fields)


def to_postal_address(party: DocumentParty) -> PostalAddress:
    """Return a party's name and address."""
    return PostalAddress(
        name=party.name,
        street="\n".join(party.address),
        postcode=party.postcode,
        city=party.city,
        country=party.country,
        region=party.region,
    )


def load_parties(tx: Transaction, context: NodeContext, order: OrderState) -> DocumentParties:
    """Return the parties according to the order's customer data and the members' profiles.

    Without a billing address, a member is billed at the address in their profile, and otherwise the customer is billed
    at the shipping address. The recipient of the goods never becomes the buyer.
    """
    customer = loading.load_customer_details(tx, order)
    is_guest = is_guest_party(order.buyer)
    default = DocumentParty(customer.name) if is_guest else _load_member(tx, context, order.buyer)
    shipping = None if customer.shipping_address is None else parse_party(asdict(customer.shipping_address))
    if customer.billing_address is not None:
        buyer = parse_party(asdict(customer.billing_address))
    else:
        buyer = default if default.address or shipping is None else replace(shipping, name=default.name)
    buyer = replace(
        buyer,
        name=buyer.name or default.name,
        email=customer.email,
        phone=customer.phone,
        vat_id=customer.vat_id,
        peppol=customer.peppol,
        member=default.member,
    )
    return DocumentParties(_load_member(tx, context, order.seller), buyer, shipping)


def name_anonymous_buyer(parties: DocumentParties) -> DocumentParties:
    """Call the buyer "Guest" if their name was never sent or has been erased. Not for invoices."""
    return parties._replace(buyer=replace(parties.buyer, name=parties.buyer.name or _("Guest")))


def _load_member(tx: Transaction, context: NodeContext, party_id: bytes) -> DocumentParty:
    member_id = get_party_member_id(party_id)
    name = CatalogReader(tx, context).get_member_name(member_id)
    profile = SellerTerms(tx, context, member_id).get_profile()
    return parse_party({"name": name} | profile, member=member_id.hex())
