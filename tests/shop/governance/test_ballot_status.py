"""The pages tell a voter whether their ballot has been received and whether it counted."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import aiohttp
import pytest

from coopnode.node.governance.ballot_status import get_ballot_status
from coopnode.node.governance.rpc_schemas import CastBallot, CreateProposal, GetProposal
from coopnode.node.p2p import anti_entropy, ballot_confirmation, dialer
from coopnode.protocol.governance.statements import decode_statement
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop
from tests.support.network import run_cluster, wait_until
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.voting import advance_time, cast_ballots, heal_network, open_poll, partition_network
from tests.support.web_harness import RunningNode

pytestmark = pytest.mark.batch
FOUR = ("anna", "bert", "carl", "dora")
WARNING = "Your ballot has not reached"


def get_status(net: InMemoryCoop, name: str, poll: str) -> dict[str, Any]:
    return dict(net.run_operation(name, rpc(GetProposal), proposal=poll)["own_ballot"])


async def test_voter_is_told_which_ballot_counted(net: InMemoryCoop) -> None:
    net.create_coop(*FOUR)
    lost = open_poll(net, window_ms=5_000)
    changed = open_poll(net, window_ms=5_000)
    cast_ballots(net, changed, dora="yes")
    partition_network(net, "abc", "d")
    cast_ballots(net, lost, anna="yes", dora="no")
    cast_ballots(net, changed, dora="no")
    advance_time(net, 10)
    assert (
        get_status(net, "dora", lost)["text"] == f"{WARNING} anna, bert, carl and may not count: check the final count."
    )
    heal_network(net)
    assert [get_status(net, name, lost)["stage"] for name in FOUR] == ["counted", "not_cast", "not_cast", "not_counted"]
    assert get_status(net, "dora", changed)["stage"] == "counted_unknown", "dora's node lacks the counted ballot"

    poll_id = bytes.fromhex(changed)
    counted = net["anna"].context.database.read(lambda tx: tx.poll_archive.list_statements(poll_id, "ballot"))
    net["dora"].context.write(lambda tx: tx.poll_archive.add_statements(poll_id, map(decode_statement, counted)))
    async with serve_member(net, "dora") as node:
        admin = await log_in_admin(node)
        assert "Your ballot did not count" in parse_page(await admin.get(f"/votes/{lost}")).text
        assert "includes your earlier ballot: yes." in parse_page(await admin.get(f"/votes/{changed}")).text
        assert "Your ballot" not in parse_page(await node.get(f"/votes/{lost}")).text, "a visitor is not told"


async def test_running_node_warns_until_it_reaches_the_teller(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(anti_entropy, "ANTI_ENTROPY_INTERVAL_MS", 3_600_000)
    async with run_cluster(tmp_path) as cluster, aiohttp.ClientSession() as client:
        anna, bert = await cluster.create_coop("anna", "bert")
        poll = (await anna.node.execute(CreateProposal("A van?", window_ms=3_600_000))).id

        def get_stage() -> str:
            return bert.context.database.read(get_ballot_status, bert.context, bytes.fromhex(poll)).stage

        await wait_until(lambda: all(node.context.require_state().polls for node in (anna, bert)))
        await bert.node.execute(CastBallot(poll, "yes"))
        await wait_until(lambda: get_stage() == "delivered", "for the confirmation over the open connection")

        # From here on the two are not neighbors, as in a large co-op.
        monkeypatch.setattr(dialer.PeerDialer, "dial_missing_peers", lambda self: None)
        bert = await cluster.restart("bert")
        assert get_stage() == "delivered", "confirmations survive a restart"
        admin = await log_in_admin(RunningNode(bert.node, bert.node.url, client))
        with monkeypatch.context() as patch:
            patch.setattr(ballot_confirmation, "MAX_POLLS", 1)
            assert (await admin.post_form(f"/admin/votes/{poll}/ballot", choice="no")).status == 303
        for path in (f"/votes/{poll}", "/admin"):
            assert f"{WARNING} anna yet" in parse_page(await admin.get(path)).text

        monkeypatch.setattr(ballot_confirmation, "is_full_mesh", lambda member_count: False)
        await wait_until(lambda: get_stage() == "delivered", "for the visit")
        assert [ballot.choice for ballot in (await anna.node.execute(GetProposal(poll))).ballots] == ["no"]
        assert WARNING not in parse_page(await admin.get("/admin")).text
