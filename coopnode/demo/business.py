"""Gives a demo shop its profile, logo, legal pages, and shipping and payment methods."""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.common.i18n import LANGUAGES
from coopnode.demo.images import store_illustration
from coopnode.demo.processes import DemoNode
from coopnode.demo.shops import POSTAL_AREAS
from coopnode.modules.places.rpc_schemas import ImportPlaces
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.protocol.catalog.legal_texts import LegalTextKind
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.legal.rpc_schemas import GetLegalTemplate, SetLegalText
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod


def set_up_business(node: DemoNode) -> None:
    """Set up everything but the products."""
    shop = node.shop
    node.execute(SetProfile(replace(shop.profile, logo=store_illustration(node, shop.logo).hex())))
    node.execute(ImportPlaces(POSTAL_AREAS))
    for request in (*shop.shipping, *map(AddPaymentMethod, shop.payment_methods)):
        node.execute(request)
    street, _, city = shop.address.partition(", ")
    node.execute(
        SetInvoiceSettings(
            name=shop.name,
            address=street,
            postcode="6003",
            city=city,
            country="CH",
            email=shop.email,
            phone="+41 41 000 00 00",
            tax_number="000.000.000",
        )
    )
    for kind in LegalTextKind:
        for language in LANGUAGES:
            node.execute(SetLegalText(kind, language, node.execute(GetLegalTemplate(kind, language)).text))
