"""Shares of a quota for clients and their networks."""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import sha256

import pytest

from coopnode.common.clients import list_parties, pseudonymize
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.common.quotas import ClientUsage, Quota, RecentUsage

pytestmark = pytest.mark.quick


QUOTA = Quota(total=2_000, per_client=100)
HOUSEHOLD = [f"2001:0db8:0001:01{subnet:02x}" for subnet in range(256)]


def take_all(usage: RecentUsage, clients: Iterable[str | None]) -> int:
    count = 0
    for client in clients:
        while usage.try_acquire(client, QUOTA, 0):
            count += 1
    return count


@pytest.mark.parametrize(
    ("clients", "share"),
    [
        (["192.0.2.1"], 100),
        (HOUSEHOLD, 400),
        ([f"2001:0db8:0001:{subnet:02x}00" for subnet in range(256)], 1_000),
        ([f"192.0.2.{host}" for host in range(256)], 1_000),
        ([f"2001:0db8:{subnet:04x}:0000" for subnet in range(256)], 1_500),
        ([f"192.0.{subnet}.1" for subnet in range(256)], 1_500),
        ([None], 2_000),
    ],
)
def test_each_prefix_gets_its_share(clients: list[str | None], share: int) -> None:
    assert take_all(RecentUsage(1), clients) == share


def test_500_buyers_behind_one_carrier_are_served_after_a_household_took_its_share() -> None:
    usage = RecentUsage(1)
    take_all(usage, HOUSEHOLD)
    assert all(usage.try_acquire(f"192.0.2.{number % 8}", QUOTA, 0) for number in range(500))


def test_use_returns_when_refunded_or_old_but_only_once() -> None:
    usage = RecentUsage(10)
    quota = Quota(1, 1)
    first = usage.try_acquire("a", quota, 0)
    assert first is not None
    assert not usage.try_acquire("b", quota, 9)
    second = usage.try_acquire("b", quota, 10)
    assert second is not None
    usage.refund(first)
    assert not usage.try_acquire("c", quota, 11)
    usage.refund(second)
    assert usage.try_acquire("c", quota, 11)


def test_slots_are_limited_per_client_and_in_total() -> None:
    usage = ClientUsage()
    quota = Quota(2, 1)
    busy = Message("Busy.")
    with usage.hold("192.0.2.1", quota, busy):
        with pytest.raises(NodeError), usage.hold("192.0.2.1", quota, busy):
            pass
        with usage.hold("198.51.100.1", quota, busy):
            assert not usage.has_room(None, quota)
    assert usage.has_room("192.0.2.1", quota)


def test_busiest_client_is_sought_in_the_busiest_network() -> None:
    usage = ClientUsage([*HOUSEHOLD[:9], HOUSEHOLD[3], *6 * ["192.0.2.1"], *7 * [None]])
    assert usage.find_busiest() == HOUSEHOLD[3]
    usage.add(None, 4)
    assert usage.find_busiest() is None


@pytest.mark.parametrize(("first", "second"), [HOUSEHOLD[:2], ("192.0.2.1", "192.0.2.11")])
def test_pseudonyms_keep_the_networks(first: str, second: str) -> None:
    one, other = (
        list_parties(pseudonymize(client, lambda name: sha256(name.encode()).hexdigest())) for client in (first, second)
    )
    assert [party.level for party in one] == [party.level for party in list_parties(first)]
    assert one[:-1] == other[:-1]
    assert one[-1] != other[-1]
