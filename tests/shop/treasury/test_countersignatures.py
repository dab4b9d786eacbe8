"""Tests that neither a former treasurer nor their successor can alter past journal entries."""

from __future__ import annotations

import pytest

from coopnode.node.governance import countersignatures
from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.protocol.catalog import countersignatures as catalog_countersignatures
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.countersignatures import COUNTERSIGNED, RECORD_COPIES
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.treasury.journal import JOURNAL_COLLECTION
from coopnode.shop.treasury.rpc_schemas import GetTreasuryReport, RecordJournalEntry
from tests.shop.treasury.raw_records import get_record_keys, publish_rows
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc
from tests.support.voting import advance_time, run_poll

pytestmark = pytest.mark.batch

FIVE = ("anna", "bert", "cara", "dora", "emil")
YEAR = "2027"


def elect_treasurer(net: InMemoryCoop, name: str) -> None:
    effect = {"kind": "elect", "office": "treasurer", "candidates": [name], "term_ms": 30 * DAY_MS}
    run_poll(net, dict.fromkeys(FIVE, name), effect=effect, secret=False)


@pytest.fixture
@set_up_once
def coop(net: InMemoryCoop) -> InMemoryCoop:
    """Return a co-op where cara recorded two contributions as treasurer and bert succeeded her."""
    net.create_coop(*FIVE)
    for name in FIVE:
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))
    elect_treasurer(net, "cara")
    for amount in ("5", "7"):
        net.run_operation("cara", rpc(RecordJournalEntry), kind="contribution", amount=amount, name="Mill")
    run_poll(net, dict.fromkeys(FIVE, "yes"), effect={"kind": "recall", "office": "treasurer", "member": "cara"})
    elect_treasurer(net, "bert")
    return net


def run_countersigning(net: InMemoryCoop, *names: str) -> None:
    for name in names or net.get_online_names():
        net.run_operation(name, lambda tx, context: countersignatures.countersign_ended_terms(tx, context))


def get_balances(net: InMemoryCoop) -> list[str]:
    """Return the treasury balance according to each node."""
    reports = [
        net.run_operation(name, rpc(GetTreasuryReport), period=YEAR)["currencies"] for name in net.get_online_names()
    ]
    return [currencies[0]["balance"]["text"] if currencies else "" for currencies in reports]


def deny_entries(net: InMemoryCoop) -> None:
    """Make the successor claim that the former treasurer recorded nothing."""
    rows = catalog_countersignatures.build_witness_list(
        "treasurer", net["cara"].member_id, [], net.clock.now_us // 1_000
    )
    publish_rows(net, "bert", *((COUNTERSIGNED, *row) for row in rows))


def test_successor_cannot_erase_journal_entries(coop: InMemoryCoop) -> None:
    coop.clock.tick(11)
    deny_entries(coop)
    assert get_balances(coop) == ["12.00 EUR"] * 5
    run_countersigning(coop)
    assert get_balances(coop) == ["12.00 EUR"] * 5


def test_successor_can_erase_entries_if_one_witness_suffices(
    coop: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control for the previous test."""
    monkeypatch.setattr(catalog_countersignatures, "MIN_WITNESSES", 1)
    coop.clock.tick(11)
    deny_entries(coop)
    assert get_balances(coop) == ["0.00 EUR"] * 5 or get_balances(coop) == [""] * 5


def test_former_treasurer_cannot_add_or_remove_entries(coop: InMemoryCoop) -> None:
    in_term_ms = int(get_record_keys(coop, "cara", JOURNAL_COLLECTION)[0].partition(b"-")[0])
    coop.clock.tick(11)
    run_countersigning(coop)
    late = {"kind": "contribution", "at_ms": in_term_ms + 1, "amount_minor": 900, "currency": "EUR"}
    publish_rows(
        coop,
        "cara",
        (JOURNAL_COLLECTION, b"late", late),
        *((JOURNAL_COLLECTION, key, None) for key in get_record_keys(coop, "cara", JOURNAL_COLLECTION)),
    )
    assert get_balances(coop) == ["12.00 EUR"] * 5
    assert (
        sum(len(get_record_keys(coop, name, RECORD_COPIES)) for name in FIVE)
        == 2 * catalog_countersignatures.COPY_HOLDERS
    )


def test_new_member_sees_entries_of_departed_treasurer(coop: InMemoryCoop) -> None:
    coop.run_operation("cara", rpc(LeaveCoop))
    advance_time(coop)
    coop.stop("cara")
    run_countersigning(coop)
    run_countersigning(coop)
    coop.create_member("fay")
    coop.join("fay", coop.create_invitation("anna"))
    coop.sync_blocks()
    coop.connect("fay")
    assert get_balances(coop) == ["12.00 EUR"] * 5
    run_countersigning(coop)
    assert get_balances(coop) == ["12.00 EUR"] * 5


def test_entries_stay_if_the_treasurer_leaves_during_their_term(coop: InMemoryCoop) -> None:
    coop.run_operation("bert", rpc(RecordJournalEntry), kind="contribution", amount="3", name="Mill")
    coop.run_operation("bert", rpc(LeaveCoop))
    advance_time(coop)
    coop.stop("bert")
    assert get_balances(coop) == ["15.00 EUR"] * 4
    run_countersigning(coop)
    assert get_balances(coop) == ["15.00 EUR"] * 4


def test_late_witness_confirms_what_others_countersigned(coop: InMemoryCoop) -> None:
    coop.clock.tick(11)
    first, second, third = sorted(("anna", "bert", "dora"))
    run_countersigning(coop, first, second)
    late = {"kind": "contribution", "at_ms": coop.clock.now_us // 1_000 - 660_000, "amount_minor": 900}
    publish_rows(coop, "cara", (JOURNAL_COLLECTION, b"late", {**late, "currency": "EUR"}))
    coop.clock.tick(60)
    run_countersigning(coop, third)
    assert len(get_record_keys(coop, third, COUNTERSIGNED)) == 1
    assert get_balances(coop) == ["12.00 EUR"] * 5


def test_standby_witness_steps_in_when_others_are_absent(coop: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(catalog_countersignatures, "MAX_WITNESSES", 2)
    coop.clock.tick(11)
    order = catalog_countersignatures.order_witnesses(coop["cara"].member_id, [coop[name].member_id for name in FIVE])
    names = {coop[name].member_id: name for name in FIVE}
    last = names[order[-1]]
    counts = []
    for _ in range(2):
        run_countersigning(coop, last)
        counts.append(len(get_record_keys(coop, last, COUNTERSIGNED)))
        coop.clock.tick(60)
    run_countersigning(coop, last)
    assert len(get_record_keys(coop, last, COUNTERSIGNED)) == 1, counts


def fabricate_entry(net: InMemoryCoop, *members: str) -> None:
    """Make members countersign and store an entry, dated within cara's term, that she never wrote."""
    entry = {"kind": "contribution", "at_ms": 0, "amount_minor": 900, "currency": "EUR", "name": "Nobody"}
    entry["at_ms"] = int(get_record_keys(net, "cara", JOURNAL_COLLECTION)[0].partition(b"-")[0]) + 1
    row = (JOURNAL_COLLECTION, b"never", records.encode_record(JOURNAL_COLLECTION, b"never", entry))
    about = net["cara"].member_id
    digest = catalog_countersignatures.compute_record_digest(*row)
    for name in members:
        countersignature = catalog_countersignatures.build_witness_list(
            "treasurer", about, [digest], net.clock.now_us // 1_000
        )
        publish_rows(
            net,
            name,
            *((COUNTERSIGNED, *part) for part in countersignature),
            (
                RECORD_COPIES,
                catalog_countersignatures.make_copy_key(about, digest),
                catalog_countersignatures.make_record_copy(row),
            ),
        )


def test_two_members_cannot_fabricate_an_entry(coop: InMemoryCoop) -> None:
    fabricate_entry(coop, "bert", "emil")
    coop.clock.tick(11)
    run_countersigning(coop)
    assert get_balances(coop) == ["12.00 EUR"] * 5


def test_entry_cannot_be_fabricated_after_treasurer_leaves(coop: InMemoryCoop) -> None:
    fabricate_entry(coop, "bert")
    coop.run_operation("cara", rpc(LeaveCoop))
    advance_time(coop)
    coop.stop("cara")
    run_countersigning(coop)
    assert get_balances(coop) == ["12.00 EUR"] * 4
