"""Heartbeats: signs this node's signs of life and offers to be a teller, and finds the members who have gone silent.

A heartbeat replaces its author's previous one and enters no block, so an idle co-op's chain does not grow. See
protocol/spec/consensus.md §9.9.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress

from msgspec import Struct

from coopnode.node.state.consensus.tally import NEVER_MS, PublishStatement
from coopnode.node.state.ingest.statement_rules import ValidationContext
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import presence, seats, statements, versions
from coopnode.protocol.governance.actions import Action
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import DORMANT, TELLER_SEATS, CoopState
from coopnode.protocol.governance.statements import HEARTBEAT, REACTIVATE, READY, SEAT, VERSION, SignedStatement
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS, MAX_SILENT_MEMBERS
from coopnode.protocol.p2p.items import GossipItem, ItemKind

LISTENING_SINCE_KEY = "listening_since_ms"
"""Key in `meta`: when this node last came back from a long absence."""
RETURNED_KEY = "teller_returned_ms"
"""Key in `meta`: when this member last came back from dormancy, under rules that have no standby."""


class MemberHeartbeat(Struct, frozen=True):
    """A member's latest heartbeat."""

    time_ms: int
    """Its date, or its arrival if that is earlier. Nodes that received it at different times thus agree."""
    group: bytes
    """The group with which the member is prepared to reconvene; normally empty."""


def find_silent_members(validation: ValidationContext, member_ids: Iterable[bytes]) -> set[bytes]:
    """Return those of these members who are silent for `teller_silence_ms`. Unlike the monitor, it only reads."""
    state = validation.state
    if validation.now_ms < validation.tx.meta.get_int(LISTENING_SINCE_KEY) + presence.get_heartbeat_interval_ms(state):
        return set()
    latest_ms = validation.now_ms - presence.get_silence_ms(state, is_dormant=False)
    return {member_id for member_id in member_ids if load_heard_ms(validation, member_id) <= latest_ms}


def was_off(validation: ValidationContext, own_id: bytes, duration_ms: int) -> bool:
    """Return whether this member's heartbeat shows that the node was off that long. Call before signing another."""
    return (
        validation.now_ms
        > load_heard_ms(validation, own_id) + presence.get_heartbeat_interval_ms(validation.state) + duration_ms
    )


def load_heard_ms(validation: ValidationContext, member_id: bytes) -> int:
    """Return the time of a member's latest sign of life."""
    heard_ms = presence.get_recorded_presence_ms(validation.state.members[member_id])
    data = validation.tx.gossip_items.get_by_slot(ItemKind.STATEMENT, statements.compute_slot(HEARTBEAT, member_id))
    return heard_ms if data is None else max(heard_ms, statements.decode_statement(data).fields["updated_at_ms"])


class HeartbeatMonitor:
    """Tracks the members' heartbeats. A cache of stored statements; writer thread only."""

    def __init__(self, own_id: bytes, publish: PublishStatement, wants_seat: Callable[[], bool]) -> None:
        self._own_id = own_id
        self._publish = publish
        self._wants_seat = wants_seat
        self.is_node_running = True
        """False in a command that opens a stopped node's database. It must not claim that the node is running."""
        self.reset_cache()

    def reset_cache(self) -> None:
        """Drop in-memory state after a transaction rollback."""
        self._heartbeats: dict[bytes, MemberHeartbeat] = {}
        self._last_seq = 0
        self._listening_since_ms = 0
        self._scanned_state: CoopState | None = None
        self._next_scan_ms = 0
        self._silent_actions: list[Action] = []

    def load_heartbeats(self, tx: Transaction) -> None:
        """Read the heartbeats that have arrived since the last call."""
        for item in tx.gossip_items.list_by_topic(HEARTBEAT.encode(), after=self._last_seq):
            heartbeat = statements.decode_statement(item.data)
            time_ms = min(heartbeat.fields["updated_at_ms"], item.received_ms)
            self._heartbeats[heartbeat.member_id] = MemberHeartbeat(time_ms, heartbeat.fields["group"])
            self._last_seq = item.seq
            if self._silent_actions:
                self._next_scan_ms = 0
            if heartbeat.member_id == self._own_id:
                self._listening_since_ms = tx.meta.get_int(LISTENING_SINCE_KEY)

    def get_group(self, member_id: bytes) -> bytes:
        """Return the group with which a member is prepared to reconvene, or empty bytes."""
        heartbeat = self._heartbeats.get(member_id)
        return b"" if heartbeat is None else heartbeat.group

    # This node's signs of life

    def publish_heartbeat(self, validation: ValidationContext, group: bytes) -> list[GossipItem]:
        """Sign a heartbeat if one is due, or if the `group` with which this node would reconvene has changed."""
        entry = validation.state.members[self._own_id]
        interval_ms = presence.get_heartbeat_interval_ms(validation.state)
        # Commands on a stopped node keep the member's vote, but must not keep their seat.
        if not self.is_node_running and entry.ready_ms is not None:
            return []
        own = self._heartbeats.get(self._own_id)
        was_clock_ahead = own is not None and own.time_ms > validation.now_ms + interval_ms + MAX_CLOCK_SKEW_MS
        age_ms = NEVER_MS if was_clock_ahead else validation.now_ms - self._get_heard_ms(validation.state, self._own_id)
        if age_ms < interval_ms and group == self.get_group(self._own_id):
            return []
        if age_ms >= 2 * interval_ms:
            validation.tx.meta.set_int(LISTENING_SINCE_KEY, validation.now_ms)
        item = self._publish(validation.tx, HEARTBEAT, {"updated_at_ms": validation.now_ms, "group": group})
        self.load_heartbeats(validation.tx)
        return [item]

    def publish_version(self, validation: ValidationContext) -> list[GossipItem]:
        """Announce the supported rules version after an upgrade or rollback, once an earlier one is recorded."""
        if (
            not self.is_node_running
            or validation.state.get_supported_version(self._own_id) == versions.SUPPORTED_VERSION
        ):
            return []
        if self._get_pending(validation.tx, VERSION) is None:
            with suppress(ProtocolError):  # A copy of this node signed a later one. That must not stop our votes.
                return [self._publish(validation.tx, VERSION, {"rules": versions.SUPPORTED_VERSION})]
        return []

    def publish_seat(self, validation: ValidationContext, *, is_called_absent: bool) -> list[GossipItem]:
        """Decline a seat or take that back, as the operator has set. Also step back after holding the others up.

        `is_called_absent` says that a majority is about to go on without this member. A brief return would void their
        calls and make them start over, so a node that really was away goes on standby instead.
        """
        state = validation.state
        if not self.is_node_running or state.rules_version < seats.SINCE_VERSION:
            return []
        recorded = state.get_seat(self._own_id)
        pending = self._get_pending(validation.tx, SEAT)
        current = {"declined": recorded.is_declined, "standby": False} if pending is None else pending.fields
        has_just_returned = validation.now_ms < self._listening_since_ms + presence.get_heartbeat_interval_ms(state)
        steps_back = is_called_absent and has_just_returned and not recorded.is_standby
        wanted = {"declined": not self._wants_seat(), "standby": current["standby"] or steps_back}
        if wanted != current:
            with suppress(ProtocolError):  # A copy of this node signed a later one. That must not stop our votes.
                return [self._publish(validation.tx, SEAT, wanted)]
        return []

    def publish_readiness(self, validation: ValidationContext) -> list[GossipItem]:
        """Offer to serve as a teller, unless that is recorded or offered already. The node must have caught up."""
        state = validation.state
        if not self.is_node_running or not presence.can_become_ready(state.members[self._own_id], state):
            return []
        if self._must_stay_unready(validation):
            return self._reactivate(validation)
        offer = self._get_pending(validation.tx, READY)
        now_ms = max(validation.now_ms, state.time_ms)
        if offer is not None and offer.fields["until_ms"] >= now_ms:
            return []
        # The offer expires, so that one made during a stall does not seat a node that has stopped since.
        until_ms = now_ms + presence.get_heartbeat_interval_ms(state) + MAX_CLOCK_SKEW_MS
        return [self._publish(validation.tx, READY, {"slot": state.slot, "until_ms": until_ms})]

    def _must_stay_unready(self, validation: ValidationContext) -> bool:
        """Return whether a `ready` statement would get this member a seat that they should not have."""
        state = validation.state
        if state.rules_version >= seats.SINCE_VERSION:
            return not self._wants_seat() and not state.get_seat(self._own_id).is_declined
        # These rules seat whoever is ready. A returner whom every decision would need first runs for a while.
        if not self._wants_seat():
            return True
        if len(state.members.teller_candidates) + 1 >= TELLER_SEATS[0]:
            return False
        if state.members[self._own_id].status == DORMANT:
            return True
        returned_ms = validation.tx.meta.get_int(RETURNED_KEY)
        running_ms = validation.now_ms - max(returned_ms, self._listening_since_ms)
        return returned_ms > 0 and running_ms < presence.get_silence_ms(state, is_dormant=False)

    def _reactivate(self, validation: ValidationContext) -> list[GossipItem]:
        """Get a dormant member's vote back without making them ready."""
        if (
            validation.state.members[self._own_id].status != DORMANT
            or self._get_pending(validation.tx, REACTIVATE) is not None
        ):
            return []
        if self._own_id in validation.state.departures:
            return []  # The statement would also cancel the notice to leave.
        validation.tx.meta.set_int(RETURNED_KEY, validation.now_ms)
        return [self._publish(validation.tx, REACTIVATE, {"slot": validation.state.slot})]

    def _get_pending(self, tx: Transaction, kind: str) -> SignedStatement | None:
        """Return this member's statement of a kind if it waits for a block."""
        data = tx.gossip_items.get_by_slot(ItemKind.STATEMENT, statements.compute_slot(kind, self._own_id))
        return None if data is None else statements.decode_statement(data)

    # Other members' silence

    def is_silent(self, state: CoopState, member_id: bytes, now_ms: int, *, is_dormant: bool = False) -> bool:
        """Return whether this node has heard nothing from a member for the charter's period."""
        return now_ms >= self._get_silent_from_ms(
            state, member_id, presence.get_silence_ms(state, is_dormant=is_dormant)
        )

    def can_accept(self, state: CoopState, action: Action, now_ms: int) -> bool:
        """Return whether every member named in a valid `silent` action is silent here too."""
        return all(
            member_id in state.members and self.is_silent(state, member_id, now_ms, is_dormant=action["dormant"])
            for member_id in action["members"]
        )

    def get_silent_actions(self, state: CoopState, now_ms: int) -> list[Action]:
        """Return the `silent` actions to propose. The roster is scanned only when the result can have changed."""
        if self._scanned_state is not state or now_ms >= self._next_scan_ms:
            self._scanned_state = state
            self._next_scan_ms = NEVER_MS
            self._silent_actions = list(self._iter_silent_actions(state, now_ms))
        return self._silent_actions

    def _iter_silent_actions(self, state: CoopState, now_ms: int) -> Iterator[Action]:
        # Propose a little later than tellers accept, so that differences between clocks do not cost a round.
        margin_ms = min(MAX_CLOCK_SKEW_MS, presence.get_heartbeat_interval_ms(state))
        for is_dormant in (True, False):
            period_ms = presence.get_silence_ms(state, is_dormant=is_dormant)
            silent = []
            for entry in state.members.values():
                if presence.can_be_silenced(entry, is_dormant=is_dormant):
                    due_ms = self._get_silent_from_ms(state, entry.member_id, period_ms) + margin_ms
                    if due_ms <= now_ms:
                        silent.append(entry.member_id)
                    else:
                        self._next_scan_ms = min(self._next_scan_ms, due_ms)
            if silent:
                yield {"kind": "silent", "members": sorted(silent)[:MAX_SILENT_MEMBERS], "dormant": is_dormant}

    def has_quorum(self, state: CoopState, now_ms: int) -> bool:
        """Return whether the tellers that are not silent form a quorum."""
        present = sum(not self.is_silent(state, teller, now_ms) for teller in state.tellers)
        return present >= quorum_size(len(state.tellers))

    def _get_silent_from_ms(self, state: CoopState, member_id: bytes, period_ms: int) -> int:
        """Return when a member counts as silent unless a heartbeat arrives. A node that was away first listens."""
        if member_id == self._own_id:
            return NEVER_MS
        listened_ms = self._listening_since_ms + presence.get_heartbeat_interval_ms(state)
        return max(self._get_heard_ms(state, member_id) + period_ms, listened_ms)

    def _get_heard_ms(self, state: CoopState, member_id: bytes) -> int:
        heartbeat = self._heartbeats.get(member_id)
        recorded_ms = presence.get_recorded_presence_ms(state.members[member_id])
        return recorded_ms if heartbeat is None else max(recorded_ms, heartbeat.time_ms)
