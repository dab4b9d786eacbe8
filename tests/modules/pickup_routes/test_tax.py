"""The tax that a pickup route's fees include."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from coopnode.modules.pickup_routes.rpc_schemas import SetPickupRoute
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders import buyer_automation
from coopnode.shop.payments.recording import load_sale
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.admin_session import log_in_admin
from tests.support.cli_runner import NodeCli
from tests.support.members import InMemoryCoop
from tests.support.order_environment import CUSTOMER
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import running_node

MONTREAL = {"lat_e7": 455_000_000, "lon_e7": -735_600_000}


@pytest.mark.parametrize(("percent", "tax_bp"), [("14.975", "1497.5"), ("7,7", 770), ("19", 1_900), ("0", 0)])
def test_command_keeps_the_exact_rate(tmp_path: Path, percent: str, tax_bp: int | str) -> None:
    member = NodeCli(tmp_path).init_node()
    member.run_json("profile", "set", "--location", "45.5,-73.56")
    member.run_json("pickup-route", "set", "van", "--fee", "2", "--tax", percent)
    [route] = member.run_json("pickup-route", "list")["pickup_routes"]
    assert route["tax_bp"] == tax_bp


async def test_form_keeps_and_shows_the_exact_rate(tmp_path: Path) -> None:
    coop = create_default_coop(tmp_path)
    mill = coop.shops[0]
    mill.run_operation(rpc(SetPickupRoute), name="van", fee_minor=200, currency="EUR")
    async with running_node(mill) as node:
        admin = await log_in_admin(node)
        await admin.post_form(
            "/admin/pickup-routes", name="van", saved_name="van", fee="2", currency="EUR", tax="8.875"
        )
        assert 'value="8.875"' in (await admin.get("/admin/pickup-routes?name=van")).text
    coop.close()


def test_quote_names_both_taxes_of_quebec(net: InMemoryCoop) -> None:
    """Only a rate that is exactly the sum of the local taxes is split into them."""
    net.create_coop("hub", "cara")
    post = FakeTransport(net)
    post.publish_contacts()
    profile = {"name": "hub", "place": MONTREAL, "country": "CA"}
    net.run_operation("hub", rpc(SetProfile), profile=profile)
    net.run_operation("hub", rpc(SetInvoiceSettings), country="CA", region="QC", postcode="H2X 1Y4")
    net.run_operation("hub", rpc(SetTaxRate), destination="CA", percent="5", name="GST")
    net.run_operation("hub", rpc(SetTaxRate), destination="CA-QC", percent="9.975", name="QST", priority=2)
    net.run_operation("hub", rpc(SetPickupRoute), name="van", fee_minor=2_000, currency="CAD", tax_bp="1497.5")
    hub = net["hub"].member_id

    def request(tx: Transaction, context: NodeContext) -> bytes:
        where: dict[str, Any] = {"stops": [[hub, 1_000]], "place": MONTREAL}
        return buyer_automation.request_quote(MessageBox(tx, context), hub, [("van", 1)], where, CUSTOMER, bytes(16))

    thread_id = post.execute("cara", request)
    order = net["hub"].context.database.read(load_sale, net["hub"].context, thread_id)
    assert order.quote is not None
    [line] = order.quote["lines"]
    assert [(tax["name"], tax["tax_bp"]) for tax in line["taxes"]] == [("GST", 500), ("QST", "997.5")]
