"""Trade accounts in the in-memory co-op of the order tests."""

from __future__ import annotations

import csv
from typing import Any

from coopnode.modules.books.operations import export_books
from coopnode.modules.books.rpc_schemas import ExportBooks
from coopnode.modules.trade_accounts import accounts
from coopnode.modules.trade_accounts.accounts import CompanyCredentials
from coopnode.modules.trade_accounts.rpc_schemas import GetCustomer, ListSuppliers, SetCustomerTerms
from coopnode.modules.trade_accounts.tables import TradeAccountRow, TradeAccountTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.keys import derive_public_key
from coopnode.shop.invoices.operations import load_document_file
from tests.support.order_environment import ADDRESS, OrderEnvironment
from tests.support.rpc import rpc

DETAILS = {"name": "Cedar Catering", "email": "buying@example.org", "billing_address": ADDRESS}


def create_credentials(number: int) -> CompanyCredentials:
    """Return the keys of a company that has never moved."""
    seed = bytes([number]) * 32
    return CompanyCredentials(derive_public_key(seed), seed, 0, seed)


def open_account(
    env: OrderEnvironment,
    home: str = "bert",
    seller: str = "anna",
    company: CompanyCredentials | None = None,
    **terms: Any,
) -> TradeAccountRow:
    """Have a member, or a company on its node, apply to a seller who approves. *terms* are fields of the row."""
    seller_id = env.net[seller].member_id
    customer_id = company.customer_id if company else env.net[home].member_id

    def apply(tx: Transaction, context: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        accounts.send_application(mailbox, seller_id, DETAILS, company)

    def approve(tx: Transaction, context: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        account = tx.table(TradeAccountTable).get(seller_id, customer_id)
        assert account is not None
        accounts.send_terms(mailbox, account._replace(**{"status": "approved", "currency": "EUR"} | terms))

    env.post.execute(home, apply)
    env.post.execute(seller, approve)
    return load_account(env, home, seller_id, customer_id)


def load_account(env: OrderEnvironment, node: str, seller_id: bytes, customer_id: bytes) -> TradeAccountRow:
    """Return an account as one node stores it."""
    account = env.net[node].context.database.read(lambda tx: tx.table(TradeAccountTable).get(seller_id, customer_id))
    assert account is not None
    return account


def set_terms(env: OrderEnvironment, customer: str = "bert", **terms: Any) -> Any:
    """Have anna approve a customer, or set another status, and return her view of them."""
    return env.post.execute(
        "anna", rpc(SetCustomerTerms), customer=customer, **{"status": "approved", "currency": "EUR"} | terms
    )


def get_balances(env: OrderEnvironment) -> dict[str, int]:
    """Return the amounts of bert's account with anna, after checking that both see the same."""
    (supplier,) = env.net.run_operation("bert", rpc(ListSuppliers))["accounts"]
    terms = env.net.run_operation("anna", rpc(GetCustomer), customer="bert")["terms"]
    assert supplier["terms"] == terms
    return {name: terms[name]["minor"] for name in ("balance", "overdue", "prepaid", "available")}


def export_accounting(env: OrderEnvironment, name: str = "anna", file_format: str = "sales") -> list[dict[str, str]]:
    """Return the rows of a member's accounting export."""
    context = env.net[name].context
    file = context.database.read(export_books, context, ExportBooks("2027", file_format))
    return list(csv.DictReader(file.content.decode("utf-8-sig").splitlines()))


def ship_orders(env: OrderEnvironment, *carts: list[tuple[str, int]]) -> list[str]:
    """Have bert order with the purchase order numbers PO-1, PO-2 and so on, and anna ship. Returns the orders' IDs."""
    orders = []
    for number, items in enumerate(carts, 1):
        orders.append(env.buy(*items, price_limit=None))
        env.send_event("bert", orders[-1], "place_order", purchase_order_number=f"PO-{number}")
        env.send_event("anna", orders[-1], "shipment")
        env.net.clock.tick(1)
    return orders


def load_invoice_file(
    env: OrderEnvironment, name: str, order: str, kind: str = "invoice", file_format: str = "ubl"
) -> bytes:
    """Return an order's latest invoice or credit note as one node stores it."""
    context = env.net[name].context
    return context.database.read(
        lambda tx: load_document_file(tx, context, bytes.fromhex(order), kind, "", file_format).content
    )
