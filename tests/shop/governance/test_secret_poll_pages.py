"""The pages and commands of a secret poll, in each of its states."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.admin_session import log_in_admin
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop
from tests.support.network_runner import create_cli_runners
from tests.support.served_members import serve_member
from tests.support.voting import advance_time, get_poll, sync_all

FIVE = ("anna", "bert", "carl", "dora", "emil")


async def test_secret_fee_vote_from_commands_and_pages(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    anna, bert, *_ = create_cli_runners(net, monkeypatch, *FIVE)
    net.run_operation("emil", lambda tx, context: context.publish_contact(tx, []))
    output = anna.run_ok("vote", "propose", "Our fee", "--median", "fee", "--secret", "--closes", "5s")
    assert "This vote is secret." in output
    assert "A unanimous result reveals every vote." in output
    assert "Values on the ballot: 0 %, 0.05 %, 0.1 %," in output
    poll = output.splitlines()[-1]
    advance_time(net, 1)
    assert "your node keeps no record of your choice" in bert.run_ok("vote", "cast", poll, "0.5%")
    async with serve_member(net, "carl") as node:
        admin = await log_in_admin(node)
        response = await admin.get(f"/votes/{poll}")
        assert '<option value="25">0.25 %</option>' in response.text
        assert 'name="reason"' not in response.text
        for text in ("It takes 3 of 5 members", "could see your choice", "A secret vote has no interim results."):
            assert text in parse_page(response).text
        assert (await admin.post_form(f"/admin/votes/{poll}/ballot", choice="25")).status == 303
        assert "Change vote" in parse_page(await admin.get(f"/votes/{poll}")).text
    net.stop("carl")
    net.start("carl")
    sync_all(net)
    advance_time(net)
    assert get_poll(net, poll)["tally"]["chosen"] == [25]
    assert f"coopnode vote export {poll[:8]}" in bert.run_ok("vote", "show", poll)
    assert "belenios-tool election verify" in bert.run_ok("vote", "export", poll, "--dir", str(tmp_path / "export"))
    (exported,) = (tmp_path / "export").glob("*.bel")
    (tmp_path / "other.bel").touch()
    assert "another vote's archive" in bert.run_failing("vote", "export", poll, "--dir", str(tmp_path))

    net.offline.add("emil")
    waiting = anna.run_ok("vote", "propose", "Shall we?", "--secret").splitlines()[-1]
    advance_time(net, 3)
    async with serve_member(net) as node:
        admin = await log_in_admin(node)
        path = f"/admin/votes/{poll}/export"
        assert path in (await admin.get(f"/votes/{poll}")).text
        assert (await admin.get(path)).text == exported.read_text()
        assert (await node.get(path)).text != exported.read_text()
        assert "Waiting for the nodes of: emil." in parse_page(await admin.get(f"/votes/{waiting}")).text
        page = parse_page(await node.get(f"/votes/{waiting}")).text
        assert "waiting for the key for the secret ballots" in page
        assert "Waiting for the nodes" not in page
