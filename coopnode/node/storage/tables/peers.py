"""Known peer addresses, and cursors that record how much of each peer's gossip this node has fetched."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.table import Table
from coopnode.node.storage.tables.gossip_items import MAX_SEQ
from coopnode.protocol.p2p.circuits import get_direct_url, is_circuit_url

MAX_LEARNED_ADDRESSES = 2
"""Per member. Dial attempts are limited, so a trail of former addresses would delay finding the current one."""
_ADDRESSES = "SELECT url, member_id, source, seen_ms FROM peer_addresses"
_LAST_SEQ = "coalesce((SELECT seq FROM sqlite_sequence WHERE name = 'gossip_items'), 0)"


def get_invitation_source(url: str) -> str:
    """Return the source label of a URL in an invitation. A circuit URL was chosen by the relay, not by the inviter."""
    return "invitation relay" if is_circuit_url(url) else "invitation"


class PeerAddressRow(Struct, frozen=True):
    """A URL at which a member's node may be reachable. Only the handshake proves its identity."""

    url: str
    member_id: bytes | None
    source: str
    last_seen_ms: int

    @property
    def is_hint(self) -> bool:
        """Whether the address comes from mDNS, where anyone can announce one, and no member has answered there yet."""
        return self.source == "zeroconf" and not self.last_seen_ms

    @property
    def is_from_invitation(self) -> bool:
        """Whether an invitation named the address, by itself or as part of a circuit URL."""
        return self.source in ("invitation", "invitation relay")


class PeerTable(Table):
    """Access to the `peer_addresses` and `peer_cursors` tables."""

    def add_address(self, url: str, member_id: bytes | None, source: str) -> None:
        """Add an unverified URL for a peer. A known URL keeps its history and the more trusted *source*."""
        self._execute(
            "INSERT INTO peer_addresses (url, member_id, source) VALUES (?, ?, ?) ON CONFLICT (url) DO UPDATE SET"
            " member_id = coalesce(excluded.member_id, peer_addresses.member_id), source = CASE"
            " WHEN 'invitation' IN (peer_addresses.source, excluded.source) THEN 'invitation'"
            " WHEN 'invitation relay' IN (peer_addresses.source, excluded.source) THEN 'invitation relay'"
            " WHEN excluded.source = 'zeroconf' THEN 'zeroconf'"
            " ELSE peer_addresses.source END",
            (url, member_id, source),
        )

    def add_invitation_url(self, url: str) -> None:
        """Add a URL from an invitation. Of a circuit URL, only the relay's URL is kept."""
        self.add_address(get_direct_url(url), None, get_invitation_source(url))

    def delete_address(self, url: str) -> None:
        """Delete a stored URL."""
        self._execute("DELETE FROM peer_addresses WHERE url = ?", (url,))

    def record_handshake(self, url: str, member_id: bytes, now_ms: int) -> None:
        """Record that *member_id* authenticated at *url*, and delete the URLs at which they were seen longest ago."""
        self.add_address(url, member_id, "handshake")
        self._execute("UPDATE peer_addresses SET member_id = ?, seen_ms = ? WHERE url = ?", (member_id, now_ms, url))
        learned = [row for row in self.list_member_addresses(member_id) if row.source == "handshake" and row.url != url]
        for row in learned[MAX_LEARNED_ADDRESSES - 1 :]:
            self.delete_address(row.url)

    def list_addresses(self) -> list[PeerAddressRow]:
        """Return all known peer URLs, most recently seen first."""
        return self._list(PeerAddressRow, f"{_ADDRESSES} ORDER BY seen_ms DESC, url")

    def list_member_addresses(self, member_id: bytes) -> list[PeerAddressRow]:
        """Return the known URLs of a member's node, most recently seen first."""
        return self._list(PeerAddressRow, f"{_ADDRESSES} WHERE member_id = ? ORDER BY seen_ms DESC, url", (member_id,))

    def get_cursor(self, member_id: bytes) -> tuple[bytes, int] | None:
        """Return (the peer's database ID, sequence number) up to which we have fetched its gossip, or None."""
        row = self._execute("SELECT store_nonce, cursor FROM peer_cursors WHERE member_id = ?", (member_id,)).fetchone()
        return None if row is None else (bytes(row[0]), int(row[1]))

    def set_cursor(self, member_id: bytes, store_nonce: bytes, cursor: int) -> None:
        """Record up to which sequence number a peer's gossip has been fetched, capped at `MAX_SEQ`."""
        self._execute(
            f"INSERT INTO peer_cursors (member_id, store_nonce, cursor, own_seq) VALUES (?, ?, ?, {_LAST_SEQ})"
            " ON CONFLICT (member_id)"
            " DO UPDATE SET store_nonce = excluded.store_nonce, cursor = excluded.cursor,"
            " own_seq = excluded.own_seq",
            (member_id, store_nonce, min(cursor, MAX_SEQ)),
        )

    def count_items_since_cursor(self, member_id: bytes) -> int:
        """Return how many gossip items were stored since the last catch-up with a peer, or 0 if there was none."""
        return self._get(int, f"SELECT {_LAST_SEQ} - own_seq FROM peer_cursors WHERE member_id = ?", (member_id,)) or 0

    def clear_cursors(self) -> None:
        """Delete all sync cursors. Required after a restore, because gossip that was received may be missing."""
        self._execute("DELETE FROM peer_cursors")
