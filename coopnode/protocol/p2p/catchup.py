"""Anti-entropy: fetching the gossip items (signed catalog versions and statements) that a peer has and we lack.

We normally ask for everything after a cursor, a position in the order in which the peer stored its items. A cursor
becomes invalid when the peer's database is restored or rebuilt. The fallback is set reconciliation, whose cost depends
on the difference between the sets rather than their size. The code is sans-I/O, and the caller validates the received
items. See protocol/spec/core.md §9.4 and gossip.md.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum, auto

import msgspec
from msgspec import Struct

from coopnode.protocol.crypto import signing
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_ITEMS, RECON_AFTER_ITEMS, RECON_MIN_ITEMS
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.reconciliation import SetReconciler

SyncCheckpoint = tuple[bytes, int]
"""(random ID of the peer's database, position in it): how far we have received that peer's changes."""


class _Phase(Enum):
    CURSOR = auto()
    RECONCILE = auto()
    FETCH = auto()
    DONE = auto()


class ReceivedItems(Struct, frozen=True):
    """The signed objects in a peer's response, not yet validated."""

    identities: list[bytes] = msgspec.field(default_factory=list)
    statements: list[bytes] = msgspec.field(default_factory=list)
    heads: list[bytes] = msgspec.field(default_factory=list)


def should_reconcile(
    checkpoint: SyncCheckpoint | None, peer_nonce: bytes | None, item_count: int, arrived_count: int
) -> bool:
    """Return whether to sync with a peer by comparing whole ID sets instead of fetching its recent changes.

    Comparing is cheaper if we hold many gossip items and `checkpoint`, our position in the peer's change log, is
    invalid or stale. It is stale if we have received many items since saving it (`arrived_count`), because the peer's
    changes would mostly repeat them.
    """
    is_stale = checkpoint is None or checkpoint[0] != peer_nonce or arrived_count > RECON_AFTER_ITEMS
    return is_stale and item_count > RECON_MIN_ITEMS


class CatchUpExchange:
    """Fetches the gossip items that one peer has and we lack.

    Send `next_requests` and pass each response to `receive` until `is_done`. `frontier` is the hash of our item IDs.
    Pass the IDs themselves as `ids` if `should_reconcile` returned True, and otherwise None. `salt` is 16 random bytes.
    """

    def __init__(
        self, checkpoint: SyncCheckpoint | None, frontier: bytes, ids: Iterable[bytes] | None, salt: bytes
    ) -> None:
        self.checkpoint = checkpoint
        """Our position in the peer's changes. Persist it only after storing everything received up to it."""
        self.local_only_ids: list[bytes] = []
        """IDs of our gossip items that the peer lacks. When done, send those that are still stored."""
        self.rounds = 0
        """Number of completed request rounds."""
        self._frontier = frontier
        self._phase = _Phase.CURSOR if ids is None else _Phase.RECONCILE
        self._reconciler = SetReconciler(() if ids is None else ids, salt)
        self._first_checkpoint: SyncCheckpoint | None = None
        self._missing_ids: dict[bytes, None] = {}
        self._in_flight = 0

    @property
    def is_done(self) -> bool:
        """Whether the exchange is complete."""
        return self._phase is _Phase.DONE

    def next_requests(self) -> list[messages.PeerRequest]:
        """Return the requests to send now; empty while responses are outstanding."""
        if self._in_flight:
            return []
        requests: list[messages.PeerRequest] = []
        if self._phase is _Phase.RECONCILE:
            requests.extend(self._reconciler.next_requests())
            if not requests:
                # If reconciliation did not converge, fall back to fetching everything.
                self._phase = _Phase.FETCH if self._reconciler.is_done else _Phase.CURSOR
        if self._phase is _Phase.FETCH:
            if self._missing_ids:
                requests.append(messages.ItemsRequest(0, list(self._missing_ids)[:MAX_ITEMS]))
            else:
                self.checkpoint = self._first_checkpoint
                self._phase = _Phase.DONE
        if self._phase is _Phase.CURSOR:
            nonce, cursor = self.checkpoint or (bytes(8), 0)
            requests.append(messages.ChangesRequest(0, nonce, cursor, self._frontier))
        self._in_flight = len(requests)
        return requests

    def receive(self, request: messages.PeerRequest, response: messages.PeerResponse) -> ReceivedItems:
        """Process a response. Raises ProtocolError (unsolicited) if the peer misbehaved."""
        self._in_flight -= 1
        self.rounds += not self._in_flight
        if isinstance(response, messages.ChangesResponse):
            self.checkpoint = (response.store_nonce, response.cursor)
            if not response.has_more:
                self._phase = _Phase.DONE
            return ReceivedItems(response.identities, response.statements, response.heads)
        if isinstance(response, messages.ItemsResponse):
            return self._on_items(response)
        assert isinstance(request, messages.ReconcileRequest)
        assert isinstance(response, messages.ReconcileResponse)
        # Use the first response's cursor, so that items arriving during the exchange come after it.
        self._first_checkpoint = self._first_checkpoint or (response.store_nonce, response.cursor)
        difference = self._reconciler.receive(request, response)
        self._missing_ids.update(dict.fromkeys(difference.remote_only))
        self.local_only_ids.extend(difference.local_only)
        return ReceivedItems()

    def _on_items(self, items: messages.ItemsResponse) -> ReceivedItems:
        received_ids = {
            signing.parse_signed_object(data, len(data)).object_id
            for data in (*items.heads, *items.statements, *items.identities)
        }
        requested_ids = list(self._missing_ids)[:MAX_ITEMS]
        if not received_ids <= set(requested_ids):
            raise ProtocolError(RejectionReason.UNSOLICITED, "received items that were not requested")
        # An empty response means the items were superseded. Their replacements arrive as later changes.
        for item_id in received_ids or requested_ids:
            del self._missing_ids[item_id]
        return ReceivedItems(items.identities, items.statements, items.heads)
