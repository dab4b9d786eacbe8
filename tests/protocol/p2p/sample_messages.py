"""An example of every wire message."""

from __future__ import annotations

from coopnode.protocol.p2p import circuits, messages
from coopnode.protocol.p2p.backup_messages import BackupRequest, BackupResponse
from coopnode.protocol.p2p.dial_back import DialBackRequest, DialBackResponse
from coopnode.protocol.p2p.messages import DeltaPushMessage, WireMessage
from tests.protocol.builders import MemoryCatalog, derive_bytes, make_listings, make_member

HEAD = MemoryCatalog({"listing": make_listings(3)}).sign_head(make_member(1)).signed.to_bytes()
ID = make_member(1).member_id
LOG = make_member(1).log
HASH = derive_bytes("hash")
SHORT = b"8 bytes!"
LEAVES = [[0, 0, bytes(32)]] * 15 + [[17, 99, HASH]]
EXAMPLES: list[WireMessage] = [
    messages.HelloMessage(1, HASH, ID, SHORT, LOG),
    messages.AuthMessage(bytes(64)),
    messages.StatusMessage(7, HASH, SHORT, [HEAD]),
    messages.PushMessage([HEAD], [bytes(65)], LOG),
    messages.ChangesRequest(1, SHORT, 2, HASH),
    messages.ChangesResponse(1, SHORT, 2, False, True, [HEAD], [bytes(65)], LOG),
    messages.DeltaRequest(1, ID, 0, 0, 5),
    messages.DeltaResponse(1, HEAD, [[5, [["listing", b"body"]]]]),
    messages.TrieRequest(1, ID, 0, HASH, "listing", ["", "0f"]),
    messages.TrieResponse(1, None, b"state", [["", 0, LEAVES], ["0f", 1, b"chunk"]]),
    messages.BlocksRequest(1, 7),
    messages.BlocksResponse(1, False, [b"page"], LOG),
    messages.PingMessage(1),
    messages.PongMessage(2**64 - 1),
    messages.DuplicateNodeMessage(SHORT),
    messages.CloseMessage("leaving", "good night"),
    messages.ReconcileRequest(1, HASH[:16], [[b"\x01", 0, None], [b"\x02", 1, HASH[:16]], [b"", 2, SHORT * 2]]),
    messages.ReconcileResponse(1, SHORT, 2, [[b"\x01", 1, HASH[:16]], [b"\x02", 2, HASH], [b"", 3, [HASH, SHORT]]]),
    messages.ItemsRequest(1, [HASH]),
    messages.ItemsResponse(1, [HEAD], [bytes(65)], LOG),
    messages.HaveMessage(SHORT * 3),
    messages.GraftMessage(SHORT),
    messages.PruneMessage(),
    messages.BusyMessage(1, 250),
    DialBackRequest(1, "http://203.0.113.7:8420", bytes(16)),
    DialBackResponse(1, "reached"),
    circuits.ReserveMessage(),
    circuits.ReservationMessage("accepted"),
    circuits.ReleaseMessage(),
    circuits.CallerMessage(HASH[:16]),
    BackupRequest(1, "000000000000000-10000001-0a0b0c0d", 0, HASH),
    BackupResponse(1, "stored"),
    DeltaPushMessage([[bytes(65), [["stock", b"delta"]]]]),
    messages.NeighborsMessage(HASH),
]
"""One example of each message type."""
