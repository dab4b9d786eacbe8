"""Tests for candidate names in elections and for warnings before a term ends."""

from __future__ import annotations

import json
from typing import Any

import pytest
from msgspec.structs import replace

from coopnode.node.governance.members.rpc_schemas import GetTellers
from coopnode.node.governance.rpc_schemas import GetMinutes, GetProposal, ListProposals
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import statements
from coopnode.protocol.p2p.items import ItemKind
from coopnode.shop.notifications.scheduler import get_due_reminders, mark_reminder_sent
from tests.shop.treasury.treasury_coop import set_policy
from tests.support.dashboard import get_tasks
from tests.support.member_names import publish_names
from tests.support.members import InMemoryCoop, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import (
    accept_nominations,
    advance_time,
    cast_ballots,
    get_coop_state,
    get_poll,
    open_poll,
    run_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

NINE = ("anna", "bert", "cora", "dora", "emil", "fred", "gina", "hugo", "ines")


def test_candidates_are_shown_by_own_name_not_proposers_label(net: InMemoryCoop) -> None:
    net.create_coop(*NINE[:4])
    publish_names(net)
    ids = [net[name].member_id for name in ("bert", "cora")]
    fields: dict[str, Any] = {
        "title": "Our board",
        "text": "",
        "method": "ranked",
        "options": ["cora", "bert"],  # deliberately swapped
        "seats": 1,
        "window_ms": 5_000,
        "hidden": False,
        "review_ms": 0,
        "effect": {"kind": "elect", "office": "board", "candidates": ids, "term_ms": 10**10},
    }
    net.submit_items(
        "anna", None, ItemKind.STATEMENT, sign_statement(net["dora"], statements.PROPOSAL, revision=5, **fields)
    )
    (proposal,) = net.run_operation("anna", rpc(ListProposals))["proposals"]
    advance_time(net, 1)
    assert ["nominated" in str(get_tasks(net[name].context)) for name in ("anna", "bert")] == [False, True]
    accept_nominations(net, proposal["id"])
    assert "nominated" not in str(get_tasks(net["bert"].context))
    cast_ballots(net, proposal["id"], anna="cora > bert", bert="cora", cora="2")
    view = net.run_operation("anna", rpc(GetProposal), proposal=proposal["id"])
    assert view["options"] == ["bert", "cora"]
    assert {ballot["choice"] for ballot in view["ballots"]} == {"cora > bert", "cora"}
    assert view["tally"]["text"] == "first choices: cora 3, bert 0; selected: cora"
    advance_time(net, 9)
    sync_all(net)
    view = get_poll(net, proposal["id"])
    assert (view["tally"]["chosen"], view["last_count"]["tally"]["chosen"]) == (["cora"], ["cora"])
    assert dict(get_coop_state(net).offices["board"]).keys() == {net["cora"].member_id}
    minutes = json.dumps(net.run_operation("anna", rpc(GetMinutes)))
    assert "first choices: cora 3, bert 0; selected: cora" in minutes
    assert "cora takes office: board" in minutes


def test_members_are_warned_until_they_have_a_treasurer_again(net: InMemoryCoop) -> None:
    names = ("anna", "bert", "cara")
    net.create_coop(*names)
    context = net["anna"].context

    def list_warnings() -> list[str]:
        warnings: list[str] = net.run_operation("anna", rpc(GetStatus))["warnings"]
        assert warnings == [text for text in get_tasks(context) if "treasurer" in text]
        return warnings

    set_policy(net, "fee_bp", 200)
    assert list_warnings() == [], "they never had one"
    effect = {"kind": "elect", "office": "treasurer", "candidates": ["bert"], "term_ms": 40 * DAY_MS}
    run_poll(net, dict.fromkeys(names, "bert"), effect=effect, secret=False)
    assert list_warnings() == []
    net.clock.tick(15 * 24 * 60)
    assert "The treasurer's term ends on" in list_warnings()[0]
    net.clock.tick(30 * 24 * 60)
    assert "has no treasurer" in list_warnings()[0]
    advance_time(net, 9)
    assert "treasurer" not in get_coop_state(net).offices
    assert "has no treasurer" in list_warnings()[0]
    open_poll(net, effect=effect, window_ms=DAY_MS, secret=False)
    assert list_warnings() == []


def test_status_works_if_the_charter_states_no_fee(net: InMemoryCoop) -> None:
    net.create_member("anna")
    preset = replace(CHARTER_PRESETS["fast"], policy={})
    net.run_operation("anna", lambda tx, context: context.create_coop(tx, "North", preset))
    assert net.run_operation("anna", rpc(GetStatus))["warnings"] == []


def test_members_are_warned_before_teller_term_ends(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    net.create_coop(*NINE)
    publish_names(net)
    latest = max(NINE, key=lambda name: net[name].member_id)
    effect = {"kind": "elect", "office": "tellers", "candidates": [latest], "term_ms": 40 * DAY_MS}
    run_poll(net, dict.fromkeys(NINE, latest), effect=effect, secret=False)
    view = net.run_operation("anna", rpc(GetTellers))
    assert [teller["name"] for teller in view["tellers"] if teller["elected"]] == [latest]
    assert (view["elected_until_ms"], view["warning"]) == (get_coop_state(net).elected_until_ms, None)
    assert net.run_operation("anna", rpc(GetStatus))["warnings"] == []

    net.clock.tick(15 * 24 * 60)
    (note,) = net.run_operation("anna", rpc(GetStatus))["warnings"]
    assert "elected to record decisions ends on" in note
    context = net["anna"].context
    assert "Propose an election" in str(get_tasks(context))
    reminders = context.database.read(get_due_reminders, context, "http://anna.test")
    (reminder,) = [entry for entry in reminders if entry.body["kind"] == "term_ending"]
    assert (reminder.body["kind"], note in reminder.body["text"]) == ("term_ending", True)
    for entry in reminders:
        context.write(mark_reminder_sent, context, entry.notification_id)
    assert context.database.read(get_due_reminders, context, "http://anna.test") == []
    open_poll(net, effect=effect, window_ms=DAY_MS, secret=False)
    assert net.run_operation("anna", rpc(GetTellers))["warning"] is None, "an election is in progress"
    assert "Propose an election" not in str(get_tasks(context))

    net.clock.tick(30 * 24 * 60)
    advance_time(net, 9)
    assert (get_coop_state(net).elected, net.run_operation("anna", rpc(GetStatus))["warnings"]) == ((), [])
    assert "the longest-standing members take over" in json.dumps(net.run_operation("anna", rpc(GetMinutes)))
