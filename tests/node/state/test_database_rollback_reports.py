"""Tests for peers' reports that a database was restored, and for limits on false reports."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.node.state import database_rollback_reports
from coopnode.node.state.publisher import RECOVER_SINCE_KEY, HaltReason
from coopnode.node.storage import Transaction
from tests.support.members import InMemoryCoop

pytestmark = pytest.mark.batch

NAMES = ("anna", "bert", "cora", "dora", "emil")
DAY_MINUTES = 24 * 60


@pytest.fixture
def net(tmp_path: Path) -> Iterator[InMemoryCoop]:
    coop = InMemoryCoop(tmp_path)
    coop.create_coop(*NAMES)
    yield coop
    coop.close()


def restart_with_reports(net: InMemoryCoop, *reporters: str) -> tuple[int, bytes | None]:
    """Restart anna, let `reporters` report a rollback, and return her recall counter and store nonce."""
    net.stop("anna")
    context = net.start("anna").context
    net.clock.tick()
    for name in reporters:
        context.write(context.publisher.report_data_loss, net[name].member_id, b"invented")
    net.connect("anna")
    return get_recall_state(net)


def get_recall_state(net: InMemoryCoop) -> tuple[int, bytes | None]:
    return net["anna"].context.database.read(
        lambda tx: (tx.meta.get_int(RECOVER_SINCE_KEY), tx.meta.get("store_nonce"))
    )


def test_repeated_reports_from_one_member_are_rate_limited(net: InMemoryCoop) -> None:
    first = restart_with_reports(net, "emil")
    assert first[0], "the report may be true, and no one else may know"
    assert [restart_with_reports(net, "emil") for _ in range(3)] == [first] * 3
    net.clock.tick(61 * DAY_MINUTES)
    assert restart_with_reports(net, "emil") != first


def test_every_report_is_accepted_without_rate_limit(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(database_rollback_reports, "is_report_trusted", lambda *_: True)
    assert len({restart_with_reports(net, "emil") for _ in range(3)}) == 3


def test_reports_from_over_a_third_bypass_rate_limit(net: InMemoryCoop) -> None:
    """A database is restored twice, and the same members reported it the first time."""
    first = restart_with_reports(net, "dora", "emil")
    assert restart_with_reports(net, "emil") == first
    assert restart_with_reports(net, "dora", "emil") != first


def test_confirmed_reporter_is_trusted_again(net: InMemoryCoop) -> None:
    first = restart_with_reports(net, "emil")
    context = net["anna"].context
    context.write(context.publisher.report_data_loss, context.member_id)  # an item with our own signature came back
    assert get_recall_state(net) == first, "it is part of the recall already requested"
    net.clock.tick()
    assert restart_with_reports(net, "emil") != first


def test_report_to_a_halted_node_survives_restart(net: InMemoryCoop) -> None:
    context = net["anna"].context
    context.write(context.publisher.halt, HaltReason.DUPLICATE_NODE)
    context.write(context.publisher.report_data_loss, net["emil"].member_id, b"lifelife")
    assert not get_recall_state(net)[0]
    net.stop("anna")
    context = net.start("anna").context
    assert context.publisher.state.rollback_reporters == {net["emil"].member_id}


def test_duplicate_report_is_stored_once(net: InMemoryCoop) -> None:
    """Otherwise every report from a stranger would cause a disk write."""

    def report_twice(tx: Transaction) -> list[bytes | None]:
        stored = []
        for generation in (b"one life", b"another."):
            database_rollback_reports.record_report(tx.meta, bytes(20), generation)
            stored.append(tx.meta.get(database_rollback_reports.PENDING_REPORTS_KEY))
        return stored

    once, twice = net["anna"].context.write(report_twice)
    assert once == twice == bytes(20) + b"one life"
