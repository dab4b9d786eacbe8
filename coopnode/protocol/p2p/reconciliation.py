"""Range-based set reconciliation (sans-I/O).

The initiator uses a `SetReconciler`; the responder is stateless. Each ID is mapped to a short key by hashing it with a
fresh salt, so keys are uniform and an attacker cannot craft collisions or crowd a range. Ranges whose fingerprints
differ are split until they are small enough to list. See protocol/spec/gossip.md.
"""

from __future__ import annotations

import hashlib
from bisect import bisect_left
from collections import deque
from collections.abc import Iterable, Iterator
from typing import Any

from msgspec import Struct

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import (
    MAX_ITEMS,
    MAX_RECON_LIST_ITEMS,
    MAX_RECON_RANGES,
    MAX_RECON_REQUESTS,
    MAX_RESPONSE_BYTES,
    RECON_FIRST_PARTS,
    RECON_KEY_BYTES,
    RECON_PART_ITEMS,
    RECON_PARTS,
)
from coopnode.protocol.p2p.message_fields import DIFFERENCE, FINGERPRINT, LISTED, SKIP
from coopnode.protocol.p2p.messages import ReconcileRequest, ReconcileResponse

_END = b"\xff" * (RECON_KEY_BYTES + 1)
"""Upper bound above every key, encoded on the wire as the empty string."""
RangeRow = list[Any]


class SetDifference(Struct, frozen=True):
    """IDs held only by the peer and IDs held only by us."""

    remote_only: list[bytes]
    local_only: list[bytes]


def _split_fixed(data: bytes, length: int) -> list[bytes]:
    return [data[offset : offset + length] for offset in range(0, len(data), length)]


def _iter_ranges(ranges: list[RangeRow]) -> Iterator[tuple[bytes, bytes, int, Any]]:
    """Yield (lower bound, upper bound, mode, payload) for each key range of a reconciliation message."""
    lower = b""
    for bound, mode, payload in ranges:
        upper = bound or _END
        yield lower, upper, mode, payload
        lower = upper


def _encode_bound(bound: bytes) -> bytes:
    return b"" if bound == _END else bound


class _SaltedIdSet:
    """A set of IDs indexed by their salted keys."""

    def __init__(self, ids: Iterable[bytes], salt: bytes) -> None:
        self._salt = salt
        # If two IDs collide, one is missed in this exchange. The next exchange uses a different salt.
        self.ids = {self.compute_key(item_id): item_id for item_id in ids}
        self._sorted = sorted(self.ids)

    def compute_key(self, item_id: bytes) -> bytes:
        return hashlib.sha256(self._salt + item_id).digest()[:RECON_KEY_BYTES]

    def get_range(self, lower: bytes, upper: bytes) -> list[bytes]:
        return self._sorted[bisect_left(self._sorted, lower) : bisect_left(self._sorted, upper)]

    def fingerprint(self, keys: list[bytes]) -> bytes:
        return hashlib.sha256(self._salt + b"".join(keys)).digest()[:16]

    def split(self, keys: list[bytes], upper: bytes, max_parts: int) -> list[RangeRow]:
        """Split `keys`, which end at `upper`, into fingerprinted ranges of about equal size."""
        parts = min(max_parts, -(-len(keys) // RECON_PART_ITEMS))
        cuts = [index * len(keys) // parts for index in range(parts + 1)]
        bounds = [_shortest_separator(keys[cut - 1], keys[cut]) for cut in cuts[1:-1]] + [_encode_bound(upper)]
        return [
            [bound, FINGERPRINT, self.fingerprint(keys[begin:end])]
            for bound, begin, end in zip(bounds, cuts[:-1], cuts[1:], strict=True)
        ]


def _shortest_separator(left: bytes, right: bytes) -> bytes:
    """Return the shortest prefix of `right` that sorts after `left`. Requires `left < right`."""
    length = next(index for index in range(RECON_KEY_BYTES) if left[index] != right[index]) + 1
    return right[:length]


class SetReconciler:
    """The initiator's side of set reconciliation, which finds the IDs that only we or only the peer hold.

    Send `next_requests` and pass responses to `receive` until `is_done`. If it runs out of requests before then, the
    peer has misbehaved and exhausted the request limit.
    """

    def __init__(self, ids: Iterable[bytes], salt: bytes) -> None:
        self._salt = salt
        self._id_set = _SaltedIdSet(ids, salt)
        self._pending_ranges = deque([(b"", _END)])
        self._request_count = 0
        self._response_count = 0

    @property
    def is_done(self) -> bool:
        """Whether every range has been reconciled."""
        return not self._pending_ranges and self._request_count == self._response_count

    def next_requests(self) -> list[ReconcileRequest]:
        """Return the requests that can be sent now. Each is returned once."""
        requests = []
        while self._pending_ranges and self._request_count < MAX_RECON_REQUESTS:
            requests.append(self._build_request(RECON_PARTS if self._request_count else RECON_FIRST_PARTS))
            self._request_count += 1
        return requests

    def receive(self, request: ReconcileRequest, response: ReconcileResponse) -> SetDifference:
        """Process a response and return the differences that it reveals.

        Raises ProtocolError (unsolicited) if the peer misbehaved; the whole response is then discarded.
        """
        requested = [(lower, upper) for lower, upper, mode, _ in _iter_ranges(request.ranges) if mode != SKIP]
        pending: list[tuple[bytes, bytes]] = []
        difference = SetDifference([], [])
        end = b""
        index = 0
        for lower, end, mode, payload in _iter_ranges(response.ranges):
            if mode == SKIP:
                continue
            while index < len(requested) and requested[index][1] <= lower:
                index += 1
            if index == len(requested) or lower < requested[index][0] or end > requested[index][1]:
                raise ProtocolError(RejectionReason.UNSOLICITED, "received a range that was not requested")
            local_keys = self._id_set.get_range(lower, end)
            if mode == LISTED:
                self._process_list(difference, lower, end, payload, local_keys)
            elif mode == DIFFERENCE:
                self._process_difference(difference, lower, end, payload, local_keys)
            elif payload != self._id_set.fingerprint(local_keys):
                pending.append((lower, end))
        if end <= requested[0][0]:
            raise ProtocolError(RejectionReason.UNSOLICITED, "the response contains none of the requested ranges")
        # The peer may truncate a response; request the remainder again.
        pending.extend((max(lower, end), upper) for lower, upper in requested if upper > end)
        self._pending_ranges.extend(pending)
        self._response_count += 1
        return difference

    def _build_request(self, max_parts: int) -> ReconcileRequest:
        rows: list[RangeRow] = []
        position = b""
        while self._pending_ranges and len(rows) + 1 + max_parts <= MAX_RECON_RANGES:
            lower, upper = self._pending_ranges[0]
            if lower < position:
                break  # This range came from another response; ranges within a request must ascend.
            self._pending_ranges.popleft()
            if lower > position:
                rows.append([lower, SKIP, None])
            local_keys = self._id_set.get_range(lower, upper)
            if len(local_keys) <= MAX_RECON_LIST_ITEMS:
                rows.append([_encode_bound(upper), LISTED, b"".join(local_keys)])
            else:
                rows.extend(self._id_set.split(local_keys, upper, max_parts))
            position = upper
        return ReconcileRequest(0, self._salt, rows)

    def _process_list(
        self, difference: SetDifference, lower: bytes, upper: bytes, payload: bytes, local_keys: list[bytes]
    ) -> None:
        """Compare the peer's full list of IDs in a range with ours."""
        remote = self._parse_remote_ids(lower, upper, payload)
        difference.remote_only.extend(item_id for key, item_id in remote.items() if key not in self._id_set.ids)
        difference.local_only.extend(self._id_set.ids[key] for key in local_keys if key not in remote)

    def _process_difference(
        self, difference: SetDifference, lower: bytes, upper: bytes, payload: RangeRow, local_keys: list[bytes]
    ) -> None:
        """Record the IDs in a key range that only one side holds, from the peer's reply to our list of IDs."""
        remote = self._parse_remote_ids(lower, upper, payload[0])
        needed = _split_fixed(payload[1], RECON_KEY_BYTES)
        if not set(needed) <= set(local_keys):
            raise ProtocolError(RejectionReason.UNSOLICITED, "the peer requested a key that was not listed")
        difference.remote_only.extend(item_id for key, item_id in remote.items() if key not in self._id_set.ids)
        difference.local_only.extend(self._id_set.ids[key] for key in needed)

    def _parse_remote_ids(self, lower: bytes, upper: bytes, data: bytes) -> dict[bytes, bytes]:
        remote = {self._id_set.compute_key(item_id): item_id for item_id in _split_fixed(data, 32)}
        if not all(lower <= key < upper for key in remote):
            raise ProtocolError(RejectionReason.UNSOLICITED, "received an ID outside its range")
        return remote


def build_reconcile_response(
    ids: Iterable[bytes], request: ReconcileRequest, store_nonce: bytes, cursor: int
) -> ReconcileResponse:
    """Answer a set reconciliation request, given this node's `ids` and its current database position, `cursor`.

    No state is kept. If the response would be too large, it covers only the first of the requested ranges that fit.
    """
    id_set = _SaltedIdSet(ids, request.salt)
    rows: list[RangeRow] = []
    size = 0
    for lower, upper, mode, payload in _iter_ranges(request.ranges):
        if size > MAX_RESPONSE_BYTES or len(rows) + RECON_PARTS > MAX_RECON_RANGES:
            break
        range_rows = _reconcile_range(id_set, id_set.get_range(lower, upper), upper, mode, payload)
        if range_rows[0][1] == SKIP and rows and rows[-1][1] == SKIP:
            rows.pop()
        rows.extend(range_rows)
        size += sum(len(row[2]) if row[1] in (FINGERPRINT, LISTED) else 0 for row in range_rows)
        size += sum(len(row[2][0]) + len(row[2][1]) for row in range_rows if row[1] == DIFFERENCE)
    return ReconcileResponse(request.request, store_nonce, cursor, rows)


def _reconcile_range(
    id_set: _SaltedIdSet, local_keys: list[bytes], upper: bytes, mode: int, payload: Any
) -> list[RangeRow]:
    bound = _encode_bound(upper)
    if mode == FINGERPRINT and payload != id_set.fingerprint(local_keys):
        if len(local_keys) > MAX_RECON_LIST_ITEMS:
            return id_set.split(local_keys, upper, RECON_PARTS)
        return [[bound, LISTED, b"".join(id_set.ids[key] for key in local_keys)]]
    if mode == LISTED:
        if len(local_keys) > MAX_ITEMS:
            return id_set.split(local_keys, upper, RECON_PARTS)
        remote = _split_fixed(payload, RECON_KEY_BYTES)
        have = set(local_keys).difference(remote)
        need = set(remote).difference(local_keys)
        if have or need:
            joined = b"".join(id_set.ids[key] for key in sorted(have))
            return [[bound, DIFFERENCE, [joined, b"".join(sorted(need))]]]
    return [[bound, SKIP, None]]
