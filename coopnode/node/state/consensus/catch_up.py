"""Whom this node has caught up with since it started, which decides whether it may sign as a teller.

A node that was off may have missed calls to reconvene, and one whose disk was rolled back may have forgotten its own
votes. Catching up brings back both. See protocol/spec/consensus.md, sections 9.6 and 10.2.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from coopnode.node.storage import Transaction
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import CoopState

ENOUGH_PEERS = 3
_GENERATION_KEY = "catch_up_generation"


def get_generation(tx: Transaction) -> int:
    """Return how often catching up has started over. An exchange that began in an earlier generation proves nothing."""
    return tx.meta.get_int(_GENERATION_KEY)


class TellerCatchUp:
    """Tracks the peers that have sent this node all their gossip. Writer thread only, except `list_awaited`."""

    def __init__(self, member_id: bytes, is_clock_ahead: Callable[[], bool]) -> None:
        self._member_id = member_id
        self._is_clock_ahead = is_clock_ahead
        self._synced_peers: frozenset[bytes] = frozenset()
        self._seller_nodes: set[bytes] = set()
        self._awaited_tellers: frozenset[bytes] = frozenset()
        self.is_complete = False
        """Whether three teller candidates have synced, or all that this node can reach. It then stays set."""
        self.has_given_up = False
        """Whether this node's member has asked to go on without the others, and has not met one since."""

    def record_peer(self, member_id: bytes) -> None:
        """Record that a peer has sent everything that it holds."""
        self._synced_peers |= {member_id}

    def record_seller_node(self, member_id: bytes) -> None:
        """Record that a peer keeps neither blocks nor others' votes, so it confirms nothing and is not waited for."""
        self._seller_nodes.add(member_id)

    def reset(self, tx: Transaction) -> None:
        """Start over, because another holder of our keys may have voted since, or our chain was replaced."""
        tx.meta.set_int(_GENERATION_KEY, get_generation(tx) + 1)
        self._synced_peers = frozenset()
        self.is_complete = self.has_given_up = False

    def update(self, tx: Transaction, state: CoopState) -> None:
        """Set `is_complete` if that is due, and end `has_given_up` once it is no longer needed."""
        if self._synced_peers and not self._is_clock_ahead():
            self.has_given_up = False
        if not self.is_complete:
            others = self._get_reachable(tx, state.members.teller_candidates)
            self.is_complete = len(self._synced_peers & others) >= min(ENOUGH_PEERS, len(others))

    def can_vote_in(self, tx: Transaction, state: CoopState) -> bool:
        """Return whether this node has caught up enough to sign as a teller of *state*.

        A quorum suffices, because a restart must not stall a co-op that still has one. So does a majority of the
        candidates, because the tellers may never be online together.
        """
        if state.tellers == (self._member_id,):
            return not self.is_waiting_alone(state)
        if self.is_complete:
            return True
        candidates = state.members.teller_candidates
        if 2 * len(candidates & {self._member_id, *self._synced_peers}) > len(candidates):
            return True
        others = self._get_reachable(tx, state.tellers)
        required = min(ENOUGH_PEERS, len(others), quorum_size(len(state.tellers)) - 1)
        return len(self._synced_peers & others) >= required

    def is_waiting_alone(self, state: CoopState) -> bool:
        """Return whether this node is the only teller, and has yet to meet one of the members who rely on it.

        Nobody else would notice that it has forgotten ballots or blocks, or that its clock closes polls too early. Any
        thread may call this.
        """
        if state.tellers != (self._member_id,) or len(state.members.teller_candidates) == 1:
            return False
        is_confirmed = (self.is_complete or bool(self._synced_peers)) and not self._is_clock_ahead()
        return not (is_confirmed or self.has_given_up)

    def await_tellers(self, tx: Transaction, tellers: Collection[bytes]) -> bool:
        """Ask for a sync with every reachable teller, and return whether each has had one."""
        self._awaited_tellers = frozenset(self._get_reachable(tx, tellers) - self._synced_peers)
        return not self._awaited_tellers

    def await_any(self, members: Collection[bytes]) -> bool:
        """Ask for a sync with the other *members*, and return whether one has had it or none could help."""
        others = frozenset(members) - {self._member_id}
        is_done = others <= self._seller_nodes or not others.isdisjoint(self._synced_peers)
        self._awaited_tellers = frozenset() if is_done else others
        return is_done

    def list_awaited(self, state: CoopState) -> frozenset[bytes]:
        """Return the members with whom a sync would bring this node closer to voting."""
        awaited = self._awaited_tellers if self.is_complete else state.members.teller_candidates
        return awaited.difference(self._synced_peers, [self._member_id])

    def _get_reachable(self, tx: Transaction, members: Collection[bytes]) -> set[bytes]:
        """Return those of *members* that this node can connect with, excluding itself.

        Two nodes that both lack a public address connect only if they happen to choose a circuit.
        """
        others = set(members) - {self._member_id}
        if len(others) > 1:
            contacts = tx.gossip_items.list_statements(statements.CONTACT.encode())
            without_address = {contact.member_id for contact in contacts if not contact.fields["endpoints"]}
            if self._member_id in without_address:
                others -= without_address
        return others
