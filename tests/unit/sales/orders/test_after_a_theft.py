"""Orders that come back from buyers after a thief has used the seller's keys."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NodeError
from coopnode.core import suspect_threads
from coopnode.core.context import NodeContext
from coopnode.node.backups.status import build_backup_report
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.invoices.rpc_schemas import IssueInvoice
from coopnode.sales.orders.loading import reduce_thread
from coopnode.sales.orders.views import build_order_view
from coopnode.sales.payments.rpc_schemas import AddPaymentMethod
from coopnode.storage import Transaction
from tests.support.rpc import rpc
from tests.unit.sales.order_environment import INVOICE_SETTINGS, OrderEnvironment, create_environment

THIEFS_IBAN = "DE02120300000000202051"


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    shop = create_environment(tmp_path)
    yield shop
    shop.net.close()


def sell_and_restore(shop: OrderEnvironment, *, is_theft: bool) -> tuple[str, str]:
    """Return an order from before anna's backup, and a later one that names another account and is partly paid."""
    net, post = shop.net, shop.post
    earlier = shop.buy()
    net.back_up("anna", "backup")
    net.start("anna")
    net.connect("anna")
    post.execute("anna", rpc(AddPaymentMethod), method={"kind": "transfer", "iban": THIEFS_IBAN})
    later = shop.buy(payment_method="transfer")
    shop.send_event("anna", later, "confirm_payment", amount_minor=100)
    net.stop("anna")
    net.restore("anna", "backup")
    context = net.start("anna").context
    if is_theft:
        context.write(suspect_threads.start_watch, context.env.now_ms())
    net.connect("anna")
    for _ in range(3):
        post.publish_contacts()
        post.run_maintenance()
        post.deliver_all()
        net.clock.tick(60)
    return earlier, later


def get_guests_account(tx: Transaction, context: NodeContext, order_id: str) -> object:
    """Return the account that the shop's own site would show to the buyer."""
    mailbox, thread_id = MessageBox(tx, context), bytes.fromhex(order_id)
    order = reduce_thread(mailbox.load_thread(thread_id))
    assert order is not None
    return build_order_view(mailbox, thread_id, order, OrderSide.BUYER, CatalogReader(tx, context)).payment.account


def list_findings(shop: OrderEnvironment) -> list[str]:
    context = shop.net["anna"].context
    report = context.database.read(build_backup_report, context.data_dir, context.env.now_ms())
    return [str(finding.text) for finding in report.findings if finding.code == "suspect_orders"]


def test_thiefs_orders_are_marked_and_their_account_is_not_billed(shop: OrderEnvironment) -> None:
    earlier, later = sell_and_restore(shop, is_theft=True)
    view = shop.view_order("anna", later)
    assert "A thief may have changed this order" in str(view["warnings"])
    assert view["payment"]["account"]["iban"] == THIEFS_IBAN
    assert shop.net["anna"].context.database.read(get_guests_account, shop.net["anna"].context, later) is None
    assert shop.view_order("anna", earlier)["warnings"] == []
    assert list_findings(shop) == [f"A thief may have changed these orders with your keys: {view['number']}."]
    with pytest.raises(NodeError, match=f"{THIEFS_IBAN}, which is not your account"):
        shop.send_event("anna", later, "payment_reminder")

    shop.post.execute("anna", rpc(IssueInvoice), order=later)

    assert shop.view_order("bert", later)["payment"]["account"]["iban"] == INVOICE_SETTINGS["iban"]
    shop.send_event("anna", later, "payment_reminder")


def test_ordinary_restore_marks_nothing(shop: OrderEnvironment) -> None:
    _, later = sell_and_restore(shop, is_theft=False)
    assert (shop.view_order("anna", later)["warnings"], list_findings(shop)) == ([], [])
    shop.post.execute("anna", rpc(IssueInvoice), order=later)
    assert shop.view_order("bert", later)["payment"]["account"]["iban"] == THIEFS_IBAN
