"""The reference of the public API agrees with its routes, fields and limits."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import coopnode
from coopnode.common.config import NodeConfig
from coopnode.common.schemas import MAX_LIMIT, MAX_OFFSET, MAX_ROWS
from coopnode.node.catalog.queries import LISTING_FIELDS, PROFILE_FIELDS
from coopnode.node.governance.rpc_schemas import CastBallot, CommentOnProposal, CreateProposal
from coopnode.node.server import app, request_bodies
from coopnode.node.server.api import catalog, chain_and_joining
from coopnode.node.server.middleware import responses
from coopnode.node.state import rpc as core_rpc
from tests.node.server.api.sample_catalog import READ_PATHS, coop, solo_node
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode, listing_record, stock_record
from tests.tools.reference_pages import render_http_api

__all__ = ["coop", "solo_node"]


def raised_problem_types() -> set[str]:
    sources = (Path(str(module.__file__)) for module in (catalog, app, chain_and_joining, core_rpc, responses))
    return {kind for source in sources for kind in re.findall(r'\bcode="([a-z_]+)"', source.read_text("utf-8"))}


def api_docs() -> str:
    guide = Path(coopnode.__file__).parents[1] / "docs" / "reference" / "using-the-api.md"
    return guide.read_text("utf-8") + render_http_api()


async def test_routes_match_the_documentation(solo_node: RunningNode) -> None:
    application = app.create_app(solo_node.node)
    served = {
        (route.method, re.sub(r":[^}]*", "", route.resource.canonical))
        for route in application.router.routes()
        if route.resource is not None and route.method not in ("HEAD", "OPTIONS")
    }
    documented_routes = {
        (method, path)
        for method, path in re.findall(r"^(?:#+|-) `(GET|POST|PUT|PATCH|DELETE) ([^`?]+)", api_docs(), re.MULTILINE)
    }
    assert documented_routes == served


async def test_every_field_and_problem_type_is_documented(solo_node: RunningNode) -> None:
    await solo_node.publish(
        listing_record("s", "Saw", price_minor=1, currency="EUR"), stock_record("s", updated_at_ms=1, quantity_milli=1)
    )
    poll = await solo_node.perform(rpc(CreateProposal), title="Fee", window_ms=60_000)
    await solo_node.perform(rpc(CommentOnProposal), proposal=poll["id"], text="Too low.")
    await wait_until_open(solo_node, poll["id"])
    await solo_node.perform(rpc(CastBallot), proposal=poll["id"], choice="yes")
    names = {*LISTING_FIELDS, *PROFILE_FIELDS, *json_keys(await solo_node.json(f"/api/v1/proposals/{poll['id']}"))}
    for path in READ_PATHS:
        names |= json_keys(await solo_node.json(path))
    text = api_docs()
    assert [name for name in sorted(names) if f"`{name}`" not in text] == []
    kinds = raised_problem_types() | {kind for kind, _ in responses.HTTP_PROBLEMS.values()}
    kinds |= {"internal", "storage", "search_index", "bad_input", "conflict", "bad_request"}
    kinds |= {"too_many_requests"}
    assert [kind for kind in sorted(kinds) if f"`{kind}`" not in text] == []


async def wait_until_open(node: RunningNode, poll: str) -> None:
    """Let the only member finalize the block that opens a poll."""
    for _ in range(5):
        await node.node.run_action(lambda tx: node.node.context.process_pending(tx))
    assert (await node.json(f"/api/v1/proposals/{poll}"))["state"] == "open"


def json_keys(value: Any) -> set[str]:
    """Return all keys in a JSON value, recursively."""
    if isinstance(value, dict):
        return set(value).union(*(json_keys(child) for child in value.values()))
    if isinstance(value, list):
        return set().union(*(json_keys(child) for child in value))
    return set()


async def test_documented_limits_match_the_code() -> None:
    text = api_docs()
    for number in (
        NodeConfig().requests_per_minute,
        responses.MAX_URL_BYTES,
        MAX_LIMIT,
        MAX_OFFSET,
        MAX_ROWS,
        request_bodies.MAX_BODY_BYTES,
    ):
        assert f"{number:,}" in text, number
