"""Serve a member of an in-memory co-op over HTTP."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from tests.support.members import InMemoryCoop
from tests.support.web_harness import MemberNode, RunningNode, running_node, wait_until

MEMBER_NAMES = ("anna", "bert", "carl", "dora")
ALL_YES = dict.fromkeys(MEMBER_NAMES, "yes")


@pytest.fixture
def four_members(net: InMemoryCoop) -> InMemoryCoop:
    """A co-op whose charter chooses full publicity. See test_members_only.py for the default."""
    net.create_coop(*MEMBER_NAMES, policy={"publicity": "public"})
    for name in MEMBER_NAMES:
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))
    return net


@asynccontextmanager
async def serve_member(net: InMemoryCoop, name: str = "anna") -> AsyncIterator[RunningNode]:
    """Run a member's node."""
    async with running_node(MemberNode(net[name].context, net[name].lock)) as node:
        yield node


async def wait_until_poll_opens(node: RunningNode, path: str) -> None:
    poll = bytes.fromhex(path.rpartition("/")[2])
    await wait_until(lambda: poll in node.node.context.require_state().polls)
    poll_state = node.node.context.require_state().polls[poll]
    await wait_until(lambda: node.node.context.env.now_ms() >= poll_state.opens_at_ms)
