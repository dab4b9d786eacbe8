"""Checks of open ballots (core.md §12)."""

from __future__ import annotations

import asyncio
import os
from copy import copy

from tests.conformance.live.checks import Phase, check
from tests.conformance.live.expectations import InconclusiveError, expect, wait_for
from tests.conformance.live.members import DAY_MS, Fields, get_id, now_ms
from tests.conformance.live.node import NodeUnderTest


async def _open_amended_poll(node: NodeUnderTest) -> bytes:
    teller = node.chain.teller
    wording = {"title": "Open on Sundays?", "options": [], "seats": 1, "effect": {"kind": "resolve"}}
    proposal = teller.sign_statement(
        "proposal",
        text="",
        method="yes_no",
        window_ms=DAY_MS,
        hidden=False,
        review_ms=0,
        salt=os.urandom(16),
        **wording,
    )
    proposal_id = get_id(proposal)
    amendment = teller.sign_statement(
        "amendment", proposal=proposal_id, base=proposal_id, text="Until noon.", salt=os.urandom(16), **wording
    )
    node.chain.add_block({"kind": "open", "proposal": proposal, "seconds": []})
    fork = copy(node.chain)
    for chain in (node.chain, fork):
        chain.add_block({"kind": "amendment", "statement": amendment}, time_ms=chain.state.time_ms)
    if not node.operator.is_full_node:  # which would rightly take it for a fork of the chain
        node.chain.discarded = fork.certificates[-1:]
    await asyncio.sleep((node.chain.state.polls[proposal_id]["opens"] - now_ms()) / 1000)
    await node.announce_block()
    return proposal_id


async def _cast(node: NodeUnderTest, proposal_id: bytes, choice: str) -> Fields:
    def list_ballots() -> list[Fields]:
        return [ballot for ballot in node.list_statements("ballot") if ballot["choice"] == choice]

    await node.operator.vote(proposal_id.hex(), choice)
    ballot = (await wait_for(list_ballots, f"a ballot with the choice `{choice}`", "12.2.1"))[-1]
    expect(ballot["proposal"] == proposal_id, "its ballot names another proposal", "12.2.1")
    is_misled = node.chain.discarded and ballot.get("version") == 2
    expect(not is_misled, "it counted the amendment in a discarded block", "12.1.1")
    expect(ballot.get("version") == 1, f"after one amendment, its ballot has version {ballot.get('version')}", "12.2.2")
    expect(ballot["epoch"] >= node.chain.state.members[node.id]["epoch"], "its ballot has an old epoch", "12.2.3")
    return ballot


@check("12.2.1", "12.2.2", "12.2.3", "12.2.4", phase=Phase.VOTING)
async def vote(node: NodeUnderTest) -> None:
    """Casts a valid ballot on an amended proposal, and replaces it with one that names the first."""
    proposal_id = await _open_amended_poll(node)
    first = await _cast(node, proposal_id, "yes")
    expect(not first.get("earlier"), "its first ballot names earlier ones", "12.2.4")
    second = await _cast(node, proposal_id, "no")
    expect(second.get("earlier") == first["id"], "its second ballot does not name the first", "12.2.4")
    expect(second["order"] > first["order"], "its second ballot does not supersede the first", "3.6.1")


@check("12.1.1", phase=Phase.VOTING, sellers=True)
async def discarded_block(node: NodeUnderTest) -> None:
    """Ignores an amendment in a block that is not on the proved chain."""
    if not node.chain.discarded:
        await _cast(node, await _open_amended_poll(node), "yes")
    elif not node.list_statements("ballot"):
        raise InconclusiveError("it cast no ballot")
