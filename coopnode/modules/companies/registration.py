"""Register a company, and keep its billing data and cost centers."""

from __future__ import annotations

from dataclasses import replace

import msgspec
from msgspec import Struct

from coopnode.common.email_addresses import parse_email
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import get_locale
from coopnode.modules.companies import company_keys, users
from coopnode.modules.companies.tables import CompanyRow, CompanyTable, CompanyUserRow
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.crypto import keys
from coopnode.protocol.orders import events
from coopnode.shop.buyers import saved_details
from coopnode.shop.invoices import tax_ids
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.orders.sending import checking_input

MAX_COST_CENTERS = 200
MAX_COST_CENTER_CHARS = 60
_ACCOUNT_ID_BYTES = 6


class CompanyDetails(Struct, frozen=True):
    """A company's billing data. The address's name is its legal name."""

    address: PostalAddress
    currency: str
    email: str = ""
    phone: str = ""
    vat_id: str = ""
    peppol: str = ""


def get_details(company: CompanyRow) -> CompanyDetails:
    """Return a company's billing data."""
    address = PostalAddress(**{name: getattr(company, name) for name in PostalAddress.__struct_fields__})
    return CompanyDetails(address, company.currency, company.email, company.phone, company.vat_id, company.peppol)


def register_company(
    tx: Transaction, context: NodeContext, user_id: int, details: CompanyDetails, seed: bytes | None = None
) -> CompanyRow:
    """Create a company whose first user has all roles and no limits. Raises InvalidInputError.

    A new company gets a new key, and its billing address as its first delivery site. An imported one brings its *seed*.
    """
    user = users.require_free_user(tx, user_id)
    private_key = seed or context.env.random_bytes(keys.SEED_BYTES)
    company = CompanyRow(
        int.from_bytes(context.env.random_bytes(_ACCOUNT_ID_BYTES)),
        keys.derive_public_key(private_key),
        company_keys.encrypt_company_seed(context, private_key),
        context.env.now_ms(),  # so that importing an old export still gives a higher number than any before
    )
    company = save_details(tx, company_keys.set_transfer_key(context, company), details)
    tx.table(CompanyTable).save_user(
        CompanyUserRow(company.account_id, user.email, users.ALL_ROLES, language=get_locale(), user_id=user_id)
    )
    if seed is None:
        saved_details.save_address(tx, company.account_id, get_details(company).address)
    return company


def save_details(tx: Transaction, company: CompanyRow, details: CompanyDetails) -> CompanyRow:
    """Check and store a company's billing data. Raises InvalidInputError."""
    if not details.address.name:
        raise InvalidInputError("Enter the company's legal name.")
    address = saved_details.check_address(details.address)
    contact = {
        "email": parse_email(details.email),
        "phone": details.phone,
        "vat_id": details.vat_id and tax_ids.parse_vat_id(details.vat_id),
        "peppol": details.peppol and tax_ids.parse_peppol_id(details.peppol),
    }
    with checking_input():
        records.validate_currency(details.currency, "currency")
        sent = {name: value for name, value in contact.items() if value}
        events.validate_private_fields({**sent, "billing_address": msgspec.to_builtins(address)})
    company = replace(company, **msgspec.structs.asdict(address), **contact, currency=details.currency)  # type: ignore[arg-type]
    tx.table(CompanyTable).save(company)
    return company


def save_cost_center(tx: Transaction, account_id: int, name: str, monthly_budget_minor: int | None = None) -> None:
    """Add a cost center, or change its budget. Raises InvalidInputError."""
    name = " ".join(name.split())
    if not 0 < len(name) <= MAX_COST_CENTER_CHARS or not name.isprintable():
        raise InvalidInputError("Enter a name of at most {limit} characters.", limit=MAX_COST_CENTER_CHARS)
    if len({name, *tx.table(CompanyTable).list_cost_centers(account_id)}) > MAX_COST_CENTERS:
        raise InvalidInputError("A company can have up to {limit} cost centers.", limit=MAX_COST_CENTERS)
    tx.table(CompanyTable).save_cost_center(account_id, name, monthly_budget_minor)
