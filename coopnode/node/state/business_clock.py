"""The time by which a node dates orders, documents and books: the system clock, unless that is evidently wrong.

There are two kinds of evidence: the clock is far behind a time that the node has already seen, or several members agree
on another time. Consensus and catalog versions keep to the system clock, so that no peer can shorten a waiting period.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from coopnode.common.environment import Environment
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS, HOUR_MS
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS

MIN_JUMP_MS = 60_000
"""A change of the wall clock against the monotonic one that counts as the clock being set."""
MAX_GAP_MS = 30 * DAY_MS
"""How far a plausible time is from the known one. A longer leap ahead needs confirming, so undoing it does no harm."""
MAX_DOWNTIME_MS = 365 * DAY_MS
"""How long members can claim that this node was off. A machine without a clock battery resumes where it stopped."""
MIN_WITNESSES = 2
_KNOWN_KEY = "known_time_ms"
_OFFSET_KEY = "clock_offset_ms"


class _Correction(NamedTuple):
    """Holds until the system clock is set."""

    own_base_ms: int
    offset_ms: int


class BusinessClock:
    """Corrects the system clock. A *base* is a clock's time less the monotonic time, so it is constant while it runs.

    `now_ms` may be called on any thread.
    """

    def __init__(self, system_env: Environment) -> None:
        self.system_env = system_env
        self._known_base_ms: int | None = None
        """The latest time that we believe, plus how long the node has run since."""
        self._correction: _Correction | None = None
        """Set by the members' clocks. An offset of 0 means that they have confirmed ours."""
        self._saved_known_ms = 0
        self._saved_offset_ms = 0

    def now_ms(self) -> int:
        """Return the best estimate of the true time."""
        system_ms = self.system_env.now_ms()
        if self._known_base_ms is None:
            return system_ms
        own_base_ms = system_ms - self.system_env.monotonic_ms()
        offset_ms = self._get_offset_ms(own_base_ms)
        if offset_ms is None and own_base_ms < self._known_base_ms - MAX_GAP_MS:
            offset_ms = self._known_base_ms - own_base_ms
        return system_ms + (offset_ms or 0)

    @property
    def is_corrected(self) -> bool:
        """Whether `now_ms` differs from the system clock."""
        return abs(self.now_ms() - self.system_env.now_ms()) >= MIN_JUMP_MS

    @property
    def is_behind_records(self) -> bool:
        """Whether the system clock is far behind a time that this node has already seen."""
        return self._known_base_ms is not None and self.get_own_base_ms() < self._known_base_ms - MAX_GAP_MS

    @property
    def has_unconfirmed_leap(self) -> bool:
        """Whether the system clock is far ahead of the known time, and no member has settled which is right."""
        if self._known_base_ms is None:
            return False
        own_base_ms = self.get_own_base_ms()
        return own_base_ms > self._known_base_ms + MAX_GAP_MS and self._get_offset_ms(own_base_ms) is None

    def get_own_base_ms(self) -> int:
        """Return the base of the system clock."""
        return self.system_env.now_ms() - self.system_env.monotonic_ms()

    def _get_offset_ms(self, own_base_ms: int) -> int | None:
        correction = self._correction
        is_valid = correction is not None and abs(own_base_ms - correction.own_base_ms) < MIN_JUMP_MS
        return correction.offset_ms if correction is not None and is_valid else None

    def compare(self, bases_ms: Sequence[int], *, founded_ms: int, is_proven: bool) -> None:
        """Weigh the system clock against the known time and the connected members' clocks.

        Pass *is_proven* if no member will ever confirm the clock, and it has run for long enough to be believed.
        """
        own_ms = self.get_own_base_ms()
        if self._known_base_ms is None:
            self._known_base_ms = founded_ms - self.system_env.monotonic_ms()
        known_ms = self._known_base_ms
        offset_ms = self._get_offset_ms(own_ms)
        supporters = _count_near(bases_ms, own_ms)
        if offset_ms == 0 or supporters >= max(MIN_WITNESSES, len(bases_ms) / 2):
            self._follow(own_ms, own_ms)  # Once confirmed, a clock that keeps running is not overruled.
            return
        is_behind = own_ms < known_ms - MAX_GAP_MS
        is_plausible = abs(own_ms - known_ms) <= MAX_GAP_MS
        if bases_ms:
            median_ms = sorted(bases_ms)[len(bases_ms) // 2]
            witnesses = _count_near(bases_ms, median_ms)
            is_majority = witnesses > max(supporters + 1, len(bases_ms) / 2)  # We count as a supporter too.
            is_credible = abs(median_ms - known_ms) <= MAX_GAP_MS or (median_ms > known_ms and not is_plausible)
            if is_majority and is_credible:
                self._follow(own_ms, median_ms)
                return
            # One member can tell that we were off for a while, and a majority that it was longer. The known time stays,
            # so that their mistake ends with their word.
            max_downtime_ms = MAX_DOWNTIME_MS if is_majority else MAX_GAP_MS
            if (is_majority or is_behind) and known_ms < median_ms <= known_ms + max_downtime_ms:
                self._correction = _Correction(own_ms, median_ms - own_ms)
                return
        if not is_behind and (supporters or offset_ms is None):
            self._correction = None
            if is_plausible or supporters or is_proven:
                self._known_base_ms = own_ms

    def _follow(self, own_base_ms: int, base_ms: int) -> None:
        self._correction = _Correction(own_base_ms, base_ms - own_base_ms)
        self._known_base_ms = base_ms

    def accept_system_clock(self, tx: Transaction) -> None:
        """Forget the known time, because the operator says that the system clock is right."""
        self._correction = None
        self._known_base_ms = self.get_own_base_ms()
        self.save(tx)

    def _get_state(self) -> tuple[int, int]:
        known_ms = 0 if self._known_base_ms is None else self._known_base_ms + self.system_env.monotonic_ms()
        return known_ms, self._get_offset_ms(self.get_own_base_ms()) or 0

    def needs_saving(self) -> bool:
        """Return whether the stored state is outdated."""
        known_ms, offset_ms = self._get_state()
        return abs(known_ms - self._saved_known_ms) >= HOUR_MS or abs(offset_ms - self._saved_offset_ms) >= MIN_JUMP_MS

    def save(self, tx: Transaction) -> None:
        """Store the state for the next start, and for commands that run while the node is stopped."""
        known_ms, offset_ms = self._get_state()
        tx.meta.set_int(_KNOWN_KEY, known_ms)
        tx.meta.set(_OFFSET_KEY, b"%d" % offset_ms)
        self._saved_known_ms = known_ms
        self._saved_offset_ms = offset_ms

    def load(self, tx: Transaction, last_record_ms: int = 0) -> None:
        """Read the stored state. *last_record_ms* is the date of the latest record, which may be newer."""
        known_ms = self._saved_known_ms = get_known_time_ms(tx)
        if not known_ms:
            return
        offset_ms = self._saved_offset_ms = int(tx.meta.get(_OFFSET_KEY) or 0)
        # After a small offset, a clock that was set meanwhile would look the same as one that is still wrong.
        elapsed_ms = self.system_env.now_ms() + offset_ms - known_ms
        is_still_wrong = abs(offset_ms) > MAX_GAP_MS and 0 <= elapsed_ms <= MAX_GAP_MS
        self._correction = _Correction(self.get_own_base_ms(), offset_ms) if is_still_wrong else None
        if known_ms < last_record_ms <= known_ms + MAX_GAP_MS:
            known_ms = last_record_ms
        self._known_base_ms = known_ms - self.system_env.monotonic_ms()


def get_known_time_ms(tx: Transaction) -> int:
    """Return the latest time that the node has believed, as last stored, or 0."""
    return tx.meta.get_int(_KNOWN_KEY)


def _count_near(bases_ms: Sequence[int], base_ms: int) -> int:
    return sum(abs(other_ms - base_ms) <= MAX_CLOCK_SKEW_MS for other_ms in bases_ms)
