"""Create company accounts and their users directly in a node's database."""

from __future__ import annotations

from coopnode.modules.companies import registration
from coopnode.modules.companies.registration import CompanyDetails
from coopnode.modules.companies.tables import CompanyRole, CompanyRow, CompanyTable, CompanyUserRow
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow, BuyerUserTable
from coopnode.shop.orders.schemas import PostalAddress

ADDRESS = PostalAddress(name="Harbor Canteen GmbH", street="Quay 1", postcode="10115", city="Berlin", country="DE")


def get_user(tx: Transaction, context: NodeContext, email: str) -> BuyerUserRow:
    """Return the buyer with this address, who is created if they have never signed in."""
    if (user := tx.table(BuyerUserTable).find(email)) is None:
        user_id, account_id = (int.from_bytes(context.env.random_bytes(6)) for _ in range(2))
        user = BuyerUserRow(user_id, account_id, email, "", "", context.env.now_ms(), context.env.now_ms())
        tx.table(BuyerUserTable).save(user)
    return user


def create_company(
    tx: Transaction, context: NodeContext, email: str = "admin@canteen.example", address: PostalAddress = ADDRESS
) -> tuple[CompanyRow, int]:
    """Register a company with one delivery site. Return it and the ID of its user, who has all roles and no limits."""
    user_id = get_user(tx, context, email).user_id
    return registration.register_company(tx, context, user_id, CompanyDetails(address, "EUR")), user_id


def add_company_user(
    tx: Transaction,
    context: NodeContext,
    company: CompanyRow,
    email: str,
    roles: CompanyRole,
    order_limit_minor: int | None = None,
    monthly_limit_minor: int | None = None,
) -> int:
    """Add a user to a company and return their ID."""
    user = get_user(tx, context, email)
    tx.table(CompanyTable).save_user(
        CompanyUserRow(company.account_id, email, roles, order_limit_minor, monthly_limit_minor, "en", user.user_id)
    )
    return user.user_id
