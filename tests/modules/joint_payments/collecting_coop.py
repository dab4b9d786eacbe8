"""A co-op in which bert collects for anna and cara. Each sells pans at 11.90, and cara is the treasurer."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from coopnode.modules.bank import operations as bank
from coopnode.modules.bank.csv_reader import CsvLayout
from coopnode.modules.bank.reader import read_statements
from coopnode.modules.bank.rpc_schemas import ImportBankStatements
from coopnode.modules.joint_payments import rpc_schemas as schemas
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.shop.cart import checkout, estimate
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.notifications.content import render_text
from coopnode.shop.notifications.order_emails import build_confirmation
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.treasury.rpc_schemas import GetStatement, MarkStatementPaid
from tests.modules.bills.billing_coop import COOP_IBAN
from tests.modules.books.bookkeeping import BERLIN
from tests.shop.treasury.treasury_coop import publish_all_accounts
from tests.support.bank_files import camt, camt_entry
from tests.system.trading_year import TradingYear

PAN_MINOR = 1_190
SELLERS = ("anna", "cara")
CUSTOMER = {"name": "Gil Guest", "email": "gil@example.org", "shipping_address": BERLIN, "billing_address": BERLIN}


@dataclass
class JointCart:
    token: str
    reference: str
    orders: dict[str, str]
    """Their IDs, by seller."""


class CollectingCoop(TradingYear):
    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self._cart_count = 0
        pan = {"title": "Pan", "price_minor": PAN_MINOR, "currency": "EUR", "tax_bp": 1_900}
        for name in ("bert", "cara"):
            self.run(name, AddListing, sku="PAN", listing=pan, quantity_milli=10**8)
        self.run("bert", AddPaymentMethod, method={"kind": "transfer", "iban": COOP_IBAN})
        for name in SELLERS:
            self.run(name, schemas.GrantCollectingLicense, member="bert", limit="100", pay_later=True)
            self.run("bert", schemas.StartCollecting, member=name)

    def get_offer(self, **quantities: int) -> Any:
        items = tuple(CartItem(self.env.net[name].member_id, "PAN", number) for name, number in quantities.items())
        context = self.env.net["bert"].context

        def build(tx: Transaction) -> Any:
            parts = estimate.estimate_cart(tx, context, ShoppingCart(items), {"country": "DE"})
            return estimate.offer_joint_payment.run_until_result(tx, context, parts, None)

        return context.database.read(build)

    def check_out(self, method: str = "transfer", shipping: str = "pick-up", /, **quantities: int) -> JointCart:
        """Order pans on bert's site. *shipping* is the method for his own."""
        token = f"token {self._cart_count}"
        self._cart_count += 1
        return self.check_out_with(token, method, shipping, quantities)

    def check_out_with(self, token: str, method: str, shipping: str, quantities: dict[str, int]) -> JointCart:
        drafts = [
            checkout.SellerOrderDraft(
                self.env.net[name].member_id,
                (("PAN", number),),
                PriceLimit(number * PAN_MINOR, "EUR", shipping if name == "bert" else "pick-up"),
                payment_method=f"joint:{method}",
            )
            for name, number in quantities.items()
        ]
        self.env.post.execute("bert", lambda tx, context: checkout.check_out(tx, context, token, drafts, CUSTOMER, {}))
        views = self.view_as_buyer(token)
        return JointCart(token, views[0].joint_payment.payment.reference, {view.member_name: view.id for view in views})

    def view_as_buyer(self, token: str) -> list[Any]:
        def build(tx: Transaction, context: NodeContext) -> list[Any]:
            return checkout.build_checkout_views(tx, context, CatalogReader(tx, context), token)

        context = self.env.net["bert"].context
        return context.database.read(build, context)

    def import_transfer(self, cart: JointCart, amount_minor: int, day: str = "2027-12-01") -> None:
        file = camt(camt_entry(amount_minor, cart.reference, day=day))
        request = ImportBankStatements(read_statements(file, CsvLayout()))
        self.env.post.execute("bert", lambda tx, context: bank.import_statements(tx, context, request))

    def cancel_and_refund(self, seller: str, cart: JointCart, **fields: Any) -> None:
        """Let a seller cancel their order, or the `lines` of it, and approve the refund if their node has not."""
        if self.env.send_event(seller, cart.orders[seller], "cancel", **fields)["next_action"] == "refund":
            self.env.send_event(seller, cart.orders[seller], "refund")

    def give_discount(self, seller: str, cart: JointCart, amount_minor: int) -> None:
        self.run(seller, AmendOrder, order=cart.orders[seller], changes={"discount_minor": amount_minor})

    def get_balance(self, cart: JointCart) -> int:
        return int(self.run("bert", schemas.GetJointPayment, reference=cart.reference)["joint"]["balance_due"]["minor"])

    def list_statuses(self, cart: JointCart) -> list[str]:
        """Return how far each seller sees their order as paid."""
        return [self.env.view_order(name, order)["payment"]["status"] for name, order in cart.orders.items()]

    def get_debt(self, seller: str) -> int:
        """Return what bert owes a seller, on which both must agree."""
        figures = set()
        for name, other in ((seller, "bert"), ("bert", seller)):
            accounts = self.run(name, schemas.ListJointPayments)["accounts"]
            figures.add(sum(row["owed"]["minor"] for row in accounts if row["member_name"] == other))
        (owed_minor,) = figures
        return int(owed_minor)

    def switch_on(self, name: str) -> None:
        self.env.net.offline.discard(name)
        self.env.net.connect(name)
        for member in ("bert", name):
            self.env.post.retry_now(member)
        self.env.post.deliver_all()

    def settle(self, month: str) -> None:
        publish_all_accounts(self.env.post)
        for summary in self.run("cara", GetStatement, period=month)["currencies"]:
            for row in sorted(summary["members"], key=lambda row: row["outstanding"]["minor"]):
                if row["outstanding"]["minor"]:
                    self.run("cara", MarkStatementPaid, member=row["member_name"], period=month)


def send_as_buyer(
    coop: CollectingCoop, cart: JointCart, thread_id: str, kind: OrderEventKind, **fields: object
) -> None:
    coop.env.post.execute(
        "bert", lambda tx, context: checkout.submit_buyer_event(tx, context, cart.token, thread_id, kind, fields)
    )


def render_confirmation(coop: CollectingCoop, token: str) -> str:
    def build(tx: Transaction, context: NodeContext) -> str:
        rows = checkout.list_checkout_orders(tx, context, token)
        return render_text(build_confirmation(tx, context, rows, "", is_verified=False).content)

    context = coop.env.net["bert"].context
    return " ".join(context.database.read(build, context).split())
