"""A member's invoice settings: business details, tax options and numbering."""

from __future__ import annotations

import re

import msgspec
from msgspec.structs import asdict, replace

from coopnode.common import regions
from coopnode.common.email_addresses import normalize_email, parse_email
from coopnode.common.errors import InvalidInputError, parsing_input
from coopnode.common.money import format_tax_rate, parse_tax_rate
from coopnode.node.state import destinations, own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import INVOICE_SETTINGS_KEY, get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import POLICY
from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.orders import events
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices import bank_details, tax_ids
from coopnode.shop.invoices.bank_accounts import ACCOUNT_FIELDS, AccountNumbers, identify_account
from coopnode.shop.invoices.rpc_schemas import InvoiceIssuer, InvoiceSettings, SetInvoiceSettings
from coopnode.shop.orders import addresses
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.taxes.decision import VAT_POLICY_KIND, VatOptions
from coopnode.shop.taxes.publishing import publish_origin
from coopnode.shop.taxes.table import DEFAULT_TAX_KIND, EXEMPT_KIND

MAX_PAYMENT_DAYS = 365
MAX_RETENTION_YEARS = 30
SETTINGS_KEY = INVOICE_SETTINGS_KEY
ACCOUNT_DETAIL = "iban"
"""The field under which the identifier of a bank account of any scheme is paused."""
_ISSUER_FIELDS = InvoiceIssuer.__struct_fields__
_PREFIX_PATTERN = re.compile(r"([A-Za-z][A-Za-z0-9-]{0,11})?")


def load_invoice_settings(tx: Transaction) -> InvoiceSettings:
    """Return the stored settings, or the defaults."""
    return msgspec.json.decode(tx.meta.get(SETTINGS_KEY) or b"{}", type=InvoiceSettings)


def load_confirmed_settings(tx: Transaction) -> InvoiceSettings:
    """Return the settings for what leaves this node: without those that are paused since a recovery."""
    settings = load_invoice_settings(tx)
    paused = [field for field in ("note", "email") if is_detail_paused(tx, field, getattr(settings, field))]
    if is_detail_paused(tx, ACCOUNT_DETAIL, identify_account(settings)):
        paused += ACCOUNT_FIELDS
    return replace(settings, **dict.fromkeys(paused, ""))


def get_detail_key(field: str, value: str) -> destinations.DestinationKey:
    """Return the key of a field's value in the invoice settings or a payment method, such as a "url"."""
    return destinations.DestinationKey(f"payment {field}", value)


def is_detail_paused(tx: Transaction, field: str, value: str) -> bool:
    """Return whether such a value awaits the owner's confirmation; see `shop.payments.destinations`."""
    return destinations.is_paused(tx, get_detail_key(field, value))


def save_invoice_settings(tx: Transaction, request: SetInvoiceSettings, default_country: str = "") -> None:
    """Update the settings that are not None. Raises InvalidInputError."""
    updates = {
        name: value.strip() if isinstance(value, str) else value
        for name, value in asdict(request).items()
        if value is not None and name in InvoiceSettings.__struct_fields__
    }
    saved = load_invoice_settings(tx)
    settings = replace(saved, **updates)
    # An earlier version may have accepted what is now refused, which must not block other changes.
    is_same_country = (settings.country.upper() or default_country) == (saved.country or default_country)
    unchecked = ["tax_number"] if settings.region else ["tax_number", "postcode"]
    kept = {
        name: getattr(saved, name)
        for name in unchecked
        if is_same_country and getattr(saved, name) == getattr(settings, name)
    }
    settings = replace(validate_settings(replace(settings, **dict.fromkeys(kept, "")), default_country), **kept)
    tx.meta.set(SETTINGS_KEY, msgspec.json.encode(settings))


def publish_tax_policies(tx: Transaction, context: NodeContext) -> None:
    """Publish the default rate and the tax options, so that a cart on any site shows the tax that will be quoted."""
    settings = load_invoice_settings(tx)
    choices = settings.tax_free_eu_sales, settings.tax_free_exports, settings.reverse_charge_tag
    rate = settings.default_tax_rate
    options = VatOptions(tax_ids.get_vat_country(settings.vat_id), *choices)
    policies = {
        DEFAULT_TAX_KIND: {"tax_bp": encode_decimal(parse_tax_rate(rate))} if rate else {},
        VAT_POLICY_KIND: msgspec.to_builtins(options) if any(choices) else {},
    }
    for kind, fields in policies.items():
        if fields or own_records.get_own_record(tx, context, POLICY, kind.encode()):
            own_records.publish_records(
                tx, context, [(POLICY, kind.encode(), {"kind": kind, **fields} if fields else None)]
            )


def load_taxing_terms(tx: Transaction, context: NodeContext) -> SellerTerms:
    """Return this member's terms, after publishing their place of business and exemption if those are outdated."""
    terms = SellerTerms(tx, context, context.member_id)
    if terms.charges_no_tax != terms.has_published_exemption:
        policy = {"kind": EXEMPT_KIND} if terms.charges_no_tax else None
        own_records.publish_records(tx, context, [(POLICY, EXEMPT_KIND.encode(), policy)])
        terms = SellerTerms(tx, context, context.member_id)
    if publish_origin(tx, context, terms, asdict(load_invoice_settings(tx))):
        return SellerTerms(tx, context, context.member_id)
    return terms


def get_issuer(tx: Transaction, context: NodeContext, settings: InvoiceSettings) -> InvoiceIssuer:
    """Return this member's business details: the settings, with the profile's contact details where they have none.

    The profile's address is used only if the settings have no part of one, so that two addresses are never mixed. Its
    name is never used, since a shop's name need not be its legal name.
    """
    profile = SellerTerms(tx, context, context.member_id).get_profile()
    defaults = {"country": profile.get("country", context.config.country), "phone": profile.get("phone", "")}
    if email := normalize_email(profile.get("email", "")):  # a profile may hold "-" or several addresses
        defaults["email"] = email
    if not (settings.address or settings.city):
        defaults["address"] = profile.get("address", "")
    defaults["region"] = addresses.suggest_region(settings.country or defaults["country"], settings.postcode)
    return InvoiceIssuer(**{name: getattr(settings, name) or defaults.get(name, "") for name in _ISSUER_FIELDS})


def load_bank_country(tx: Transaction, context: NodeContext) -> str:
    """Return the shop's country or, until it is entered, that of its currency. Empty for the euro."""
    currency = context.config.currency
    # ISO 4217 codes start with their country's code.
    issuing_country = "" if currency == "EUR" else currency[:2]
    return load_invoice_settings(tx).country or get_shop_country(tx, context) or issuing_country


def load_account_scheme(tx: Transaction, context: NodeContext) -> str:
    """Return the scheme that forms offer first: that of the shop's account, or else of its country."""
    own = AccountNumbers.of(load_invoice_settings(tx))
    return own.scheme or bank_details.get_default_scheme(load_bank_country(tx, context))


def suggest_settings(tx: Transaction, context: NodeContext, member_id: bytes = b"") -> dict[str, str]:
    """Return settings for the seller to confirm, taken from their profile."""
    profile = SellerTerms(tx, context, member_id or context.member_id).get_profile()
    suggested = {name: profile.get(name, "") for name in ("name", "address", "country", "phone")}
    address = addresses.parse_address_text(suggested["address"], suggested["country"])
    suggested |= {
        "address": address.street,
        "postcode": address.postcode,
        "city": address.city,
        "region": address.region,
    }
    return suggested | {"email": normalize_email(profile.get("email", ""))}


def validate_settings(settings: InvoiceSettings, default_country: str = "") -> InvoiceSettings:
    """Validate and normalize the settings. Raises InvalidInputError."""
    country = regions.parse_country(settings.country) if settings.country else default_country
    settings = replace(
        settings,
        country=settings.country and country,
        email=parse_email(settings.email),
        vat_id=tax_ids.parse_own_vat_id(settings.vat_id, country),
        tax_number=tax_ids.parse_tax_number(settings.tax_number, country),
        registration=tax_ids.parse_registration(settings.registration, country),
        exemption_code=tax_ids.parse_exemption_code(settings.exemption_code) if settings.exemption_code else "",
        peppol=tax_ids.parse_peppol_id(settings.peppol) if settings.peppol else "",
        **asdict(bank_details.parse_account(AccountNumbers.of(settings), country)),
    )
    if settings.default_tax_rate:
        with parsing_input("default_tax_rate"):
            settings = replace(settings, default_tax_rate=format_tax_rate(parse_tax_rate(settings.default_tax_rate)))
        if settings.exemption_reason:
            raise InvalidInputError("Enter either a default tax rate or a tax exemption note.").for_field(
                "default_tax_rate"
            )
    postcode = addresses.parse_postcode(country, settings.postcode)
    if settings.region:
        settings = replace(settings, region=addresses.parse_region(country, settings.region))
        addresses.check_region(PostalAddress(postcode=postcode, region=settings.region, country=country))
    if not 1 <= settings.retention_years <= MAX_RETENTION_YEARS:
        raise InvalidInputError("The retention period must be between 1 and {limit} years.", limit=MAX_RETENTION_YEARS)
    if settings.tax_free_eu_sales not in ("", "goods", "services"):
        raise InvalidInputError("Tax-free sales to EU businesses must be 'goods', 'services' or empty.")
    if (settings.tax_free_eu_sales or settings.reverse_charge_tag or settings.tax_free_exports) and (
        settings.exemption_reason or not tax_ids.get_vat_country(settings.vat_id)
    ):
        raise InvalidInputError(
            "Tax-free sales require an EU VAT ID and cannot be combined with a general tax exemption."
        )
    if not 0 <= settings.payment_days <= MAX_PAYMENT_DAYS:
        raise InvalidInputError("Payment terms must be between 0 and {limit} days.", limit=MAX_PAYMENT_DAYS)
    if settings.prefix.upper().rstrip("-") == "COM":
        raise InvalidInputError("The prefix COM is reserved for commission invoices.")
    if not _PREFIX_PATTERN.fullmatch(settings.prefix):
        raise InvalidInputError(
            "The invoice prefix must start with a letter and can have up to 12 letters, digits and hyphens."
        )
    issuer = {name: getattr(settings, name) for name in _ISSUER_FIELDS if getattr(settings, name)}
    probe = {"event": OrderEventKind.INVOICE.value, "number": "-", "issued_ms": 0, "seller": {"name": "-"} | issuer}
    try:
        events.parse_event_kind(probe | ({"text": settings.note} if settings.note else {}))
    except ProtocolError as error:
        raise InvalidInputError("Invalid invoice settings: {detail}.", detail=error.detail) from error
    return settings
