"""Whether ballots could reach this node when a poll closed. See protocol/spec/voting.md, section 11.2.

A teller may publish its ballot list days later, after a restart, so it records the answer at the deadline.
"""

from __future__ import annotations

from coopnode.node.state.ingest.statement_rules import ValidationContext, get_ballot_deadline_ms
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.p2p.items import ItemKind

MAX_TIMER_DELAY_MS = 10_000
"""A node that notices a deadline later than this may have been asleep."""
_KEY_PREFIX = "attended_poll/"


def has_attended(tx: Transaction, poll: PollState) -> bool:
    """Return whether this node was running and within reach at the poll's current deadline."""
    return tx.meta.get(_get_key(poll)) is not None


def list_deadlines_ms(state: CoopState) -> list[int]:
    """Return the times at which to call `AttendanceRecorder.update`."""
    return [get_ballot_deadline_ms(poll, state) for poll in _list_polls(state)]


class AttendanceRecorder:
    """Records the deadlines through which this node has run. Writer thread only."""

    def __init__(self, own_id: bytes) -> None:
        self._own_id = own_id
        self._running_since_ms: int | None = None
        self.is_isolated = False
        """Whether no other member is connected. Any thread may set it."""

    def update(self, validation: ValidationContext) -> None:
        """Record the polls whose deadline is now. Call it only while the node is running."""
        tx = validation.tx
        if self._running_since_ms is None:
            self._running_since_ms = validation.now_ms
        polls = _list_polls(validation.state)
        for poll in polls:
            delay_ms = validation.now_ms - get_ballot_deadline_ms(poll, validation.state)
            has_run_through = self._running_since_ms <= poll.closes_at_ms and 0 <= delay_ms <= MAX_TIMER_DELAY_MS
            if has_run_through and not has_attended(tx, poll) and self._is_within_reach(tx):
                for outdated in set(tx.meta.list_names(_KEY_PREFIX)).difference(map(_get_key, polls)):
                    tx.meta.set(outdated, None)
                tx.meta.set(_get_key(poll), b"1")

    def _is_within_reach(self, tx: Transaction) -> bool:
        """A node behind a router gets no ballots while the members with an address are off."""
        if not self.is_isolated:
            return True
        slot = statements.compute_slot(statements.CONTACT, self._own_id)
        contact = tx.gossip_items.get_by_slot(ItemKind.STATEMENT, slot)
        return contact is not None and bool(statements.decode_statement(contact).fields["endpoints"])


def _list_polls(state: CoopState) -> list[PollState]:
    return [poll for poll in state.polls.values() if poll.needs_witness(len(state.tellers)) and poll.due_ms is not None]


def _get_key(poll: PollState) -> str:
    return f"{_KEY_PREFIX}{poll.poll_id.hex()}/{poll.closes_at_ms}"
