"""Renders the admin and order pages in every state of their objects, and checks what each role is offered."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, get_args

import pytest

from coopnode.common.permissions import Role
from coopnode.node.governance.procedure.rpc_schemas import WithdrawProposal
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.governance.schemas import ProposalStateName
from coopnode.node.server.app import create_app
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import BuyItems, CloseOrder, ListOrders
from coopnode.shop.payments.schemas import PaymentStatusName
from tests.support.admin_session import AdminSession, log_in_admin, log_in_as
from tests.support.dashboard import get_tasks
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop
from tests.support.order_environment import ADDRESS, CUSTOMER, OrderEnvironment, create_environment
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.voting import advance_time, open_poll, run_poll

pytestmark = pytest.mark.also_hosted

Event = tuple[str, str, dict[str, Any]]
"""(member, action, fields)"""

ACCEPTED: list[Event] = [("anna", "accept", {})]
SHIPPED: list[Event] = [*ACCEPTED, ("anna", "shipment", {"carrier": "Post"}), ("anna", "invoice", {})]
PAID: list[Event] = [*SHIPPED, ("anna", "confirm_payment", {"payment_id": "bank:31a43aefc5"})]
RETURN_REQUESTED: list[Event] = [
    *PAID,
    ("bert", "receive", {}),
    ("bert", "request_return", {"reason": "Damp", "lines": [[0, 1]]}),
]
RETURNED: list[Event] = [*RETURN_REQUESTED, ("anna", "receive_return", {"restock": True})]
HISTORIES: list[list[Event]] = [
    [],
    [("anna", "reject", {"reason": "Closed"})],
    [("bert", "cancel", {})],
    [*ACCEPTED, ("bert", "report_payment", {}), ("bert", "comment", {"text": "Paid today"})],
    [*ACCEPTED, ("anna", "shipment", {"lines": [[0, 1]]}), ("anna", "confirm_payment", {"amount_minor": 100})],
    [*SHIPPED, ("bert", "dispute", {"text": "Nothing came"})],
    RETURN_REQUESTED,
    RETURNED,
    [*RETURNED, ("anna", "credit_note", {}), ("anna", "refund", {})],
    [*PAID, ("anna", "complete", {})],
    [*ACCEPTED, ("anna", "confirm_payment", {}), ("anna", "cancel", {}), ("anna", "refund", {})],
]
GUEST_TOKEN = "checkout-of-a-guest-at-bert"
_SKIPPED_LINKS = re.compile(r"export|download|format=|[?&](status|side=buyer&|reply|period|name)=|\.ics$")
"""Downloads, and links that show a page again with other values."""


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    scenario = create_environment(tmp_path, auto_accept=False)
    yield scenario
    scenario.net.close()


def place_orders(market: OrderEnvironment, histories: list[list[Event]]) -> None:
    for history in histories:
        order = market.buy()
        for name, action, fields in history:
            market.send_event(name, order, action, **fields)


def place_other_kinds(market: OrderEnvironment) -> None:
    """Add a pickup order, a proposed change, a guest's order, a quote, and a request that is not delivered yet."""
    limit = {"max_total_minor": 10**6, "currency": "EUR", "shipping_method": "pick-up"}
    pickup = market.buy(price_limit=limit, customer={"name": "Clara Muster", "billing_address": ADDRESS})
    market.send_event("anna", pickup, "accept")
    market.send_event("anna", pickup, "shipment", status="ready")
    market.send_event("anna", amended := market.buy(), "accept")
    market.post.execute("anna", rpc(AmendOrder), order=amended, changes={"quantities": [["flour", 9]]})
    draft = SellerOrderDraft(market.net["anna"].member_id, (("salt", 1),), PriceLimit(10_000, "EUR"))
    market.post.execute(
        "bert",
        checkout.check_out,
        access_token=GUEST_TOKEN,
        drafts=[draft],
        customer=CUSTOMER | {"phone": "+41 41 555 01 01"},
        destination={},
    )
    market.buy(price_limit=None)
    market.net.run_operation("bert", rpc(BuyItems), member="anna", items=[["salt", 1]])


async def crawl(session: AdminSession, *start: str, within: str = "/admin") -> dict[str, str]:
    """Open every page that is linked, directly or not, and return the HTML by URL. Each must answer 200."""
    pages = {}
    queue = list(start)
    while queue:
        if (url := queue.pop()) in pages:
            continue
        response = await session.get(url)
        assert response.status == 200, url
        pages[url] = response.text
        links = (link.partition("#")[0].replace("&amp;", "&") for link in re.findall(r'href="([^"]*)"', response.text))
        queue += [link for link in links if link.startswith(within) and not _SKIPPED_LINKS.search(link)]
    return pages


@pytest.mark.parametrize(("member", "side"), [("anna", "seller"), ("bert", "buyer")])
async def test_order_pages_render_in_every_state(market: OrderEnvironment, member: str, side: str) -> None:
    place_orders(market, HISTORIES)
    market.send_event("anna", unpaid := market.buy(("salt", 1)), "accept")
    market.send_event("anna", unpaid, "shipment")
    market.post.execute("anna", rpc(CloseOrder), order=unpaid)
    place_other_kinds(market)
    orders = market.list_orders(member, side=side)["orders"]
    unseen = {"new"} if side == "buyer" else {"new", "requested"}  # a seller's node answers a request at once
    assert {order["status"] for order in orders} == set(OrderStatus) - unseen
    unseen = {"overdue", "written_off"} if side == "buyer" else {"overdue"}
    assert {order["payment_status"] for order in orders} == set(get_args(PaymentStatusName)) - unseen
    assert ("Purchases that need your attention" in get_tasks(market.net[member].context)) == (side == "buyer")
    async with serve_member(market.net, member) as node:
        session = await log_in_admin(node)
        paths = [f"/admin/orders?side={side}&status={name}" for name in ("", "quotes")]
        pages = await crawl(session, *paths, within="/admin/orders/")
        assert {f"/admin/orders/{order['id']}?side={side}" for order in orders} <= set(pages)
        for html in pages.values():
            assert "bank:31a43aefc5" not in html
            assert "quote requested" not in html.lower()
        if side == "buyer":
            parse_page(await node.get(f"/order/{GUEST_TOKEN}"))
            return
        selection = ",".join(order["id"] for order in orders)
        assert "Invalid" not in parse_page(await session.get(f"/admin/orders/bulk/print?orders={selection}")).text
        invoiced = next(order["id"] for order in orders if order["payment_status"] == "paid")
        for action, message in (("invoice", "nothing to invoice"), ("credit_note", "nothing to credit")):
            assert message in (await session.post_form(f"/admin/orders/{invoiced}", action=action, side=side)).text
        market.net.clock.tick(minutes=15 * 24 * 60)
        session = await log_in_admin(node)
        overdue, *_ = (await node.perform(rpc(ListOrders), payment="overdue"))["orders"]
        assert "overdue" in parse_page(await session.get(f"/admin/orders/{overdue['id']}")).text


def list_submitted_buttons(html: str, target: str) -> list[dict[str, str]]:
    """Return what each distinct button of the forms for *target* submits, or one empty submission."""
    forms = "".join(re.findall(rf'method="post" action="{re.escape(target)}".*?</form>', html, re.DOTALL))
    buttons = [button for button in re.findall("<button[^>]*>", forms) if "formaction" not in button]
    fields = {tuple(re.findall(r'name="(\w+)"\s+value="([^"]*)"', button)) for button in buttons}
    return [dict(pairs) for pairs in sorted(fields)] or [{}]


async def test_each_role_is_offered_only_what_it_may_use(market: OrderEnvironment) -> None:
    place_orders(market, [[], SHIPPED])
    async with serve_member(market.net) as node:
        pages = await crawl(await log_in_as(node, Role.OWNER), "/admin")
        assert "coopnode " not in re.sub(r"<[^>]*>", "", pages["/admin"]), "no shell commands on the dashboard"
        routes = {route.resource.canonical for route in create_app(node.node).router.routes() if route.resource}
        assert len({url.partition("?")[0] for url in pages} & routes) > 30
        sessions = {role: await log_in_as(node, role) for role in Role if role is not Role.OWNER}
        # All look before anyone submits a form, which may change the orders.
        seen = {role: "".join((await crawl(session, "/admin")).values()) for role, session in sessions.items()}
        for role, html in seen.items():
            session = sessions[role]
            for target in sorted(set(re.findall(r'(?:method="post" |form)action="(/admin[^"#]*)', html))):
                # Left out: forms with side effects, and those whose permission depends on their fields.
                if not re.search(r"logout|/account|restart|invoice-settings|/orders/[0-9a-f]{32}$", target):
                    for fields in list_submitted_buttons(html, target):
                        assert (await session.post_form(target, None, **fields)).status != 403, (role, target, fields)
            assert ("Accept order</button>" in html) == (role in (Role.MANAGER, Role.FULFILLMENT, Role.CASHIER))
            assert ("Mark as paid</button>" in html) == (role in (Role.MANAGER, Role.ACCOUNTANT, Role.CASHIER))


async def test_vote_pages_render_in_every_state(net: InMemoryCoop) -> None:
    everyone = ("anna", "bert", "carl", "dora")
    net.create_coop(*everyone)
    yes = dict.fromkeys(everyone, "yes")
    for fee_bp in (40, 60):
        run_poll(
            net, dict.fromkeys(everyone, fee_bp), method="number", effect={"kind": "set_by_median", "name": "fee_bp"}
        )
    run_poll(net, dict.fromkeys(everyone, "no"))
    run_poll(net, yes, effect={"kind": "set_rule", "decision": "ordinary", "rule": [0, 1_000, [1, 2], [1, 2], 0]})
    run_poll(net, {})
    dora = net["dora"].member_id.hex()
    others = dict.fromkeys(everyone[:3], "yes")
    run_poll(net, others, effect={"kind": "suspend", "member": dora, "for_ms": 1_000})
    for decision, threshold in (("expulsion", [3, 4]), ("number", [1, 2])):  # these now take effect after an hour
        rule = [0, 1_000, [0, 1], threshold, 3_600_000]
        run_poll(net, yes, effect={"kind": "set_rule", "decision": decision, "rule": rule})
    run_poll(net, dict.fromkeys(everyone, 80), method="number", effect={"kind": "set_by_median", "name": "fee_bp"})
    expulsion = run_poll(net, others, effect={"kind": "expel", "member": dora})
    run_poll(net, others, "dora", effect={"kind": "appeal", "poll": expulsion})
    net.run_operation("anna", rpc(WithdrawProposal), proposal=open_poll(net, opens="1h"))
    open_poll(net, opens="1h")
    open_poll(net, window_ms=3_600_000)
    open_poll(net)
    net.offline = set(everyone[1:])
    advance_time(net, 5)
    net.run_operation("anna", rpc(CreateProposal), title="Not recorded yet")
    async with serve_member(net) as node:
        session = await log_in_admin(node)
        proposals = (await node.json("/api/v1/proposals"))["proposals"]
        assert {proposal["state"] for proposal in proposals} == set(get_args(ProposalStateName))
        for path in ("/admin", "/admin/proxy", "/votes"):
            parse_page(await session.get(path))
        for proposal in proposals:
            parse_page(await node.get(f"/votes/{proposal['id']}"))
            parse_page(await session.get(f"/votes/{proposal['id']}"))
            parse_page(await session.get(f"/admin/votes/{proposal['id']}/amend"))
