"""Replacement of lost tellers: when a node calls to reconvene, and what follows once a majority has.

Working tellers answer a call with a block, which voids it. Nodes join calls that stay unanswered. Once a majority has
called, each node times the waiting period with its own clock. At its end, the callers' nodes agree on the group that
takes over: each announces the group in a heartbeat, and confirms it once enough others announce the same. A
confirmation is irrevocable; the announcements keep nodes from spending it on a group that the others do not see, or
whose tellers are gone. Model-checked in `reconvene.pml` and `partition.pml`. See protocol/spec/consensus.md §10.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from itertools import filterfalse, islice

import msgspec
from msgspec import Struct

from coopnode.node.state.ingest.statement_rules import ValidationContext
from coopnode.node.storage import Transaction
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.governance import reconvene, statements
from coopnode.protocol.governance.reconvene import ReconveneRule
from coopnode.protocol.governance.simplex import max_faulty, quorum_size
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import RECONVENE, SignedStatement

STOPPED_AT_KEY = "teller_stopped_at"
"""Key in `meta`: the finalized block after which this node stopped signing, because members are reconvening."""
CONFIRMED_CALLS_KEY = "teller_confirmed_calls"
"""Key in `meta`: the signed calls of the group that this node last confirmed."""


class ReconveneCalls(Struct):
    """The calls and confirmations that name the block of `state`."""

    state: CoopState
    rule: ReconveneRule
    calls: dict[bytes, SignedStatement] = msgspec.field(default_factory=dict)
    received_ms: dict[bytes, int] = msgspec.field(default_factory=dict)
    """When each member's call arrived, by the local clock."""
    confirmations: dict[bytes, dict[bytes, SignedStatement]] = msgspec.field(default_factory=dict)
    """Group ID -> confirmations by member."""
    confirmed_calls: dict[bytes, SignedStatement] = msgspec.field(default_factory=dict)
    """The calls of the group that this node has confirmed, as they were then."""

    def add(self, statement: SignedStatement, received_ms: int) -> None:
        """Add a call or confirmation by a member of the electorate."""
        member_id = statement.member_id
        group = statement.fields["group"]
        if group:
            self.confirmations.setdefault(group, {})[member_id] = statement
        else:
            self.calls[member_id] = statement
            self.received_ms[member_id] = received_ms

    @property
    def start_ms(self) -> int | None:
        """When the waiting period ends by the local clock, or None if there are too few calls."""
        return self.rule.get_start_ms(self.received_ms)

    @property
    def join_ms(self) -> int | None:
        """When this node joins the calls if they stay unanswered, by the local clock; None if they are too few."""
        if len(self.calls) < self.rule.join_threshold:
            return None
        join_ms = sorted(self.received_ms.values())[self.rule.join_threshold - 1] + self.rule.wait_ms // 4
        # A returner joins at once if the tellers have stopped. The dates are safe to use: a majority has an honest one.
        start_ms = self.rule.get_start_ms(self._get_dates_ms(self.calls))
        if start_ms is not None and self._can_end_wait_early:
            return min(join_ms, start_ms - self.rule.wait_ms // 2)
        return join_ms

    @property
    def _can_end_wait_early(self) -> bool:
        """Whether the whole electorate may take over early. Only needed where tellers stop during the wait."""
        return self.rule.can_skip_wait and not self.rule.is_partition_safe

    def _get_dates_ms(self, callers: Iterable[bytes]) -> dict[bytes, int]:
        return {caller: max(self.calls[caller].fields["updated_at_ms"], self.state.time_ms) for caller in callers}

    def get_confirmed_group(self, member_id: bytes) -> bytes | None:
        """Return the ID of the group that a member has confirmed, or None."""
        return next((group for group, signers in self.confirmations.items() if member_id in signers), None)

    def must_stop(self, member_id: bytes, now_ms: int) -> bool:
        """Return whether a teller must sign nothing further in the old teller epoch."""
        if self.get_confirmed_group(member_id) is not None:
            return True
        if self.rule.is_partition_safe:
            return False  # Confirming is fence enough, so a teller who returns late in the wait ends it at once.
        if self._can_end_wait_early and self.calls.keys() == self.rule.electorate:
            return True  # Others confirm this group without waiting, as soon as we announce it.
        start_ms = self.start_ms
        return start_ms is not None and now_ms >= start_ms - self.rule.wait_ms // 2

    def choose_group(self, now_ms: int, is_silent: Callable[[bytes], bool]) -> frozenset[bytes] | None:
        """Return the callers who should take over now, or None if they are too few or must still wait.

        Silent callers are left out, and so are calls from the last half of `reconvene_ms`, which some nodes may lack.
        Before the wait is over, only the whole electorate can take over.
        """
        present = frozenset(caller for caller in self.calls if not is_silent(caller))
        group = self._choose_after_wait(present, now_ms)
        if group is None and self._can_end_wait_early and present == self.rule.electorate:
            return present
        return group

    def _choose_after_wait(self, callers: Iterable[bytes], now_ms: int) -> frozenset[bytes] | None:
        dates_ms = self._get_dates_ms(callers)
        start_ms = self.rule.get_start_ms(dates_ms)
        if start_ms is None or now_ms < start_ms:
            return None
        group = frozenset(
            caller for caller, date_ms in dates_ms.items() if date_ms <= start_ms - self.rule.wait_ms // 2
        )
        local_start_ms = self.rule.get_start_ms({caller: self.received_ms[caller] for caller in group})
        return group if local_start_ms is not None and now_ms >= local_start_ms else None

    def can_confirm(self, group: Collection[bytes], get_announced: Callable[[bytes], bytes], now_ms: int) -> bool:
        """Return whether a majority, and a quorum of the group's tellers, announce it. Within the wait, all must."""
        group_id = reconvene.hash_group(self.state.block_id, group)
        present = {caller for caller in group if get_announced(caller) == group_id}
        if self._choose_after_wait(group, now_ms) is None:
            return present == self.rule.electorate
        if not self.rule.is_majority(present):
            return False
        tellers = reconvene.build_state(self.state, group).tellers
        return len(present.intersection(tellers)) >= quorum_size(len(tellers))

    def build_proof(self, chosen: frozenset[bytes] | None) -> tuple[SignedStatement, ...]:
        """Return one statement per member of the group that a majority has confirmed, or none without such a group.

        Confirmations name a group only by its ID. It is the one that this node confirmed, `chosen`, or just those who
        confirmed.
        """
        calls = self.calls | self.confirmed_calls
        for group_id, signers in self.confirmations.items():
            for group in (self.confirmed_calls.keys(), chosen or (), signers.keys()):
                confirmers = signers.keys() & group
                if self.rule.is_majority(confirmers) and reconvene.hash_group(self.state.block_id, group) == group_id:
                    return tuple(signers.get(caller) or calls[caller] for caller in sorted(group))
        return ()

    def list_double_confirmations(self) -> list[tuple[SignedStatement, SignedStatement]]:
        """Return pairs of conflicting confirmations, which prove that their author tried to fork the chain."""
        first: dict[bytes, SignedStatement] = {}
        return [
            (first[member_id], confirmation)
            for _, signers in sorted(self.confirmations.items())
            for member_id, confirmation in signers.items()
            if first.setdefault(member_id, confirmation) is not confirmation
        ]


def can_call_unprompted(state: CoopState, is_silent: Callable[[bytes], bool]) -> bool:
    """Return whether a node makes the first call by itself: the tellers are lost, and most members are not.

    A node cannot tell lost tellers from a partition, which a dishonest member who relays for the others can cause.
    Where that mistake could split a co-op that otherwise tolerates them, people have to decide.
    """
    quorum = quorum_size(len(state.tellers))
    if len(list(islice(filterfalse(is_silent, state.tellers), quorum))) == quorum:  # The others need not be asked.
        return False
    rule = reconvene.get_rule(state)
    if not rule.is_partition_safe or max_faulty(rule.teller_count) > 0:
        return False
    return 2 * sum(not is_silent(member_id) for member_id in rule.electorate) > len(rule.electorate)


def has_stopped(validation: ValidationContext, all_calls: Iterable[ReconveneCalls], own_id: bytes) -> bool:
    """Return whether this node signs nothing further in the old teller epoch.

    That lasts until the next finalized block: members who replace their calls may already have been counted in a group.
    """
    if validation.tx.meta.get(STOPPED_AT_KEY) == validation.state.block_id:
        return True
    must_stop = any(calls.must_stop(own_id, validation.now_ms) for calls in all_calls)
    if must_stop:
        validation.tx.meta.set(STOPPED_AT_KEY, validation.state.block_id)
    return must_stop


def save_confirmed_calls(tx: Transaction, calls: Iterable[SignedStatement]) -> None:
    """Keep the calls of a group that this node confirms.

    A confirmation cannot be taken back, so its proof must survive a caller who goes silent or replaces their call.
    """
    tx.meta.set(CONFIRMED_CALLS_KEY, encode([call.signed.to_bytes() for call in calls]))


def load_calls(tx: Transaction, states: Mapping[bytes, CoopState]) -> dict[bytes, ReconveneCalls]:
    """Return the stored calls and confirmations by the block that they name, for the blocks in `states`."""
    by_block: dict[bytes, ReconveneCalls] = {}
    for item in tx.gossip_items.list_by_topic(RECONVENE.encode()):
        statement = statements.decode_statement(item.data)
        state = states.get(statement.fields["parent"])
        if state is not None and statement.member_id in state.members.teller_candidates:
            if state.block_id not in by_block:
                by_block[state.block_id] = ReconveneCalls(state, reconvene.get_rule(state))
            by_block[state.block_id].add(statement, item.received_ms)
    saved = tx.meta.get(CONFIRMED_CALLS_KEY) if by_block else None
    for call in map(statements.decode_statement, unpack(saved) if saved else ()):
        if call.fields["parent"] in by_block:
            by_block[call.fields["parent"]].confirmed_calls[call.member_id] = call
    return by_block
