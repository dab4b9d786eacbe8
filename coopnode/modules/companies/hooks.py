"""How companies take part in buyer accounts and orders."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.modules.companies import notifications, removal, users
from coopnode.modules.companies.service import CompanyCheckout, record_staff_order
from coopnode.modules.companies.tables import CompanyRole, CompanyTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import hooks as state_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import hooks as buyer_hooks
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.guests.hooks import BuyerRecords, Erasure
from coopnode.shop.buyers.hooks import BusinessBuyer
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow, BuyerUserTable
from coopnode.shop.orders import hooks as order_hooks
from coopnode.shop.orders.hooks import LocalOrder
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderRow


class CompanyMembershipExport(Struct):
    """What a company account stores about one of its users. The orders themselves are the company's."""

    name: str
    roles: list[str]
    order_limit_minor: int | None
    monthly_limit_minor: int | None
    requested: list[str]
    """Purchase order numbers, as is `decided`."""
    decided: list[str]


@buyer_hooks.find_business.implement
def find_business(tx: Transaction, context: NodeContext, token: str, user: BuyerUserRow | None) -> BusinessBuyer | None:
    """Return a signed-in user's company."""
    if user is None or (access := users.find_access(tx, user.user_id)) is None:
        return None
    company = access.company
    can_edit = access.has_role(CompanyRole.REQUESTER | CompanyRole.ADMINISTRATOR)
    return BusinessBuyer(company.account_id, company.customer_id, company.name, can_edit, checkout_extension="company")


@guest_hooks.find_business_checkout.implement
def find_business_checkout(tx: Transaction, checkout_id: bytes | None) -> CompanyCheckout | None:
    """Claim the checkouts that are purchases."""
    purchase = tx.table(CompanyTable).get_purchase(checkout_id)
    return None if purchase is None else CompanyCheckout(purchase)


@guest_hooks.find_company_vat_id.implement
def find_company_vat_id(tx: Transaction, customer_id: bytes) -> str | None:
    """Return a company's VAT ID."""
    company = tx.table(CompanyTable).find(customer_id)
    return None if company is None else company.vat_id


@buyer_hooks.export_personal_data.implement
def export_personal_data(tx: Transaction, context: NodeContext, user: BuyerUserRow) -> dict[str, object]:
    """Return the user's place in their company."""
    company = None
    if (access := users.find_access(tx, user.user_id)) is not None:
        purchases = tx.table(CompanyTable).list_purchases(access.company.account_id)
        company = CompanyMembershipExport(
            access.company.name,
            [str(role.name).lower() for role in access.user.roles],
            access.user.order_limit_minor,
            access.user.monthly_limit_minor,
            [row.purchase_order_number for row in purchases if row.requester == user.email],
            [row.purchase_order_number for row in purchases if row.decided_by == user.email],
        )
    return {"company": company}


@guest_hooks.erase_personal_data.implement
def erase_personal_data(tx: Transaction, mailbox: MessageBox, erasure: Erasure) -> dict[str, int]:
    """Remove a person from their company and all invitations. Raises InvalidInputError for its last administrator."""
    user = tx.table(BuyerUserTable).find(erasure.email)
    place = None if user is None else tx.table(CompanyTable).get_user(user.user_id)
    places = [*tx.table(CompanyTable).list_invitations(erasure.email), *([place] if place else ())]
    for row in places:
        removal.remove_user(tx, mailbox.context, row.account_id, row.email)
    return {"companies": len(places)}


@guest_hooks.list_retained_records.implement
def list_retained_records(tx: Transaction) -> BuyerRecords:
    """Keep companies' users: they must keep invoices for years, and may order through PunchOut without signing in."""
    rows = map(tx.table(BuyerUserTable).get, tx.table(CompanyTable).list_user_ids())
    return BuyerRecords([user.account_id for user in rows if user])


@state_hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Count the companies, whose limits and approvals depend on these hooks."""
    count = len(tx.table(CompanyTable).list_all())
    return [Message("Company accounts: {number}", number=count)] if count else []


@order_hooks.order_changed.implement
def order_changed(tx: Transaction, local: LocalOrder, row: OrderRow, previous: OrderRow | None) -> None:
    """Record what the seller has entered, pass on documents, and tell the approvers of a change that needs them."""
    if row.side == GUEST_SIDE and row.cart_id is not None:
        record_staff_order(tx, local.mailbox.context, local.order, row)
        notifications.notify_company(
            local.mailbox.tx,
            local.mailbox.context,
            local.order,
            row.cart_id,
            previous.notified_count if previous else 0,
        )
