"""Calls every admin route in the router as every role and as a stranger.

The expected access is written by hand and does not use `coopnode.common.permissions`. A route that no row covers
is held to what its operation declares.
"""

from __future__ import annotations

import inspect
import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from coopnode.common.permissions import Role, get_permissions
from coopnode.common.rpc import DeclaredOperation, list_required_permissions
from coopnode.node.server.app import create_app
from coopnode.shop.orders.rpc_schemas import GetOrder, SubmitOrderAction
from coopnode.shop.users.rpc_schemas import AddUser
from tests.support.admin_session import AdminSession, is_confirmation, is_denied, start_session
from tests.support.order_environment import create_environment
from tests.support.served_members import serve_member
from tests.support.web_harness import LocalCoop, RunningNode, running_node

pytestmark = pytest.mark.also_hosted


USERS = {
    "O": (Role.OWNER, False),
    "M": (Role.MANAGER, False),
    "F": (Role.FULFILLMENT, False),
    "C": (Role.CATALOG, False),
    "A": (Role.ACCOUNTANT, False),
    "V": (Role.CATALOG, True),
}
"""Each role without the right to vote, and V, a catalog editor who has it."""
ALL = "OMFCAV"
FRESH = "!"
ACCESS = {
    # Path: (who may GET, who may POST). The longest prefix applies; "=" asks for the exact path, and "!" marks forms
    # that need fresh authentication.
    "=/admin": (ALL, ""),
    "/admin/account": (ALL, ALL + FRESH),
    "/admin/account/sessions": ("", ALL),
    "/admin/confirm": ("", ALL),
    "/admin/logout": ("", ALL),
    "/admin/users": ("OM", "O!"),
    "/admin/audit-log": ("O", ""),
    # Products
    "/admin/stock": (ALL, "OMCV"),
    "/admin/stock/quantity": ("", "OMFCV"),
    "/admin/stock/receipt": ("OMFCV", "OMFCV"),
    "/admin/stock/count": ("OMFCV", "OMFCV"),
    "/admin/stock/waste": ("OMFCV", "OMFCV"),
    "/admin/stock/bulk/set_stock": ("", "OMFCV"),
    "/admin/stock/import": ("OMCV", "OMCV"),
    "/admin/feeds": ("OMCV", "OMCV"),
    "=/admin/feeds": ("OMCV", "OMCV!"),
    "/admin/food-hubs": (ALL, ""),
    "/admin/categories": (ALL, "OMCV"),
    "/admin/discounts": ("OMCAV", "OMCV"),
    "/admin/campaigns": ("OMA", "OM"),
    "/admin/campaigns/{campaign}/propose": ("", "V"),
    "/admin/advertisements": ("OMV", "V"),
    "/admin/discounts/codes": ("OMA", "OM"),
    "/admin/price-lists": ("OMA", "OM"),
    "/admin/storefront": ("", "OMCV"),
    "/admin/storefronts": ("OMCAV", "OMCV"),
    "/admin/storefronts/items": ("OMCV", "OMCV"),
    "=/admin/storefronts/license": ("", "OMCV!"),
    "/admin/storefronts/dispute": ("", "OMA"),
    "/admin/storefronts/mark-paid": ("", "OMA"),
    # Orders. The form of an order checks a permission for each action; see test_users.py.
    "/admin/orders": ("OMFA", "OMF"),
    "=/admin/orders/{order}": ("OMFA", "OMFA"),
    "/admin/orders/{order}/edit": ("OMF", "OMF"),
    "/admin/orders/{order}/customer": ("OMF", "OMF"),
    "/admin/orders/empties": ("OMF", "OMF"),
    "/admin/orders/new": ("OMF", "OMF"),
    "/admin/orders/{order}/quote": ("OM", "OM"),
    "/admin/orders/export": ("OMA", ""),
    "/admin/orders/{order}/erase": ("", "OM"),
    "/admin/orders/{order}/honor": ("", "OM"),
    "/admin/orders/{order}/separate": ("", "OMF"),
    "/admin/orders/{order}/close": ("", "OM"),  # Fulfillment may only close what was not collected.
    "/admin/orders/{order}/write-off": ("", "OMA"),
    "/admin/orders/{order}/refund": ("", "OMA"),
    "/admin/orders/{order}/invoice": ("", "OMA"),
    "/admin/orders/{order}/exemption": ("OMA", "OM"),
    "/admin/orders/{order}/new-invoice": ("OMA", "OMA"),
    "/admin/orders/shortage": ("OMF", "OMF"),
    "/admin/orders/bulk": ("OMF", "OMF"),
    "/admin/orders/bulk/confirm-payment": ("OMA", "OMA"),
    "/admin/orders/bulk/credit": ("OMA", "OMA"),
    "/admin/orders/bulk/deliver-paid": ("OM", "OM"),
    "/admin/orders/bulk/invoice": ("OMA", "OMA"),
    "/admin/orders/bulk/refund": ("OMA", "OMA"),
    "/admin/orders/bulk/remind": ("OMA", "OMA"),
    "/admin/orders/bulk/print": ("OMFA", "OMFA"),
    # Money
    "/admin/payments": ("OMA", "O!"),
    **{f"/admin/payments/joint/{name}": ("OMA", "OMA") for name in ("revoke", "stop", "received", "{reference}")},
    "/admin/payments/joint/accept": ("", "O"),
    "/admin/sales": ("OMA", ""),
    "/admin/bank": ("OMA", "OMA"),
    "/admin/bills": ("OMA", "OMA"),
    "/admin/books": ("OMA", "OMA"),
    "/admin/bank/settle": ("", "OM"),
    "/admin/customers": ("OMA", "OMA"),
    "/admin/taxes": ("OMA", "OMA"),
    "/admin/invoice-settings": ("OMA", "OMA"),
    "/admin/ownership": ("OMA", "OMA"),
    "/admin/treasury": ("OMA", "OMA"),
    "/admin/treasury/account": ("", "O!"),
    "/admin/treasury/direct-debit/grant": ("", "O!"),
    "/admin/treasury/direct-debit/setup": ("", "O!"),
    # Purchasing
    "/admin/shopping-lists": ("OMA", "OM"),
    "/admin/suppliers": ("OMA", "OM"),
    "/admin/reorder": ("OMA", "OM"),
    "/admin/subscribers": ("OMFA", ""),
    "/admin/standing-orders": ("OMA", "OM"),
    "/admin/group-buys": ("OMA", "OM"),
    "/admin/rfqs": ("OMA", "OM"),
    "/admin/rooms": ("OMA", "OM"),
    "/admin/calendar": ("", "OM"),
    # Governance
    "/admin/propose": ("V", "V"),
    "/admin/votes": ("V", "V"),
    "/admin/votes/{id}/export": ("OMV", ""),
    "/admin/proxy": ("V", "V"),
    "/admin/continue": ("OMV", ""),
    "/admin/continue/call": ("", "V"),
    "/admin/continue/follow": ("", "O!"),
    "/admin/guides": ("V", "V"),
    "/admin/branding": ("OMV", "V"),
    "/admin/partners": ("OMV", "V"),
    "/admin/partners/check": ("", "OMV"),
    "/admin/partners/disable": ("", "OM"),
    "/admin/partners/enable": ("", "OM"),
    "/admin/brands": ("OMV", "V"),
    "/admin/membership": ("OMV", "V"),
    "/admin/membership/leave": ("", "O!"),
    "/admin/coop": (ALL, "V"),
    "/admin/invitations": ("V", "V"),
    "/admin/successor": ("OMV", ""),  # moving needs an owner with the right to vote; see test_users.py
    "/admin/successor/invite": ("", "V"),
    "/admin/moderation": ("OM", "OM"),
    "/admin/moderation/hold": ("", "V"),
    # Settings
    "/admin/features": ("OM", "OM"),
    "/admin/jobs": ("OM", "OM"),
    "/admin/jobs/discard": ("", "O"),
    "/admin/health": ("OM", "OM"),
    "/admin/pages": ("OM", "OM"),
    "/admin/profile": ("OM", "OM"),
    "/admin/testimonials": ("", "OM"),
    "/admin/shipping": ("OM", "OM"),
    "/admin/places": ("OM", "OM"),
    "/admin/delivery-days": ("OM", "OM"),
    "/admin/pickup-routes": ("OM", "OM"),
    "/admin/pickup-routes/deliveries": ("OMFA", ""),
    "/admin/peers": ("OM", ""),
    "/admin/recover": ("OM", "O"),
    "/admin/recover/add-orders": ("", "O"),
    "/admin/recover/confirm": ("", "O"),
    "/admin/recover/dismiss": ("", "O"),
    "/admin/recover/rewind": ("", "O!"),
    "/admin/recover/follow": ("", "O!"),
    "/admin/keys": ("O", "O!"),
    "/admin/guests": ("OM", "OM"),
    "/admin/checklist": ("", "OM"),
    "/admin/legal": ("OM", "OM"),
    "=/admin/settings": (ALL, ""),
    "/admin/settings": ("O", "O!"),
    "/admin/settings/general": ("OM", "OM"),
    "/admin/settings/restart": ("", "OM"),
    "/admin/settings/confirm": ("", "O"),
    "/admin/settings/email/test": ("", "O"),
    "/admin/settings/backups/test": ("", "O"),
    "/admin/settings/address/test": ("", "O"),
    "/admin/move": ("O", "O!"),
    "/admin/hosting": ("O", "O!"),
    "/admin/tokens": ("O", "O!"),
    "/admin/webhooks": ("O", "O!"),
    "/admin/webhooks/test": ("", "O"),
    "/admin/webhooks/redeliver": ("", "O"),
}
PATH_VALUES = {
    "decision": ["ignore"],
    "action": ["grant", "import", "login", "setup"],
    "kind": ["order", "packing-slip"],
}
"""Candidates for path parameters that must match a pattern."""


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = LocalCoop(tmp_path)
    async with running_node(coop.create("Anna's Tools")[0]) as server:
        yield server
    coop.close()


def list_admin_routes(node: RunningNode) -> list[tuple[str, str, str, DeclaredOperation]]:
    """Return the method, the pattern, a matching path and the operation of each route, with the logout last."""
    routes = []
    for route in create_app(node.node).router.routes():
        assert route.resource is not None
        pattern = route.resource.canonical
        regex = route.resource.get_info().get("pattern")
        if route.method == "HEAD" or not f"{pattern}/".startswith("/admin/"):
            continue
        paths = [pattern]
        for name in re.findall(r"{(\w+)}", pattern):
            paths = [path.replace(f"{{{name}}}", value) for path in paths for value in PATH_VALUES.get(name, ["1"])]
        paths = [path for path in paths if regex is None or regex.fullmatch(path)]
        assert paths, f"add a value for {pattern} to PATH_VALUES"
        operation = inspect.getclosurevars(route.handler).nonlocals["operation"]  # only `AdminAuth` routes have one
        routes += [(route.method, pattern, path, operation) for path in paths]
    return sorted(routes, key=lambda route: route[1] == "/admin/logout")


def get_declared_access(operation: DeclaredOperation) -> str:
    required = set(list_required_permissions(operation))
    letters = [
        letter for letter, (role, can_vote) in USERS.items() if required <= get_permissions(role, can_vote=can_vote)
    ]
    return "".join(letters) + FRESH * bool(letters and operation.sensitive_action)


def get_expected_access(method: str, pattern: str) -> str | None:
    prefixes = [prefix for prefix in ACCESS if f"{pattern}/".startswith(f"{prefix}/")]
    row = ACCESS.get(f"={pattern}") or ACCESS.get(max(prefixes, key=len, default=""))
    return None if row is None else row[method == "POST"]


async def test_every_admin_route_admits_only_its_roles(node: RunningNode) -> None:
    sessions = {}
    for letter, (role, can_vote) in USERS.items():
        await node.node.execute(AddUser(letter, role, can_vote))
        sessions[letter] = await start_session(node, letter.lower())
    routes = list_admin_routes(node)
    mismatches = []
    assert len(routes) > 140
    for method, pattern, path, operation in routes:
        stranger = await node.request(method, path, headers={"Origin": node.url})
        is_sent_to_login = stranger.status == 303 and stranger.headers["Location"].startswith("/login?")
        assert is_sent_to_login if method == "GET" else stranger.status == 401, f"{method} {path}"
        responses = {
            letter: await (session.get(path) if method == "GET" else session.post_form(path))
            for letter, session in sessions.items()
        }
        admitted = {letter: response for letter, response in responses.items() if not is_denied(response)}
        actual = "".join(admitted) + FRESH * any(map(is_confirmation, admitted.values()))
        expected = get_expected_access(method, pattern)
        if expected is None:
            expected = get_declared_access(operation)
        statuses = {response.status for response in admitted.values()}
        if actual != expected or 500 in statuses:
            mismatches.append(f"{method} {pattern}: expected {expected}, admitted {actual} with {statuses}")
    assert not mismatches, "\n".join(mismatches)


async def test_fulfillment_sees_neither_purchases_nor_the_accounting_export(tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    order = f"/admin/orders/{market.buy()}"
    paths = (order, f"{order}/order", "/admin/orders?side=buyer")
    exports = ("/admin/orders/export?side=buyer", "/admin/books")
    async with serve_member(market.net, "bert") as node:
        for role, status in ((Role.FULFILLMENT, 403), (Role.ACCOUNTANT, 200)):
            await node.node.execute(AddUser(role, role))
            session = await start_session(node, role)
            for path in (*paths, *exports):
                assert (await session.get(path)).status == status, (role, path)
    market.net.close()


async def test_fulfillment_changes_quantities_but_no_price(tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    order = market.buy()
    path = f"/admin/orders/{order}"
    price_fields = {"discount": "100%", "shipping_fee": "0", "keep_prices": "1", "price0": "0.01"}
    async with serve_member(market.net, "anna") as node:
        await node.node.execute(AddUser("packer", Role.FULFILLMENT))
        session = await start_session(node, "packer")
        before = await node.node.execute(GetOrder(order))
        form = {"currency": "EUR", "version": str(before.version), "side": "seller"}
        page = (await session.get(f"{path}/edit")).text
        for name, value in price_fields.items():
            assert f'name="{name}"' not in page
            assert is_denied(await session.post_form(f"{path}/edit", **form, **{name: value}))
        assert (await session.post_form(path, **form, action="amend", amount="1")).status == 400
        assert (await node.node.execute(GetOrder(order))).total == before.total
        assert (await session.post_form(f"{path}/edit", **form, sku0="flour", quantity0="1")).status == 303
        assert (await node.node.execute(GetOrder(order))).total != before.total
    market.net.close()


@pytest.mark.parametrize(("shipment", "status"), [("ready", 303), ("shipped", 400), ("delivered", 400)])
async def test_fulfillment_closes_an_order_only_before_its_handover(tmp_path: Path, shipment: str, status: int) -> None:
    market = create_environment(tmp_path)
    order = market.buy()
    path = f"/admin/orders/{order}"
    async with serve_member(market.net, "anna") as node:
        await node.node.execute(AddUser("packer", Role.FULFILLMENT))
        await node.node.execute(SubmitOrderAction(order=order, action="shipment", data={"status": shipment}))
        session = await start_session(node, "packer")
        assert ("only_before_handover" in (await session.get(path)).text) == (shipment == "ready")
        assert is_denied(await session.post_form(f"{path}/close", not_collected="1"))
        assert (await session.post_form(f"{path}/close", not_collected="1", only_before_handover="1")).status == status
    market.net.close()


async def test_settings_overview_links_to_exactly_the_pages_that_a_role_may_open(node: RunningNode) -> None:
    async def list_links(session: AdminSession) -> list[str]:
        main = (await session.get("/admin/settings")).text.partition("<main")[2]
        return re.findall(r'<li><a href="([^"]+)"', main)

    await node.node.execute(AddUser("ada", Role.ACCOUNTANT))
    owner = await start_session(node, "owner")
    accountant = await start_session(node, "ada")
    paths = await list_links(owner)
    assert {(await owner.get(path)).status for path in paths} == {200}
    allowed = [path for path in paths if not is_denied(await accountant.get(path))]
    assert await list_links(accountant) == allowed
    assert ("/admin/taxes" in allowed, "/admin/keys" in allowed) == (True, False)
