"""Reports, hiding and holds from the command line."""

from __future__ import annotations

import pytest

from coopnode.shop.moderation import reports
from tests.shop.moderation.reports import elect_steward
from tests.support.member_names import publish_names
from tests.support.members import InMemoryCoop
from tests.support.network_runner import create_cli_runners
from tests.support.voting import advance_time, cast_ballots, run_poll


def test_report_is_followed_by_hiding_a_hold_and_reinstatement(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, carl = create_cli_runners(net, monkeypatch, "anna", "bert", "carl")
    publish_names(net)
    net.publish_listings("bert", {"K-1": "Knife", "F-1": "Fork"})
    for sku in ("K-1", "F-1"):
        draft = reports.ReportDraft(
            net["bert"].member_id, sku, "Knife", "unsafe", "It broke", "", "", is_in_good_faith=True
        )
        net["anna"].context.write(reports.submit_report, net["anna"].context, draft)
    assert "Unsafe: It broke" in anna.run_ok("moderation", "reports")
    assert (
        anna.run_ok("moderation", "hide", "bert", "K-1", "--reason", "Recalled")
        == "K-1 of bert is now hidden on your site.\n"
    )
    (report,) = anna.run_json("moderation", "reports")["reports"]
    anna.run_ok("moderation", "dismiss", report["id"][:8], "--reason", "Another model")
    assert anna.run_ok("moderation", "reports") == "0 open reports.\n"
    assert "Recalled" in bert.run_ok("moderation", "list")
    assert "no longer hidden" in anna.run_ok("moderation", "unhide", "bert", "K-1")

    elect_steward(net)
    poll = carl.run_json("moderation", "hold", "bert", "K-1", "--reason", "Recalled", "--closes", "3s")["id"]
    advance_time(net, 1)
    assert "Not shown on any site until" in anna.run_ok("vote", "show", poll)
    cast_ballots(net, poll, anna="yes", carl="yes")
    advance_time(net)
    assert "Confirmed hold" in bert.run_ok("moderation", "list")
    assert bert.run_json("moderation", "list")["holds"][0]["title"] == "Knife"
    run_poll(net, dict.fromkeys(net.members, "yes"), effect={"kind": "reinstate", "member": "bert"})
    assert bert.run_json("moderation", "list")["holds"] == []
    assert anna.run_json("vote", "show", poll)["state"] == "expired"
    assert "applies at once" in anna.run_ok("minutes")
