"""The reference's commands, the getting-started page and a generated client work as shown."""

from __future__ import annotations

import asyncio
import json
import os
import re
import shutil
import sys
from pathlib import Path

import pytest

from coopnode.modules.admin_api.endpoints import ADMIN_ENDPOINTS
from coopnode.modules.api_docs import examples
from coopnode.modules.api_docs.example_requests import ExampleRequest
from coopnode.modules.api_docs.openapi import build_openapi
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.server.api.endpoints import CHANGES, TESTIMONIAL_PROOF, list_endpoints
from coopnode.shop.cart.endpoints import ORDER_INVOICE
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from tests.modules.admin_api.api_shop import serve_shop
from tests.modules.stripe.card_shop import CardShop, card
from tests.shop.payments.conftest import shop
from tests.shop.webhooks.shop import market
from tests.support.members import InMemoryCoop
from tests.support.order_environment import FLOUR, INVOICE_SETTINGS, OrderEnvironment
from tests.support.populated_coop import ORDER_TOKEN, populated_coop
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.web_harness import RunningNode, wait_until

__all__ = ["card", "market", "shop"]
ROOT = Path(__file__).parents[3]


@pytest.fixture(scope="module")
def requests() -> dict[str, ExampleRequest]:
    """The example of each operation."""
    return {
        operation["operationId"]: ExampleRequest.from_operation(method, path, operation)
        for path, methods in build_openapi("1")["paths"].items()
        for method, operation in methods.items()
    }


async def run_script(script: str, node: RunningNode, directory: Path, token: str = "") -> str:
    """Run a Bash script that must succeed, and return its output."""
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    process = await asyncio.create_subprocess_exec(
        *("bash", "-eo", "pipefail", "-c", script),
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        cwd=directory,
        env=os.environ | {"SHOP": node.url, "TOKEN": token, "no_proxy": "*", "PATH": path},
    )
    output = (await process.communicate())[0].decode(errors="replace")
    assert process.returncode == 0, f"{script}\n{output}"
    return output


async def send(request: ExampleRequest, node: RunningNode, directory: Path, token: str = "") -> str:
    return await run_script(f"{request.to_curl()} -sS --fail-with-body", node, directory, token)


def test_every_body_has_an_example_and_every_example_an_operation(requests: dict[str, ExampleRequest]) -> None:
    assert {name for name, request in requests.items() if request.body} == set(examples.BODIES)
    assert set(examples.PARAMETERS) <= set(requests)


async def test_public_examples(net: InMemoryCoop, requests: dict[str, ExampleRequest], tmp_path: Path) -> None:
    async with populated_coop(net) as scene:
        node = scene.node
        await node.perform(rpc(AddListing), sku=examples.SKU, listing=FLOUR, quantity_milli=50_000)
        account = {"kind": "transfer", "account_holder": "Anna Ltd", "iban": INVOICE_SETTINGS["iban"]}
        await node.perform(rpc(AddPaymentMethod), method=account)
        made_up = examples.REQUIRED_PARAMETERS
        values = {
            examples.MEMBER: node.node.context.member_id.hex(),
            examples.PRODUCT_ID: scene.product,
            made_up["id"]: scene.poll,
            made_up["key"]: scene.path_for(TESTIMONIAL_PROOF).rpartition("/")[2],
        }
        invoiced = {
            made_up["access_token"]: ORDER_TOKEN,
            made_up["number"]: scene.invoice,
            examples.ORDER_ID: scene.order,
        }
        for endpoint in list_endpoints():
            request = requests[endpoint.name].substitute(values | (invoiced if endpoint is ORDER_INVOICE else {}))
            if endpoint is CHANGES:  # Its body never ends.
                await run_script(f"{request.to_curl()} --head --fail", node, tmp_path)
                continue
            output = await send(request, node, tmp_path)
            if endpoint.name == "checkout":
                checkout = json.loads(output)
                values[made_up["access_token"]] = checkout["access_token"]
                values[examples.ORDER_ID] = checkout["orders"][0]["id"]
            elif endpoint.name == "room_open":
                values[examples.ROOM_TOKEN] = json.loads(output)["access_token"]


async def test_admin_examples(market: OrderEnvironment, requests: dict[str, ExampleRequest], tmp_path: Path) -> None:
    order = market.buy()
    unwanted = market.buy()
    # The order of declaration otherwise follows the life of a product and of an order.
    positions = {
        "admin_put_product": -1,
        "admin_update_orders": 1,
        "admin_report_shortage": 1,
        "admin_delete_product": 2,
    }
    # These need a card payment and a guest.
    names = [item.name for item in ADMIN_ENDPOINTS if item.name not in ("admin_refund_card", "admin_record_consent")]
    async with serve_shop(market) as api:
        for name in sorted(names, key=lambda name: positions.get(name, 0)):
            values = {examples.ORDER_ID: unwanted if name == "admin_reject_order" else order}
            if name == "admin_withdraw_amendment":
                values[examples.AMENDMENT_ID] = (await api.json(f"GET /orders/{order}"))["pending_amendment"]["id"]
            if name == "admin_set_images":
                values[examples.IMAGE_HASH] = (await api.json(f"GET /products/{examples.SKU}"))["images"][0]
            await send(requests[name].substitute(values), api.server, tmp_path, api.token)


async def test_card_refund_example(card: CardShop, requests: dict[str, ExampleRequest], tmp_path: Path) -> None:
    await card.pay()
    request = requests["admin_refund_card"].substitute({examples.ORDER_ID: card.order})
    async with serve_shop(card.shop) as api:
        await send(request, api.server, tmp_path, api.token)


async def order_flour(shop: OrderEnvironment, script: str, directory: Path, total_minor: int) -> str:
    """Run a script that ends with the address of an order, which must be accepted. Return its output."""
    async with serve_member(shop.net) as node:
        await wait_until(lambda: len(node.node.indexer.stock) > 0)
        output = await run_script(script, node, directory)
        (order,) = (await node.json(f"/api/v1/orders/{output.strip().rpartition('/')[2]}"))["orders"]
    assert (order["status"], order["total"]["minor"]) == ("accepted", total_minor)
    return output


@pytest.mark.skipif(shutil.which("jq") is None, reason="needs jq")
async def test_getting_started_leads_to_a_verified_price_and_an_order(shop: OrderEnvironment, tmp_path: Path) -> None:
    page = (ROOT / "docs/reference/getting-started.md").read_text("utf-8")
    output = await order_flour(shop, "".join(re.findall(r"```bash\n(.*?)```", page, re.S)), tmp_path, 500)
    assert "offers Flour 1 kg for 2.50 EUR" in output


@pytest.mark.slow
async def test_generated_client_searches_verifies_and_orders(shop: OrderEnvironment, tmp_path: Path) -> None:
    directory = shutil.copytree(ROOT / "examples/generated-client", tmp_path / "client")
    generate, order = re.findall(r".*\$SHOP.*", (directory / "order.py").read_text("utf-8"))
    coop_id = shop.net["anna"].context.require_coop().coop_id.hex()
    script = f"{generate} --fail-on-warning\n{order.replace('COOP_ID', coop_id)}"
    assert "Verified: Flour 1 kg for 2.50 EUR" in await order_flour(shop, script, directory, 250)
