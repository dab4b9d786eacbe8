"""What differs in the checkout when a company's user orders: site, cost center, order number and approval."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.schemas import Json
from coopnode.modules.companies import service, users
from coopnode.modules.companies.service import PurchaseRequest
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, PurchaseStatus
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import saved_details
from coopnode.shop.buyers.pages.saved_pages import parse_address, to_address_fields
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.cart.pages.checkout import CheckoutExtension
from coopnode.shop.cart.pages.checkout_form import CheckoutReview
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.users import admin_sessions

TOKEN_FIELD = "company"  # noqa: S105 - (the name of a form field)
"""Holds the session's CSRF token, and marks a form that was filled in for a company."""


class PurchaseForm(CheckoutExtension):
    """Turns the checkout into a purchase. The guest limits apply, since anyone can register a company."""

    template = "shop/company_checkout.html"

    @property
    def _user_id(self) -> int:
        return -1 if self.buyer is None else self.buyer.user.user_id

    def complete_form(self, tx: Transaction) -> None:
        """Put the chosen site's address into a checkout form, in place of anything that was typed.

        Raises NodeError (403) if the visitor may not order for a company, so that a form that was filled in for one
        never becomes a guest's order.
        """
        access = users.require_access(tx, self._user_id, CompanyRole.REQUESTER)
        session = self.buyer
        form = self.form
        is_submitted = self.request.method == "POST"
        assert session is not None
        if is_submitted and not admin_sessions.is_valid_csrf_token(session.token, form.get(TOKEN_FIELD, "")):
            raise NodeError("The form was invalid and nothing was ordered. Open your cart and try again.", status=403)
        sites = {str(key): site for key, site in saved_details.list_addresses(tx, access.company.account_id).items()}
        site_id = form.setdefault("shipping_site", next(iter(sites), ""))
        form |= to_address_fields(sites.get(site_id, PostalAddress()))
        form[TOKEN_FIELD] = admin_sessions.get_csrf_token(session.token)
        if site_id not in sites:
            form["shipping_site"] = ""

    def build_values(self, tx: Transaction, review: CheckoutReview) -> Json:
        """Return the cost centers, and why the purchase would need approval."""
        access = users.require_access(tx, self._user_id)
        totals = {row.currency: row.minor for row in review.totals}
        center = self.form.get("cost_center", "")
        return {
            "cost_centers": [
                (name, name) for name in tx.table(CompanyTable).list_cost_centers(access.company.account_id)
            ],
            "reasons": service.list_approval_reasons(tx, self.node.context, access, totals, center),
        }

    def take_over(
        self, review: CheckoutReview, orders: Sequence[SellerOrderDraft], request_fields: Json
    ) -> Callable[[Transaction], bool]:
        """Return the function that submits the purchase. Raises InvalidInputError."""
        form = self.form
        if review.needs_address and not form["shipping_site"]:
            raise InvalidInputError("Choose one of your company's delivery sites.")
        request = PurchaseRequest(
            tuple(orders),
            parse_address(form) if form["shipping_site"] else None,
            form.get("cost_center", ""),
            form.get("purchase_order_number", ""),
            form.get("note", "")[: service.MAX_NOTE_CHARS],
            request_fields,
        )

        def submit(tx: Transaction) -> bool:
            purchase = service.submit_purchase(tx, self.node.context, self._user_id, form["access_token"], request)
            return purchase.status is PurchaseStatus.ORDERED

        return submit
