"""The commands and programs in docs/sellers/till-and-erp.md work as shown."""

from __future__ import annotations

import asyncio
import os
import re
from pathlib import Path
from typing import Any

import pytest

from coopnode.shop.webhooks.webhooks import EVENT_TYPES
from tests.modules.admin_api.api_shop import serve_shop
from tests.shop.webhooks.deliveries import add_endpoint, share_clock
from tests.support.order_environment import OrderEnvironment
from tests.support.web_harness import wait_until
from tests.support.webhooks import WebhookInbox

__all__ = ["share_clock"]
PAGE = (Path(__file__).parents[3] / "docs" / "sellers" / "till-and-erp.md").read_text("utf-8")


def test_every_event_type_is_documented() -> None:
    assert [event for event in EVENT_TYPES if f"`{event}`" not in PAGE] == []


async def test_examples_run(
    market: OrderEnvironment,
    inbox: WebhookInbox,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    secret = add_endpoint(market, inbox.url)
    order = market.buy()
    definition, *commands = re.findall(r"^\$ (api.*)\n(\{.*)?", PAGE, re.M)
    script = "\n".join([definition[0], *(f"{command} -w '\\n%{{http_code}}\\n'" for command, _ in commands)])
    list_orders, receiver = re.findall(r"```python\n(.*?)```", PAGE, re.S)
    async with serve_shop(market) as shop:
        for name, value in {"SHOP": shop.server.url, "TOKEN": shop.token, "ORDER": order, "no_proxy": "*"}.items():
            monkeypatch.setenv(name, value)
        process = await asyncio.create_subprocess_shell(
            script, stdout=asyncio.subprocess.PIPE, cwd=tmp_path, env=os.environ
        )
        lines = (await process.communicate())[0].decode().splitlines()
        await asyncio.to_thread(exec, list_orders, {})
        await wait_until(lambda: bool(inbox.received))
    for (command, shown), body, status in zip(commands, lines[::2], lines[1::2], strict=True):
        assert (status, shown or body) == ("200", body), command
    assert "<Invoice" in (tmp_path / "invoice.xml").read_text("utf-8")
    assert capsys.readouterr().out == "2027-00001 shipped Clara Muster\n"
    names: dict[str, Any] = {}
    exec(receiver, names)
    assert names["receive"](secret, inbox.received[0].body, inbox.received[0].headers) == f"order.placed: {order}"
