"""What differs in the checkout when a company's user orders: site, cost center, order number and approval."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from coopnode.accounts.buyers import saved_details
from coopnode.accounts.buyers.sign_in import BuyerSession
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.modules.companies import purchases, users
from coopnode.modules.companies.purchases import PurchaseRequest
from coopnode.modules.companies.tables import CompanyRole, CompanyTable
from coopnode.sales.cart.checkout import SellerOrderDraft
from coopnode.sales.schemas import PostalAddress
from coopnode.storage import Transaction
from coopnode.web.middleware import admin_sessions
from coopnode.web.shop.account.saved_pages import parse_address, to_address_fields
from coopnode.web.shop.checkout_form import CheckoutReview

TOKEN_FIELD = "company"  # noqa: S105 - (the name of a form field)
"""Holds the session's CSRF token, and marks a form that was filled in for a company."""


def complete_form(tx: Transaction, session: BuyerSession | None, form: dict[str, str], is_submitted: bool) -> None:
    """Put the chosen site's address into a checkout form, in place of anything that was typed.

    Raises NodeError (403) if the visitor may not order for a company, so that a form that was filled in for one never
    becomes a guest's order.
    """
    access = users.require_access(tx, -1 if session is None else session.user.user_id, CompanyRole.REQUESTER)
    assert session is not None
    if is_submitted and not admin_sessions.is_valid_csrf_token(session.token, form.get(TOKEN_FIELD, "")):
        raise NodeError("The form was invalid and nothing was ordered. Open your cart and try again.", status=403)
    sites = {str(key): site for key, site in saved_details.list_addresses(tx, access.company.account_id).items()}
    site_id = form.setdefault("shipping_site", next(iter(sites), ""))
    form |= to_address_fields(sites.get(site_id, PostalAddress()))
    form[TOKEN_FIELD] = admin_sessions.get_csrf_token(session.token)
    if site_id not in sites:
        form["shipping_site"] = ""


def build_context(
    tx: Transaction, context: NodeContext, session: BuyerSession, form: Mapping[str, str], review: CheckoutReview
) -> Json:
    """Return the checkout page's `company`."""
    access, totals = users.require_access(tx, session.user.user_id), {row.currency: row.minor for row in review.totals}
    return {
        "details": access.company,
        "cost_centers": list(tx.table(CompanyTable).list_cost_centers(access.company.account_id)),
        "reasons": purchases.list_approval_reasons(tx, context, access, totals, form.get("cost_center", "")),
    }


def build_request(
    form: Mapping[str, str], drafts: Sequence[SellerOrderDraft], request_fields: Json, *, needs_address: bool
) -> PurchaseRequest:
    """Return the purchase for a completed form. Raises InvalidInputError."""
    if needs_address and not form["shipping_site"]:
        raise InvalidInputError("Choose one of your company's delivery sites.")
    return PurchaseRequest(
        tuple(drafts),
        parse_address(form) if form["shipping_site"] else None,
        form.get("cost_center", ""),
        form.get("purchase_order_number", ""),
        form.get("note", "")[: purchases.MAX_NOTE_CHARS],
        request_fields,
    )
