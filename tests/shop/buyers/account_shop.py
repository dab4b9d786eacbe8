"""A running shop where buyers sign in and order."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from coopnode.shop.cart import checkout_service
from tests.support.buyer_browser import BuyerBrowser, enable_email
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import LocalCoop, RunningNode, running_node

GIL = "gil@example.org"


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = create_default_coop(tmp_path)
    yield local_coop
    local_coop.close()


@pytest.fixture
async def shop(coop: LocalCoop, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RunningNode]:
    monkeypatch.setattr(checkout_service, "SELLER_WAIT_MS", 0)
    async with running_node(coop.shops[0]) as node:
        enable_email(node)
        yield node


async def buy_flour(browser: BuyerBrowser, email: str) -> str:
    await browser.add_to_cart((browser.shop.node.context.member_id.hex(), "w1", 2))
    return str((await browser.check_out(email=email)).headers["Location"]).partition("?")[0]
