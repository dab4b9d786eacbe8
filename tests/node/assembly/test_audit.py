"""The audit finds what is wrong with a book, and says what it could not check."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from contextlib import closing
from dataclasses import replace

import pytest

from coopnode import desk
from coopnode.assembly import audit
from coopnode.assembly.audit import Report
from protocol import methods
from protocol.methods import Choice, Count, Question, count
from tests.node.deciding import cast, decide, put, wait
from tests.node.scenes import Net

THREE = ("anna", "bert", "carl")
YES = dict.fromkeys(THREE, "yes")


@pytest.fixture
def three(net: Net) -> Net:
    net.found(*THREE)
    return net


def verify(net: Net, name: str = "anna") -> Report:
    core = net[name].core
    return core.store.read(audit.verify, core)


def spoil(net: Net, name: str, table: str, where: str) -> None:
    """Change one bit of a row behind the node's back."""
    with closing(sqlite3.connect(net[name].core.folder.database)) as db, db:
        row, data = db.execute(f"SELECT rowid, data FROM {table} WHERE {where}").fetchone()
        middle = len(data) // 2
        spoilt = data[:middle] + bytes([data[middle] ^ 1]) + data[middle + 1 :]
        db.execute(f"UPDATE {table} SET data = ? WHERE rowid = ?", (spoilt, row))


def test_everything_is_right(three: Net) -> None:
    decide(three, YES)
    decide(three, {"anna": "yes", "bert": "no"})
    report = verify(three)
    assert (report.pages, report.last, report.recounted, report.taken, report.faults) == (6, 6, 2, [], [])
    assert report.text == "6 pages and the signatures on them checked; 2 counts made again; everything is right."
    assert report.to_json()["sound"]


def test_who_joined_later_takes_counts_as_signed(three: Net) -> None:
    poll = decide(three, YES)
    three.set_up("dora")
    three.join("dora", three.invite("anna"))
    three.settle()
    report = verify(three, "dora")
    assert (report.recounted, [one.hex() for _, one, _ in report.taken], report.faults) == (0, [poll], [])
    assert "1 count taken as signed: their ballots are not here" in report.text


def test_a_count_before_closing_is_made_again_unless_ballots_have_changed(three: Net) -> None:
    decide(three, YES, effect={"what": "set", "name": "late_ms", "value": 5_000})
    for later, early in ({"carl": "yes"}, 0), ({"carl": "yes", "anna": "no"}, 1):
        poll = put(three, window_ms=10_000)
        cast(three, poll, anna="yes", bert="yes")
        wait(three, 7)
        cast(three, poll, **later)
        wait(three, 12)
        report = verify(three)
        assert (report.early, report.taken, report.faults) == (early, [], [])


def test_changed_keys_do_not_matter(three: Net) -> None:
    for name in THREE:
        poll = put(three)
        cast(three, poll, **YES)
        three.do(name, desk.keys.rotate)
        cast(three, poll, **{name: "no"})
        wait(three)
    report = verify(three)
    assert (report.recounted, report.taken, report.faults) == (3, [], [])


@pytest.mark.on_file
def test_a_page_that_was_tampered_with_is_named_and_ends_the_audit(three: Net) -> None:
    decide(three, YES)
    spoil(three, "anna", "page", "slot = 2")
    report = verify(three)
    assert [(one.page, one.reason) for one in report.faults] == [(2, "bad_signature")]
    assert (report.last, report.to_json()["sound"]) == (1, False)


@pytest.mark.on_file
def test_a_damaged_ballot_leaves_the_count_as_signed(three: Net) -> None:
    poll = decide(three, YES)
    own = f"member_id = x'{three['bert'].member_id.hex()}'"
    spoil(three, "anna", "archive", f"kind = 'ballot' AND {own}")
    report = verify(three)
    assert ([one.hex() for _, one, _ in report.taken], report.recounted, report.faults) == ([poll], 0, [])


def test_a_count_that_all_tellers_have_signed_wrongly_is_found(three: Net, monkeypatch: pytest.MonkeyPatch) -> None:
    def wrong(question: Question, choices: Iterable[Choice]) -> Count:
        return count(question, ["no" for _ in choices])

    with monkeypatch.context() as dishonest:
        dishonest.setattr(methods, "count", wrong)
        decide(three, YES)
    decide(three, YES)
    report = verify(three)
    assert [(one.page, one.reason) for one in report.faults] == [(4, "wrong_count")]
    assert (report.last, report.recounted) == (6, 2)
    assert report.text.endswith("; 1 fault.")


def test_a_node_that_acts_on_another_state_is_told(three: Net) -> None:
    decide(three, YES)
    core = three["anna"].core
    held = core.need_membership()
    core.ingest.membership = replace(held, roster=replace(held.roster, elected=(core.member_id,)))
    assert [one.reason for one in verify(three).faults] == ["other_state"]
