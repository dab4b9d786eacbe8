"""Updating the local copy of a member's catalog to a head, its signed version and root hash (sans-I/O).

A node fetches deltas where possible. Otherwise it uses *trie sync*, which descends only into the Merkle subtrees that
differ and so serves initial replication, repair and catch-up alike. Every chunk (the records of one subtree) is
verified against the signed root, so it can be stored immediately and an interrupted sync can resume. A partial replica
syncs only the wanted collections and keeps the signed summaries of the rest. See protocol/spec/gossip.md.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping

from msgspec import Struct

from coopnode.protocol import limits, validation
from coopnode.protocol.catalog import chunks, trie
from coopnode.protocol.catalog.chunks import RecordChunk
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.catalog.records import check_collection
from coopnode.protocol.catalog.replica_modes import CollectionFilter, accept_all_collections, get_skipped_collections
from coopnode.protocol.catalog.trie import EMPTY_HASH, EMPTY_SUMMARY, SubtreeSummary
from coopnode.protocol.encoding import decode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.p2p.messages import DeltaRequest, TrieRequest, TrieResponse

MAX_COLLECTION_TOTAL = 2**53
"""Limit on a collection's record count and size, so that sums of unverified values cannot overflow."""
_STATE = validation.array(
    validation.tuple_of(
        ("collection", validation.text(1, limits.MAX_COLLECTION_BYTES)),
        ("count", validation.integer(1, MAX_COLLECTION_TOTAL)),
        ("size", validation.integer(0, MAX_COLLECTION_TOTAL)),
        ("root", validation.binary(32)),
    ),
    0,
    limits.MAX_COLLECTIONS,
)
MAX_UNPACKED_BYTES = 16 * limits.MIB
"""Limit on decompressed data per response, since highly compressible chunks could exhaust memory."""
SummaryLookup = Callable[[str, str], SubtreeSummary]
"""Returns the local summary of the subtree at (collection, prefix)."""


class SubtreeReplacement(Struct, frozen=True):
    """A change to the local copy of a catalog: replace the records under trie `prefix` with `chunk`.

    `chunk` is None if the subtree is empty. `packed` holds the chunk's bytes as received.
    """

    collection: str
    prefix: str
    summary: SubtreeSummary
    chunk: RecordChunk | None
    packed: bytes


def make_delta_request(head: SignedHead, from_rev: int) -> DeltaRequest:
    """Return a request for a catalog's changes from our revision `from_rev` up to `head`, its newer signed version.

    Both versions must have the same epoch.
    """
    return DeltaRequest(0, head.stream.member_id, head.stream.number, head.version.epoch, from_rev)


def describe_head_mismatch(head: SignedHead, records: int, size: int) -> str | None:
    """Return an error message if a catalog's record count or size differs from what its author signed, else None.

    The signed root hash is authoritative, so the data is kept, and the peer that served it is not blamed.
    """
    if (records, size) == (head.record_count, head.record_bytes):
        return None
    return (
        f"the head declares {head.record_count} records of {head.record_bytes} bytes, but its state has "
        f"{records} records of {size} bytes"
    )


class TrieSync:
    """Walks a catalog's Merkle trie from the signed root and fetches the subtrees that differ from the local copy.

    Send `next_requests` and pass each response to `receive` until `is_done`. A catalog has one trie per collection
    (record type). `local` summarizes our copy of each, and `collection_filter` selects those to download.
    """

    def __init__(
        self,
        head: SignedHead,
        local: Mapping[str, SubtreeSummary],
        get_summary: SummaryLookup,
        collection_filter: CollectionFilter = accept_all_collections,
    ) -> None:
        self.head = head
        self.collections: dict[str, SubtreeSummary] | None = None
        self.skipped_collections: dict[str, SubtreeSummary] = {}
        """Signed summaries of the collections that are not replicated. Set together with `collections`."""
        self._local = dict(local)
        self._get_summary = get_summary
        self._collection_filter = collection_filter
        self._queue: deque[tuple[str, str]] = deque()
        self._expected: dict[tuple[str, str], SubtreeSummary] = {}
        self._state_requested = False
        self._missing_count = 0

    @property
    def is_done(self) -> bool:
        """Whether the sync is complete: every subtree that differs has been received."""
        return self.collections is not None and not self._expected

    @property
    def missing_count(self) -> int:
        """Estimated number of catalog records still to be downloaded, for progress display.

        The counts come from peers, so a malicious peer can distort the estimate.
        """
        return self._missing_count

    def is_needed(self, request: TrieRequest) -> bool:
        """Return whether the request covers anything that has not been received yet."""
        if not request.collection:
            return self.collections is None
        return any((request.collection, prefix) in self._expected for prefix in request.prefixes)

    def next_requests(self) -> list[TrieRequest]:
        """Return the requests that can be sent now. Each is returned once."""
        if self.collections is None:
            if self._state_requested:
                return []
            self._state_requested = True
            return [self._make_request("", [])]
        batches: list[TrieRequest] = []
        while self._queue:
            collection = self._queue[0][0]
            prefixes = list[str]()
            records = 0
            while self._queue and self._queue[0][0] == collection and records < limits.RECORDS_PER_REQUEST:
                location = self._queue.popleft()
                if location not in self._expected:
                    continue  # It was requeued, but the response arrived after all.
                # An inner node returns 16 summaries, which cost about as much as a few records.
                prefix = location[1]
                expected = self._expected[location].count
                records += expected if expected <= limits.CHUNK_ENTRIES else limits.LEAF_ENTRIES
                prefixes.append(prefix)
                if len(prefixes) == limits.MAX_TRIE_PREFIXES:
                    break
            if prefixes:
                batches.append(self._make_request(collection, prefixes))
        return batches

    def requeue(self, request: TrieRequest) -> None:
        """Queue a request's trie prefixes to be fetched again, because no response will arrive."""
        if not request.collection:
            self._state_requested = False
        for prefix in request.prefixes:
            location = (request.collection, prefix)
            if location in self._expected and location not in self._queue:
                self._queue.append(location)

    def receive(self, request: TrieRequest, response: TrieResponse) -> list[SubtreeReplacement]:
        """Verify a response against the signed root and return the changes to the local copy.

        Raises ProtocolError (chunk_mismatch, root_mismatch or invalid encoding) if the peer misbehaved. The whole
        response is then discarded; call `requeue` to try another peer.
        """
        if not request.collection:
            return self._receive_state(response.state) if self.collections is None else []
        if not response.items:
            raise ProtocolError(RejectionReason.CHUNK_MISMATCH, "the response contains none of the requested subtrees")
        # Verify every item before changing any state, so that a bad last item does not lose the earlier prefixes.
        unanswered = dict.fromkeys(request.prefixes)
        changes: list[SubtreeReplacement] = []
        children: list[tuple[str, SubtreeSummary]] = []
        received: list[str] = []
        unpacked = 0
        for prefix, node_type, body in response.items:
            if prefix not in unanswered:
                raise ProtocolError(RejectionReason.CHUNK_MISMATCH, "received a subtree that was not requested")
            if unpacked > MAX_UNPACKED_BYTES:
                break  # The size of the rest is unknown until it is decompressed, so request it again.
            del unanswered[prefix]
            expected = self._expected.get((request.collection, prefix))
            if expected is None:
                continue  # Another peer answered first.
            received.append(prefix)
            if node_type == 1:
                changes.append(self._receive_chunk((request.collection, prefix), expected, body))
                unpacked += changes[-1].summary.size
            else:
                children.extend(self._receive_node(prefix, expected, [SubtreeSummary(*row) for row in body]))
        for prefix in received:
            self._missing_count -= self._expected.pop((request.collection, prefix)).count
        for prefix, child in children:
            local = self._get_summary(request.collection, prefix)
            changes.extend(self._compare(request.collection, prefix, child, local))
        # The peer may truncate a response; request the remainder again.
        left = [(request.collection, prefix) for prefix in unanswered]
        self._queue.extend(location for location in left if location in self._expected)
        return changes

    def _make_request(self, collection: str, prefixes: list[str]) -> TrieRequest:
        stream = self.head.stream
        return TrieRequest(0, stream.member_id, stream.number, self.head.state_root, collection, prefixes)

    def _receive_state(self, body: bytes) -> list[SubtreeReplacement]:
        rows = decode(body, 128 * limits.MAX_COLLECTIONS)
        _STATE(rows, "state")
        state = {name: SubtreeSummary(count, size, root) for name, count, size, root in rows}
        for name in state:
            check_collection(name)
        if [row[0] for row in rows] != sorted(state) or trie.compute_state_root(state) != self.head.state_root:
            raise ProtocolError(RejectionReason.ROOT_MISMATCH, "the collections do not match the signed state root")
        self.collections = state
        self.skipped_collections = get_skipped_collections(state, self._collection_filter)
        changes = []
        for name in sorted({*state, *self._local} - self.skipped_collections.keys()):
            changes.extend(
                self._compare(name, "", state.get(name, EMPTY_SUMMARY), self._local.get(name, EMPTY_SUMMARY))
            )
        return changes

    def _compare(
        self, collection: str, prefix: str, remote: SubtreeSummary, local: SubtreeSummary
    ) -> list[SubtreeReplacement]:
        # Compare only hashes. A hash commits to count and size, whereas the counts sent with it are just hints.
        if remote.hash == local.hash:
            return []
        if remote.count == 0:
            return [SubtreeReplacement(collection, prefix, EMPTY_SUMMARY, None, b"")]
        self._expected[collection, prefix] = remote
        self._missing_count += remote.count
        self._queue.append((collection, prefix))
        return []

    def _receive_chunk(self, location: tuple[str, str], expected: SubtreeSummary, packed: bytes) -> SubtreeReplacement:
        collection, prefix = location
        chunk = chunks.decode_chunk(packed, prefix)
        summary = trie.summarize_entries(chunk.entries, len(prefix))
        if summary.hash != expected.hash:
            raise ProtocolError(RejectionReason.CHUNK_MISMATCH, "the records do not match the signed root")
        return SubtreeReplacement(collection, prefix, summary, chunk, packed)

    def _receive_node(
        self, prefix: str, expected: SubtreeSummary, children: list[SubtreeSummary]
    ) -> list[tuple[str, SubtreeSummary]]:
        """Verify the 16 children of a Merkle trie node and return each with its prefix.

        The node's hash does not cover how many records each child holds, so these counts are used only to detect empty
        subtrees. A count must be zero exactly if the child's hash is the empty hash; otherwise a malicious peer could
        make us delete a subtree.
        """
        count = sum(child.count for child in children)
        total = sum(child.size for child in children)
        if len(prefix) >= limits.MAX_TRIE_DEPTH or count <= limits.LEAF_ENTRIES:
            raise ProtocolError(RejectionReason.CHUNK_MISMATCH, "a leaf cannot have children")
        if max(count, total) > limits.MAX_INT or any(
            (child.count == 0) != (child.hash == EMPTY_HASH) for child in children
        ):
            raise ProtocolError(RejectionReason.CHUNK_MISMATCH, "the subtree counts are inconsistent")
        if trie.join_summaries(children).hash != expected.hash:
            raise ProtocolError(RejectionReason.CHUNK_MISMATCH, "the subtrees do not match the signed root")
        return [(prefix + nibble, child) for nibble, child in zip(trie.HEX, children, strict=True)]
