"""Compares this node's clock with those of its peers, so that a wrong one is named and deletes nothing."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import msgspec
from msgspec import Struct

from coopnode.node.p2p.cut_off import LAST_CONTACT_KEY, count_other_members
from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.state import grace_period
from coopnode.node.state.business_clock import MIN_JUMP_MS
from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobStatus
from coopnode.protocol.durations import DAY_MS, HOUR_MS
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.limits import MAX_BLOCK_AGE_MS, MAX_CLOCK_SKEW_MS

CHECK_INTERVAL_S = 1.0
MAX_COMPARISON_WAIT_MS = 10_000
CLOCK_SETTLING_MS = HOUR_MS
"""How long a machine gets after the node's start to correct its clock."""
MAX_UNCONFIRMED_MS = 90 * DAY_MS
"""The longest gap since the last contact that is taken for the other members' absence, and not for a wrong clock."""
MIN_UNCONFIRMED_HOURS = 24
"""After a longer gap, the clock is believed once the node has run on it for this long, in one or several runs."""
_COMPARISON_KEY = "clock_comparison"
_HOURS_KEY = "unconfirmed_clock_hours"
_COUNTED_AT_KEY = "unconfirmed_clock_counted_ms"


class ClockComparison(Struct, frozen=True):
    """The peers whose clocks differ from ours by more than MAX_CLOCK_SKEW_MS."""

    lead_minutes: dict[bytes, int] = {}
    """Member ID -> how far our clock is ahead of theirs; negative if it is behind."""
    is_outvoted: bool = False
    """Whether they are most of the connected members."""

    has_peers: bool = False

    @property
    def is_far_behind(self) -> bool:
        """Whether our clock is outvoted, and so far behind that correcting it could make new orders expire."""
        return self.is_outvoted and min(self.lead_minutes.values()) * 60_000 < -grace_period.MIN_SKIPPED_MS


def get_comparison(tx: Transaction) -> ClockComparison:
    """Return the latest comparison by the running node."""
    data = tx.meta.get(_COMPARISON_KEY)
    return ClockComparison() if data is None else msgspec.msgpack.decode(data, type=ClockComparison)


def can_run_timers(tx: Transaction, context: NodeContext) -> bool:
    """Return whether to act on this node's clock. A shop whose neighbors are all away cannot wait for theirs."""
    if not context.is_clock_ahead() or context.clock.is_corrected:
        return True
    has_settled = context.env.monotonic_ms() >= context.started_ms + CLOCK_SETTLING_MS
    now_ms = context.system_env.now_ms()
    is_plausible = (
        now_ms <= context.get_confirmed_time_ms() + MAX_UNCONFIRMED_MS
        or _get_unconfirmed_hours(tx, now_ms) >= MIN_UNCONFIRMED_HOURS
    )
    return has_settled and is_plausible and not get_comparison(tx).has_peers


async def wait_for_comparison(context: NodeContext) -> None:
    """After a start on a clock that has leaped ahead, give the members a moment to contradict it."""
    until_ms = context.started_ms + MAX_COMPARISON_WAIT_MS
    while context.clock.has_unconfirmed_leap and context.env.monotonic_ms() < until_ms:  # noqa: ASYNC110
        await asyncio.sleep(CHECK_INTERVAL_S / 4)


def _get_unconfirmed_hours(tx: Transaction, now_ms: int) -> int:
    """Return how long the node has run on an unconfirmed clock since that last leaped."""
    return tx.meta.get_int(_HOURS_KEY) if abs(now_ms - tx.meta.get_int(_COUNTED_AT_KEY)) <= MAX_UNCONFIRMED_MS else 0


def _count_unconfirmed_hour(tx: Transaction, now_ms: int) -> None:
    tx.meta.set_int(_HOURS_KEY, _get_unconfirmed_hours(tx, now_ms) + 1)
    tx.meta.set_int(_COUNTED_AT_KEY, now_ms)


class ClockMonitor:
    """Updates the context's `clock` and `peer_clock_base_ms`, and the stored comparison. Runs on the event loop."""

    def __init__(self, host: NodeHost, gossip: GossipService) -> None:
        self._host = host
        self._context = host.context
        self._gossip = gossip
        env = host.context.env
        read = host.context.database.read
        self._own_base_ms = host.context.clock.get_own_base_ms()
        self._business_base_ms = env.now_ms() - env.monotonic_ms()
        self._steady_since_ms = env.monotonic_ms()
        self._saved = read(get_comparison)
        self._hour_started_ms = env.monotonic_ms()
        # Until a peer answers, a long absence cannot be told from a clock that was wrong at boot.
        if contact_ms := read(lambda tx: tx.meta.get_int(LAST_CONTACT_KEY)):
            host.context.peer_clock_base_ms = contact_ms - env.monotonic_ms()

    async def check(self) -> None:
        """Compare the clocks, and tell the peers if ours was set. Raises StorageError."""
        context = self._context
        own_ms = context.clock.get_own_base_ms()
        if abs(own_ms - self._own_base_ms) >= MIN_JUMP_MS:
            self._steady_since_ms = context.env.monotonic_ms()
        self._own_base_ms = own_ms
        await self._update_business_clock()
        bases_ms = {
            peer: connection.clock_base_ms
            for peer, connection in self._gossip.get_connections().items()
            if connection.clock_base_ms is not None
        }
        if bases_ms:  # Confirmed time never runs backward, so a peer with a slow clock holds nothing up.
            median_ms = sorted(bases_ms.values())[len(bases_ms) // 2]
            context.peer_clock_base_ms = max(median_ms, min(context.peer_clock_base_ms or median_ms, own_ms))
        elif not count_other_members(context):
            context.peer_clock_base_ms = None
        if bases_ms or not context.is_clock_ahead():
            self._hour_started_ms = context.env.monotonic_ms()
        elif context.env.monotonic_ms() >= self._hour_started_ms + HOUR_MS:
            self._hour_started_ms = context.env.monotonic_ms()
            await self._host.write(_count_unconfirmed_hour, context.system_env.now_ms())
        await self._gossip.correct_sent_clocks(own_ms, MIN_JUMP_MS)
        leads = {
            peer: round((own_ms - base_ms) / 60_000)
            for peer, base_ms in bases_ms.items()
            if abs(own_ms - base_ms) > MAX_CLOCK_SKEW_MS
        }
        comparison = ClockComparison(leads, 2 * len(leads) > len(bases_ms), bool(bases_ms))
        if comparison != self._saved:
            if comparison.is_far_behind or self._saved.is_far_behind:  # It may be corrected at any moment, or just was.
                true_base_ms = max(own_ms, context.peer_clock_base_ms or own_ms)
                await self._host.write(grace_period.start_grace_period, true_base_ms + context.env.monotonic_ms())
            await self._host.write(lambda tx: tx.meta.set(_COMPARISON_KEY, msgspec.msgpack.encode(comparison)))
            self._saved = comparison

    async def _update_business_clock(self) -> None:
        context = self._context
        monotonic_ms = context.env.monotonic_ms()
        if (coop := context.coop) is not None:
            is_steady = monotonic_ms >= self._steady_since_ms + MIN_UNCONFIRMED_HOURS * HOUR_MS
            context.clock.compare(
                list(self._iter_witness_bases_ms(coop.state)),
                founded_ms=coop.genesis.time_ms,
                is_proven=is_steady and not count_other_members(context),
            )
        previous_ms = self._business_base_ms
        self._business_base_ms = context.env.now_ms() - monotonic_ms
        if self._business_base_ms <= previous_ms - MIN_JUMP_MS:  # or their next attempts would lie far in the future
            await self._host.write(lambda tx: tx.jobs.end_backoff(status=JobStatus.PENDING))
        if context.clock.needs_saving():
            await self._host.write(context.clock.save)

    def _iter_witness_bases_ms(self, state: CoopState) -> Iterator[int]:
        """Yield the clocks of the connected members that count as evidence against ours."""
        earliest_ms = state.time_ms - MAX_BLOCK_AGE_MS - self._context.env.monotonic_ms()
        for peer, connection in self._gossip.get_connections().items():
            base_ms = connection.clock_base_ms
            # A suspended machine misses monotonic time, so earlier readings would look slow.
            is_current = abs(connection.compared_clock_base_ms - self._own_base_ms) < MIN_JUMP_MS
            # One power cut can reset several clocks, and one member can invite several identities.
            if base_ms is not None and is_current and base_ms >= earliest_ms and state.is_vouched_for(peer):
                yield base_ms
