"""Personal data and access tokens never reach the log, even when requests fail."""

from __future__ import annotations

import io
import logging
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common import logging as logging_module
from coopnode.node.server import app
from coopnode.shop.cart import checkout_service
from tests.support.admin_session import new_login_token, submit_login
from tests.support.guest_browser import GuestBrowser, hidden_fields, member_ids
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import LocalCoop, RunningNode, running_node

CUSTOMER = {
    "name": "Canary Quillfeather",
    "billing_street": "Birdcage Walk 77",
    "billing_postcode": "60606",
    "billing_city": "Featherstead",
    "email": "canary@quill.example",
}
GOAL_FORM = {"problem": "Canaryproblem", "goal": "Canarygoal", "name": "Quillfeather"}
PASSPHRASE = "canary sings at noon"


@pytest.fixture(params=logging_module.LOG_FORMATS)
def log(request: pytest.FixtureRequest) -> Iterator[io.StringIO]:
    """Capture all log output, formatted as with `--verbose`."""
    stream = io.StringIO()
    handler = logging.StreamHandler(stream)
    root = logging.getLogger()
    app_logger = logging.getLogger("coopnode")
    handler.setFormatter(logging_module.RedactingFormatter(request.param))
    before = root.level, app_logger.level
    root.addHandler(handler)
    root.setLevel(logging.DEBUG)
    app_logger.setLevel(logging.DEBUG)
    yield stream
    root.removeHandler(handler)
    root.setLevel(before[0])
    app_logger.setLevel(before[1])


async def request_with_failing_database(node: RunningNode, monkeypatch: pytest.MonkeyPatch, *paths: str) -> None:
    """Request pages while the database raises an error that contains personal data."""

    async def fail(*_: Any, **__: Any) -> None:
        raise ValueError(f"no such person: {CUSTOMER['name']!r}, {CUSTOMER['email']}")

    with monkeypatch.context() as broken:
        broken.setattr(node.node, "read", fail)
        broken.setattr(node.node, "write", fail)
        for path in paths:
            assert (await node.get(path)).status == 500, path


async def test_log_contains_no_personal_data(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, log: io.StringIO) -> None:
    monkeypatch.setattr(checkout_service, "SELLER_WAIT_MS", 0)
    coop = create_default_coop(tmp_path)
    async with running_node(coop.shops[0]) as node:
        guest = GuestBrowser(node)
        members = await member_ids(node)
        await guest.add_to_cart((members["The Mill"], "w1", 2))
        order_response = await guest.post(
            "/cart/checkout", hidden_fields(await guest.page("/cart/checkout")) | CUSTOMER | {"billing_country": "DE"}
        )
        order = str(order_response.headers["Location"]).partition("?")[0]
        goal_response = await guest.post("/goal", GOAL_FORM | {"invite": members["Corner Shop"]})
        room = str(goal_response.headers["Location"]).partition("?")[0]
        token = await new_login_token(node)
        assert (await submit_login(node, passphrase=PASSPHRASE)).status != 303
        for path in (order, room, f"/login/{token}"):
            assert (await node.get(path)).status == 200
        await request_with_failing_database(
            node, monkeypatch, order, room, f"/api/v1/orders/{order.split('/')[-1]}", f"{room}/plan.ics"
        )
        assert (await submit_login(node, token=token)).status == 303
    coop.close()
    text = log.getvalue()
    assert text.count("Request failed") == 4
    assert "/order/{access_token}" in text
    secrets = (order.split("/")[-1], room.split("/")[-1], token, PASSPHRASE, *CUSTOMER.values(), *GOAL_FORM.values())
    assert not [secret for secret in secrets if secret in text]


async def test_every_route_with_a_token_is_redacted(tmp_path: Path) -> None:
    """Derived from the router, so that renaming or adding a route cannot leak its tokens."""
    coop = LocalCoop(tmp_path)
    try:
        async with running_node(coop.create("Anna")[0]) as node:
            routes = {route.resource.canonical for route in app.create_app(node.node).router.routes() if route.resource}
    finally:
        coop.close()
    paths = [path for route in routes if (path := re.sub(r"\{(link|\w*token)\}", "CANARY", route)) != route]
    assert len(paths) > 10
    assert [path for path in paths if "CANARY" in logging_module.redact_text(f"GET {path} failed")] == []
