"""A simulated poll: tellers receive ballots without synchronized clocks, and a block counts them.

`PollOracle` sees everything and checks the count: it must exclude ballots signed after the last honest teller closed,
and include those that all honest tellers held in time. `MemberBallotBox` is one member's view. Clocks are not modeled:
a member closes the poll at an arbitrary time and does not list later ballots.

Ballots and lists ("poll items") are kept in bit sets: item n is the bit 1 << n.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from random import Random

from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.governance import ballot_timeliness, statements
from coopnode.protocol.governance.ballot_timeliness import BallotList, BallotRef, BallotSelection
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.statements import SignedStatement

UNSIGNED = SignedObject(b"", b"")
MAX_BALLOTS = 4
MAX_LATE_BALLOTS = 2
"""Ballots per voter before the first honest teller closes, and additional ones after that."""


@dataclass(frozen=True, slots=True)
class CountingRules:
    """How ballots are listed and counted. Each mutant disables one rule."""

    choose: Callable[[Iterable[BallotList], Mapping[bytes, BallotRef | None], int], BallotSelection] = (
        ballot_timeliness.select_ballots
    )
    lists_needed: Callable[[int], int] = quorum_size
    names_earlier: bool = True
    """An honest voter's ballot references their earlier ballots."""
    is_punctual: bool = True
    """Ballots that arrive after closing are not listed."""
    lists_again: bool = True
    """A restored teller that lacks ballots from its own list publishes a new list."""
    has_patience: bool = False
    """Also count the lists of tellers that keep changing theirs."""


@dataclass(frozen=True, slots=True)
class TellerList:
    """One teller's ballot list."""

    bit: int
    teller: int
    ballots: int
    ballot_list: BallotList


@dataclass(frozen=True, slots=True)
class SimulatedCount:
    """The count in a block: the lists it uses, in teller order, and the counted ballots."""

    lists: tuple[TellerList, ...]
    counted: tuple[BallotRef, ...]


@dataclass(slots=True, eq=False)
class SimulatedVoter:
    """A voter who votes several times."""

    name: bytes
    is_honest: bool
    last: SignedStatement | None = None
    ballots: list[BallotRef] = field(default_factory=list)


class PollOracle:
    """Everything that was signed for the poll."""

    def __init__(self, rng: Random, counting: CountingRules, log: Callable[[str], None] | None) -> None:
        self.counting = counting
        self.voters = [SimulatedVoter(b"honest voter", True), SimulatedVoter(b"dishonest voter", False)]
        self.boxes: dict[int, MemberBallotBox] = {}
        self.poll_items = 0
        self.ballots = 0
        self.lists: dict[int, TellerList] = {}
        """Keyed by bit."""
        self.closed = 0
        """Bit set of the honest members that have closed the poll."""
        self.timely = self.late = 0
        """Number of ballots that all honest tellers held in time, and of late ballots that were listed."""
        self._rng = rng
        self._log = log
        self._by_id: dict[bytes, BallotRef] = {}
        self._bits: dict[bytes, int] = {}
        self._closed_before: dict[bytes, int] = {}
        """For each ballot, the members that had closed when it was signed."""
        self._counts: dict[tuple[int, int], tuple[BallotRef, ...]] = {}

    def __len__(self) -> int:
        """Return the number of poll items."""
        return self.poll_items.bit_length()

    def vote(self, voter: SimulatedVoter) -> int:
        """Sign the voter's next ballot and return its bit, or 0 if the voter has reached the limit."""
        if len(voter.ballots) >= MAX_BALLOTS + (MAX_LATE_BALLOTS if self.closed else 0):
            return 0
        rng = self._rng
        if voter.is_honest:
            revision = len(voter.ballots)
            earlier = ballot_timeliness.build_earlier_field(voter.last) if self.counting.names_earlier else b""
        else:
            revision = int(rng.random() * MAX_BALLOTS)
            earlier = b"".join(previous.ballot_id for previous in voter.ballots if rng.random() < 0.5)
        ballot_id = b"ballot %25d" % (len(self._bits) + 1)
        fields = {"earlier": earlier}
        voter.last = SignedStatement(UNSIGNED, ballot_id, statements.BALLOT, voter.name, 0, revision, fields)
        ballot = ballot_timeliness.make_ballot_ref(voter.last)
        voter.ballots.append(ballot)
        self._by_id[ballot_id] = ballot
        self._closed_before[ballot_id] = self.closed
        self._bits[ballot_id] = bit = self._allocate_bit()
        self.ballots |= bit
        if self._log is not None:
            names = ", ".join(_format_ballot_id(previous) for previous in ballot.earlier)
            self._log(
                f"{voter.name.decode()} signs ballot {_format_ballot_id(ballot_id)} as revision {revision} "
                f"after {names}"
            )
        return bit

    def sign_list(self, teller: int, ballots: int) -> int:
        """Sign a teller's ballot list and return its bit."""
        ids = [ballot_id for ballot_id, bit in self._bits.items() if ballots & bit]
        if teller in self.boxes:
            ids = ballot_timeliness.select_latest_ballot_ids(self._by_id[ballot_id] for ballot_id in ids)
            ballots = sum(self._bits[ballot_id] for ballot_id in ids)
        bit = self._allocate_bit()
        self.lists[bit] = TellerList(bit, teller, ballots, ballot_timeliness.make_ballot_list(ids))
        if self._log is not None:
            self._log(f"member {teller} lists ballots {', '.join(map(_format_ballot_id, ids))}")
        return bit

    def count(self, lists: Sequence[TellerList], teller_count: int) -> SimulatedCount:
        """Return the count that follows from these lists."""
        key = (sum(teller_list.bit for teller_list in lists), teller_count)
        counted = self._counts.get(key)
        if counted is None:
            selection = self.counting.choose(
                [teller_list.ballot_list for teller_list in lists], self._by_id, teller_count
            )
            counted = self._counts[key] = selection.counted
        return SimulatedCount(tuple(lists), counted)

    def check_count(self, count: SimulatedCount, tellers: Collection[int]) -> str:
        """Return the violation in a finalized count, starting with `late` or `lost`, or "" if it is valid."""
        if self._log is not None:
            self._log(f"counted ballots: {', '.join(_format_ballot_id(item.ballot_id) for item in count.counted)}")
        honest = [self.boxes[number] for number in tellers if number in self.boxes]
        closed = sum(1 << box.number for box in honest)
        late = {ballot_id for ballot_id, before in self._closed_before.items() if not closed & ~before}
        self.late = len({ballot_id for item in count.lists for ballot_id in item.ballot_list.ids if ballot_id in late})
        for ballot in count.counted:
            if ballot.ballot_id in late:
                return (
                    f"late: ballot {_format_ballot_id(ballot.ballot_id)} was counted but signed after all "
                    "honest tellers closed"
                )
        timely_ballots = self.ballots
        for box in honest:
            if box.is_closed:  # tellers that are still open may yet receive it in time
                timely_ballots &= box.timely_ballots
        orders = {ballot.voter: ballot.order for ballot in count.counted}
        for voter in self.voters:
            timely = [item for item in voter.ballots if voter.is_honest and timely_ballots & self._bits[item.ballot_id]]
            self.timely += len(timely)
            if timely and orders.get(voter.name, (-1, 0)) < timely[-1].order:
                number = _format_ballot_id(timely[-1].ballot_id)
                return f"lost: ballot {number} was not counted although all honest tellers held it in time"
        return ""

    def _allocate_bit(self) -> int:
        bit = self.poll_items + 1
        self.poll_items |= bit
        return bit


def _format_ballot_id(ballot_id: bytes) -> str:
    return ballot_id[6:].decode().strip()


class MemberBallotBox:
    """An honest member's view of the poll. Everything is persisted before it is sent."""

    def __init__(self, poll: PollOracle, number: int) -> None:
        self.poll = poll
        self.number = number
        self.is_closed = False
        """Depends on the clock, so a restore does not reset it."""
        self.poll_items = 0
        self.timely_ballots = 0
        """Ballots that arrived before closing."""
        self._lists: dict[int, TellerList] = {}
        """The latest list of each teller."""
        self._changed: set[int] = set()
        """Tellers that have changed their list."""
        poll.boxes[number] = self

    def receive(self, poll_items: int) -> bool:
        """Receive poll items. Return whether any were new."""
        unseen = poll_items & ~self.poll_items
        if not unseen:
            return False
        self.poll_items |= unseen
        poll = self.poll
        if not (self.is_closed and poll.counting.is_punctual):
            self.timely_ballots |= unseen & poll.ballots
        unseen &= ~poll.ballots
        while unseen:
            bit = unseen & -unseen
            unseen ^= bit
            self._store_list(poll.lists[bit])
        return True

    def restore(self, poll_items: int, timely_ballots: int) -> None:
        """Reset to the contents of an old snapshot."""
        self.poll_items = self.timely_ballots = 0
        self._lists.clear()
        self._changed.clear()
        self.receive(poll_items)
        self.timely_ballots = timely_ballots

    def close(self) -> bool:
        """Close the poll. Return whether it was open."""
        is_new = not self.is_closed
        self.is_closed = True
        self.poll.closed |= 1 << self.number
        return is_new

    def list_ballots(self) -> bool:
        """Publish the list of timely ballots, unless one exists and all its ballots are still held."""
        own_list = self._lists.get(self.number)
        is_published = own_list is not None and not (
            own_list.ballots & ~self.poll_items and self.poll.counting.lists_again
        )
        if is_published or not self.is_closed:
            return False
        return self.receive(self.poll.sign_list(self.number, self.timely_ballots))

    def get_complete_lists(self, tellers: Sequence[int]) -> list[TellerList]:
        """Return the lists of these tellers for which all ballots are held."""
        candidates = [self._lists[number] for number in sorted(tellers) if number in self._lists]
        return [teller_list for teller_list in candidates if not teller_list.ballots & ~self.poll_items]

    def count(self, tellers: Sequence[int]) -> SimulatedCount | None:
        """Return the count from all complete lists, or None if there are too few.

        Tellers that changed their list are ignored if enough others remain, because they may never stop changing it.
        """
        needed = self.poll.counting.lists_needed(len(tellers))
        if len(self._lists) < needed:
            return None
        lists = self.get_complete_lists(tellers)
        stable = [teller_list for teller_list in lists if teller_list.teller not in self._changed]
        if len(stable) >= needed and not self.poll.counting.has_patience:
            lists = stable
        return self.poll.count(lists, len(tellers)) if len(lists) >= needed else None

    def is_valid_count(self, count: SimulatedCount, tellers: Sequence[int]) -> bool:
        """Return whether the count's lists are held, are sufficient and produce the same count."""
        return (
            len(count.lists) >= self.poll.counting.lists_needed(len(tellers))
            and all(
                self._lists.get(teller_list.teller) is teller_list and teller_list.teller in tellers
                for teller_list in count.lists
            )
            and not any(teller_list.ballots & ~self.poll_items for teller_list in count.lists)
            and self.poll.count(count.lists, len(tellers)) == count
        )

    def _store_list(self, teller_list: TellerList) -> None:
        """Keep the latest list of each teller."""
        current = self._lists.get(teller_list.teller)
        if current is not None and current.ballot_list != teller_list.ballot_list:
            self._changed.add(teller_list.teller)
        if current is None or current.bit < teller_list.bit:
            self._lists[teller_list.teller] = teller_list
