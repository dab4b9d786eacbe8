"""A company on bert's node that buys from anna."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

from coopnode.modules.companies import service as purchases
from coopnode.modules.companies.service import PurchaseRequest
from coopnode.modules.companies.tables import CompanyRole, CompanyRow, PurchaseRow, PurchaseStatus
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.cart.checkout import SellerOrderDraft, generate_access_token
from coopnode.shop.orders.buyer_automation import PriceLimit
from tests.support.companies import ADDRESS, add_company_user, create_company
from tests.support.members import built_once
from tests.support.order_environment import OrderEnvironment, create_environment

T = TypeVar("T")
ADMIN, RITA, ABE = (f"{name}@canteen.example" for name in ("admin", "rita", "abe"))


@dataclass
class CompanyEnvironment:
    """Rita may order up to EUR 10 at a time, Abe approves, and the administrator has all roles and no limits."""

    shop: OrderEnvironment
    company: CompanyRow
    user_ids: dict[str, int]
    home: str = "bert"

    def act(self, action: Callable[..., T], *arguments: Any) -> T:
        """Run an action on the home node and deliver its messages."""
        results: list[T] = []

        def run(tx: Transaction, context: NodeContext) -> None:
            result = action(tx, context, *arguments)
            results.append(result)

        self.shop.post.execute(self.home, run)
        return results[0]

    def call(self, function: Callable[..., T], *arguments: Any) -> T:
        """Call a function that sends nothing with the home node's transaction and context."""
        return self.act(lambda tx, context: function(tx, context, *arguments))

    def buy_flour(self, email: str, quantity: int, token: str = "", **fields: Any) -> PurchaseRow:
        """Submit a purchase of flour at EUR 2.50."""
        limit = PriceLimit(250 * quantity, "EUR", "parcel")
        draft = SellerOrderDraft(self.shop.net["anna"].member_id, (("flour", quantity),), limit)
        token = token or generate_access_token(self.shop.net[self.home].context.env)
        return self.act(
            purchases.submit_purchase, self.user_ids[email], token, PurchaseRequest((draft,), ADDRESS, **fields)
        )

    def decide(self, email: str, purchase: PurchaseRow, status: PurchaseStatus = PurchaseStatus.ORDERED) -> PurchaseRow:
        """Decide on a request."""
        return self.act(purchases.decide_purchase, self.user_ids[email], purchase.number, status)

    def list_sales(self) -> list[Any]:
        """Return anna's orders in full."""
        orders = self.shop.list_orders("anna", side="seller")["orders"]
        return [self.shop.view_order("anna", order["id"]) for order in orders]


@built_once
def create_company_environment(directory: Path, others: tuple[str, ...] = ()) -> CompanyEnvironment:
    """Create the co-op and the company."""
    shop = create_environment(directory, others=others)
    created = []

    def create(tx: Transaction, context: NodeContext) -> None:
        company, admin_id = create_company(tx, context, ADMIN)
        rita_id = add_company_user(tx, context, company, RITA, CompanyRole.REQUESTER, 1_000)
        abe_id = add_company_user(tx, context, company, ABE, CompanyRole.APPROVER)
        created.append(CompanyEnvironment(shop, company, {ADMIN: admin_id, RITA: rita_id, ABE: abe_id}))

    shop.post.execute("bert", create)
    return created[0]
