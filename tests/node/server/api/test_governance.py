"""The governance API: public results, final versus provisional, and state proofs."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from coopnode.node.governance.rpc_schemas import CommentOnProposal, ConcludeProposal
from coopnode.protocol.governance import state_proofs
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.served_members import ALL_YES, MEMBER_NAMES, four_members, serve_member
from tests.support.voting import advance_time, cast_ballots, open_poll, run_poll
from tests.support.web_harness import RunningNode

__all__ = ["four_members"]


FEE_EFFECT = {"kind": "set_by_median", "name": "fee_bp"}


async def test_open_proposals_are_listed_first_by_deadline(four_members: InMemoryCoop) -> None:
    old = run_poll(four_members, {"anna": "yes", "bert": "no", "carl": "yes"}, title="Old")
    lost = run_poll(four_members, {"anna": "no"}, title="Lost")
    slow = open_poll(four_members, title="Slow", window_ms=90_000)
    quick = open_poll(four_members, title="Quick", window_ms=30_000)
    cast_ballots(four_members, quick, anna="yes")
    async with serve_member(four_members) as node:
        listed = await node.json("/api/v1/proposals")
        subset = await node.json("/api/v1/proposals?limit=1&offset=2")
        detail = await node.json(f"/api/v1/proposals/{old.upper()}")
    assert [(proposal["id"], proposal["state"]) for proposal in listed["proposals"]] == [
        (quick, "open"),
        (slow, "open"),
        (lost, "rejected"),
        (old, "enacted"),
    ]
    assert [proposal["is_final"] for proposal in listed["proposals"]] == [False, False, True, True]
    assert (subset["total"], [proposal["id"] for proposal in subset["proposals"]]) == (4, [lost])
    assert (detail["tally"]["text"], detail["tally"]["turnout"]) == (
        "2 yes, 1 no",
        "3 of 4 voted; quorum of 1 reached",
    )
    assert [(ballot["name"], ballot["choice"]) for ballot in detail["ballots"]] == [
        ("anna", "yes"),
        ("bert", "no"),
        ("carl", "yes"),
    ]
    assert [entry["kind"] for entry in detail["minutes"]] == ["opened", "counted", "enacted"]
    assert detail["minutes"][-1]["block"] == detail["block"]
    assert "own_ballot" not in detail


async def test_hidden_result_is_revealed_after_close(four_members: InMemoryCoop) -> None:
    poll = open_poll(four_members, title="Hidden", hidden=True)
    cast_ballots(four_members, poll, anna="yes", bert="no")
    async with serve_member(four_members) as node:
        hidden = await node.json(f"/api/v1/proposals/{poll}")
        assert set(hidden["tally"]) == {"eligible", "voters", "quorum", "turnout"}
        assert (hidden["tally"]["voters"], hidden["ballots"]) == (2, [])
        before = await node.get(f"/api/v1/proposals/{poll}")
        four_members.clock.tick(minutes=1)
        # The poll closes without a database write; the ETag must still change.
        after = await node.get(f"/api/v1/proposals/{poll}", headers={"If-None-Match": before.headers["ETag"]})
    assert (after.status, after.json()["tally"]["text"]) == (200, "1 yes, 1 no; a tie, which is not a majority")


async def test_policy_value_and_history(four_members: InMemoryCoop) -> None:
    first = run_poll(
        four_members, {"anna": 40, "bert": 60, "carl": 80}, title="Fee", effect=FEE_EFFECT, method="number"
    )
    second = run_poll(four_members, {"anna": 10}, title="Fee again", effect=FEE_EFFECT, method="number")
    async with serve_member(four_members) as node:
        fee = await node.json("/api/v1/policy/fee_bp")
        policies = (await node.json("/api/v1/policy"))["policy"]
        assert (await node.get("/api/v1/policy/nothing")).status == 404
    assert (fee["value"], fee["text"], fee["bounds"]) == (10, "0.1 %", [0, 2000])
    assert [(entry["value"], entry["proposal"]) for entry in fee["history"]] == [(0, None), (60, first), (10, second)]
    assert fee["history"][-1]["block"] == fee["block"]
    history = fee.pop("history")
    assert history
    assert fee in policies


async def test_roster_tellers_charter_and_minutes(four_members: InMemoryCoop) -> None:
    poll = run_poll(four_members, ALL_YES, title="Open on Mondays?")
    async with serve_member(four_members) as node:
        roster = await node.json("/api/v1/roster?limit=3")
        tellers = await node.json("/api/v1/tellers")
        charter = (await node.json("/api/v1/charter"))["charter"]
        minutes = await node.json("/api/v1/minutes?limit=2")
        block = await node.json(f"/api/v1/minutes/{minutes['blocks'][0]['block']}")
        assert (await node.get("/api/v1/minutes/9999")).status == 404
        calendar = await node.get("/api/v1/votes.ics")
    assert (roster["total"], len(roster["members"])) == (4, 3)
    assert {entry["name"] for entry in roster["members"]} < set(MEMBER_NAMES)
    assert roster["members"][0]["status"] == "active"
    assert (tellers["quorum"], len(tellers["tellers"])) == (3, 4)
    assert {"ordinary", "charter", "expulsion"} <= {entry["decision"] for entry in charter}
    assert (minutes["total"], len(minutes["blocks"])) == (9, 2)
    assert block == minutes["blocks"][0]
    assert block["entries"][0]["poll"] == poll
    assert block["entries"][0]["voted"] == list(MEMBER_NAMES)
    assert calendar.headers["Content-Type"] == "text/calendar; charset=utf-8"
    assert calendar.text.startswith("BEGIN:VCALENDAR\r\n")


async def test_state_proofs_verify_against_the_coop_id(four_members: InMemoryCoop) -> None:
    run_poll(four_members, {"anna": 40}, title="Fee", effect=FEE_EFFECT, method="number")
    coop = four_members["anna"].context.require_coop()
    bert = four_members["bert"].member_id
    unknown_id = bytes(20)

    async def fetch_proof(node: RunningNode, path: str) -> state_proofs.VerifiedState:
        async with node.client.get(f"{node.url}/api/v1/proof/{path}") as response:
            assert (response.status, response.content_type) == (200, "application/msgpack")
            return state_proofs.verify_state_proof(await response.read(), coop.coop_id)

    async with serve_member(four_members) as node:
        public_entry = replace(coop.state.members[bert], absent_since_ms=0)
        assert (await fetch_proof(node, f"member/{bert.hex()}")).get_member(bert) == public_entry
        assert (await fetch_proof(node, f"member/{unknown_id.hex()}")).get_member(unknown_id) is None
        fee = await fetch_proof(node, "policy/fee_bp")
        assert (fee.slot, fee.get_policy_entry("fee_bp")) == (
            coop.state.slot,
            coop.state.policy_entries["fee_bp"],
        )
        for path in ("charter/ordinary", "office/Treasurer", f"outcome/{'00' * 32}"):
            assert (await fetch_proof(node, path)).slot == coop.state.slot
        first = await node.client.get(f"{node.url}/api/v1/proof/policy/fee_bp")
        tag = {"If-None-Match": first.headers["ETag"]}
        assert (await node.get("/api/v1/proof/policy/fee_bp", headers=tag)).status == 304
        for path in ("nothing/x", "charter/x", "member/x", "outcome/x"):
            assert (await node.get(f"/api/v1/proof/{path}")).status == 404


async def test_proof_cache_eviction_keeps_proofs_valid(
    four_members: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coopnode.node.server.services.proofs.MAX_CACHED_PROOFS", 1)
    async with serve_member(four_members) as node:
        for name in ("one", "two", "one"):
            async with node.client.get(f"{node.url}/api/v1/proof/office/{name}") as response:
                proof = state_proofs.verify_state_proof(
                    await response.read(), four_members["anna"].context.require_coop().coop_id
                )
            assert proof.get_entry(f"office/{name}".encode()) is None


async def test_proposal_includes_comments_and_outcome(four_members: InMemoryCoop) -> None:
    poll = open_poll(four_members, title="Van")
    four_members.run_operation("bert", rpc(CommentOnProposal), proposal=poll, text="Who drives?")
    cast_ballots(four_members, poll, **ALL_YES)
    advance_time(four_members)
    four_members.run_operation("anna", rpc(ConcludeProposal), proposal=poll, text="Carl does.")
    async with serve_member(four_members, "dora") as node:
        detail: dict[str, Any] = await node.json(f"/api/v1/proposals/{poll}")
    assert [(comment["name"], comment["text"]) for comment in detail["comments"]] == [("bert", "Who drives?")]
    assert (detail["outcome"]["name"], detail["outcome"]["text"]) == ("anna", "Carl does.")
