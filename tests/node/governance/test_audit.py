"""Tests that the chain audit finds faults and reports what it could not verify."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from contextlib import closing
from dataclasses import replace

import pytest
from msgspec import structs

from coopnode.node.governance import audit
from coopnode.node.governance.audit import AuditReport
from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.protocol.governance import tally
from coopnode.protocol.governance.tally import BallotChoice, CountResult, PollQuestion, count_choices
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.voting import advance_time, cast_ballots, open_poll, run_poll

pytestmark = pytest.mark.batch

THREE = ("anna", "bert", "carl")
YES = dict.fromkeys(THREE, "yes")


@pytest.fixture
def three_members(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop(*THREE)
    return net


def run_audit(net: InMemoryCoop, name: str = "anna") -> AuditReport:
    context = net[name].context
    return context.database.read(audit.audit_chain, context.require_coop())


def corrupt_row(net: InMemoryCoop, name: str, table: str, where: str) -> None:
    """Flip one bit of a row directly in the database."""
    with closing(sqlite3.connect(net[name].context.data_dir.database)) as db, db:
        row, data = db.execute(f"SELECT rowid, data FROM {table} WHERE {where}").fetchone()
        middle = len(data) // 2
        corrupted = data[:middle] + bytes([data[middle] ^ 1]) + data[middle + 1 :]
        db.execute(f"UPDATE {table} SET data = ? WHERE rowid = ?", (corrupted, row))


def test_valid_chain_has_no_faults(three_members: InMemoryCoop) -> None:
    run_poll(three_members, YES)
    run_poll(three_members, {"anna": "yes", "bert": "no"})
    report = run_audit(three_members)
    assert (report.block_count, report.last_slot, report.recounted, report.unverified, report.faults) == (
        8,
        8,
        2,
        [],
        [],
    )
    assert report.text == "8 entries verified, including signatures; 2 counts recomputed; no faults found."
    assert report.to_result().is_valid


def test_late_joiner_accepts_tallies_as_signed(three_members: InMemoryCoop) -> None:
    poll = run_poll(three_members, YES)
    three_members.create_member("dora")
    three_members.join("dora", three_members.create_invitation("anna"))
    three_members.sync_blocks()
    report = run_audit(three_members, "dora")
    assert (report.recounted, [poll_id.hex() for _, poll_id, _ in report.unverified], report.faults) == (0, [poll], [])
    assert "1 count accepted as signed: ballots unavailable" in report.text


def test_preliminary_tally_is_recomputed_unless_ballots_changed(three_members: InMemoryCoop) -> None:
    run_poll(three_members, YES, effect={"kind": "set_parameter", "name": "poll_extension_ms", "value": 5_000})
    for later, early in ({"carl": "abstain"}, 0), ({"anna": "no", "carl": "yes"}, 1):
        poll = open_poll(three_members, window_ms=10_000)
        cast_ballots(three_members, poll, anna="yes", bert="yes")
        advance_time(three_members, 7)
        cast_ballots(three_members, poll, **later)
        advance_time(three_members, 12)
        report = run_audit(three_members)
        assert (report.interim_counts, report.unverified, report.faults) == (early, [], [])


def test_audit_handles_key_rotations(three_members: InMemoryCoop) -> None:
    for name in THREE:
        poll = open_poll(three_members)
        cast_ballots(three_members, poll, anna="yes", bert="yes", carl="abstain")
        three_members.run_operation(name, rpc(RotateKey))
        cast_ballots(three_members, poll, **{name: "no"})
        advance_time(three_members)
    report = run_audit(three_members)
    assert (report.recounted, report.unverified, report.faults) == (3, [], [])


@pytest.mark.on_file
def test_tampered_block_is_reported_and_stops_audit(three_members: InMemoryCoop) -> None:
    run_poll(three_members, YES)
    corrupt_row(three_members, "anna", "blocks", "slot = 2")
    report = run_audit(three_members)
    assert [(fault.block, fault.reason) for fault in report.faults] == [(2, "bad_signature")]
    assert (report.last_slot, report.to_result().is_valid) == (1, False)


@pytest.mark.on_file
def test_corrupt_ballot_leaves_tally_accepted_as_signed(three_members: InMemoryCoop) -> None:
    poll = run_poll(three_members, YES)
    condition = f"member_id = x'{three_members['bert'].member_id.hex()}'"
    corrupt_row(three_members, "anna", "poll_archive", f"kind = 'ballot' AND {condition}")
    report = run_audit(three_members)
    assert ([poll_id.hex() for _, poll_id, _ in report.unverified], report.recounted, report.faults) == ([poll], 0, [])


def test_wrong_tally_signed_by_all_tellers_is_detected(
    three_members: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    def miscount(question: PollQuestion, choices: Iterable[BallotChoice]) -> CountResult:
        return count_choices(question, ["no" for _ in choices])

    with monkeypatch.context() as dishonest:
        dishonest.setattr(tally, "count_choices", miscount)
        run_poll(three_members, YES)
    run_poll(three_members, YES)
    report = run_audit(three_members)
    assert [(fault.block, fault.reason) for fault in report.faults] == [(6, "wrong_count")]
    assert (report.last_slot, report.recounted) == (8, 2)
    assert report.text.endswith("; 1 fault.")


def test_in_memory_state_mismatch_is_reported(three_members: InMemoryCoop) -> None:
    run_poll(three_members, YES)
    context = three_members["anna"].context
    coop = context.require_coop()
    context.ingest.coop = structs.replace(coop, state=replace(coop.state, elected=(context.member_id,)))
    assert [fault.reason for fault in run_audit(three_members).faults] == ["state_mismatch"]


def test_lost_last_block_is_reported(three_members: InMemoryCoop) -> None:
    run_poll(three_members, YES)
    context = three_members["anna"].context
    last_slot = context.require_state().slot
    context.database.write(lambda tx: tx.connection.execute("DELETE FROM blocks WHERE slot = ?", (last_slot,)))
    assert [fault.reason for fault in run_audit(three_members).faults] == ["state_mismatch"]


def test_blocks_that_arrive_as_the_audit_starts_are_no_fault(three_members: InMemoryCoop) -> None:
    run_poll(three_members, YES)
    context = three_members["anna"].context
    coop = context.require_coop()
    run_poll(three_members, YES)
    report = context.database.read(audit.audit_chain, coop)
    assert (report.last_slot, report.recounted, report.faults) == (coop.state.slot, 1, [])
