"""Goal room storage: entries, summaries, delivery tracking and guest links.

Entries are a room's signed events; they are opaque here and are interpreted by the goal rooms package. A *seat* is the
number of a participant on this node: 0 is the member, and higher numbers are guests. The `room_seats` table can be
rebuilt from the entries.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn

_SELECT_ENTRIES = "SELECT entry_id, data, payload FROM room_entries"


class StoredRoomEntry(NamedTuple):
    """A signed event in a goal room's history, as stored on this node."""

    entry_id: bytes
    data: bytes
    content: bytes | None
    """The private content, or None if it is withheld from this node."""


@StoredIn("room_seats", key="room, seat", renamed={"room_id": "room"})
@dataclass(frozen=True, slots=True)
class RoomSummaryRow:
    """The status of a goal room for one participant on this node."""

    room_id: bytes
    seat: int
    """The participant's number on this node: 0 for the member itself, others for guests."""
    title: str
    role: str
    status: str
    """`open`, `closed`, or `left` if the participant is no longer in the room."""
    pending_actions: str
    """Space-separated actions that the participant has to take; empty if none."""
    participant_count: int
    due_ms: int
    """The participant's next deadline, or 0 if there is none."""
    changed_ms: int


@dataclass(frozen=True, slots=True)
class RoomGuestRow:
    """A guest (a buyer without an account) who takes part in a goal room through this node."""

    token_hash: bytes
    room_id: bytes
    seat: int
    encrypted_token: bytes
    """The access token, encrypted so that reading the database does not grant access."""
    email: str
    shown_to: str = ""
    """The users who were shown the link, separated by spaces."""
    is_email_from_link: bool = False
    """Whether the address was added later by someone with the link, who may have been one of the staff."""
    email_entered_by: str = ""
    """The users who entered the address or could have, separated by spaces."""
    is_replacement: bool = False
    """Whether the guest has had another link before."""
    language: str = ""
    """The language tag of the page on which the guest last did something; empty if unknown."""

    @property
    def has_link(self) -> bool:
        """False from a key recovery until the owner has confirmed the guest; see `recovery`."""
        return bool(self.encrypted_token)


@StoredIn("room_testimonials", key="key")
class ArchivedTestimonialRow(NamedTuple):
    """A buyer's testimonial that is retained after its goal room is deleted."""

    key: bytes
    data: bytes
    title: str
    """Title of the room."""


class GoalRoomTable(FeatureTable):
    """Access to the `room_seats` and `room_*` tables."""

    # Entries

    def add_entry(self, room_id: bytes, entry: StoredRoomEntry, received_ms: int) -> bool:
        """Store a goal room event, or add the content to one stored without it. Return whether anything changed."""
        return bool(
            self._execute(
                "INSERT INTO room_entries (entry_id, room, data, payload, received_ms) VALUES (?, ?, ?, ?, ?)"
                " ON CONFLICT (entry_id) DO UPDATE SET payload = excluded.payload"
                " WHERE room_entries.payload IS NULL AND excluded.payload IS NOT NULL",
                (entry.entry_id, room_id, entry.data, entry.content, received_ms),
            ).rowcount
        )

    def list_entries(self, room_id: bytes) -> list[StoredRoomEntry]:
        """Return all stored events of a goal room in arbitrary order."""
        return self._list(StoredRoomEntry, f"{_SELECT_ENTRIES} WHERE room = ?", (room_id,))

    def get_entry_ids(self, room_id: bytes) -> dict[bytes, bool]:
        """Return {event ID: whether its content is stored} for the events of a goal room."""
        rows = self._execute("SELECT entry_id, payload IS NOT NULL FROM room_entries WHERE room = ?", (room_id,))
        return {entry_id: bool(has_content) for entry_id, has_content in rows}

    def get_entry(self, entry_id: bytes) -> StoredRoomEntry:
        """Return a stored goal room event, which must exist."""
        return self._list(StoredRoomEntry, f"{_SELECT_ENTRIES} WHERE entry_id = ?", (entry_id,))[0]

    def has_entry_content(self, entry_id: bytes) -> bool:
        """Return whether a goal room event is stored together with its content."""
        return self._exists("SELECT 1 FROM room_entries WHERE entry_id = ? AND payload IS NOT NULL", (entry_id,))

    def get_size(self, room_id: bytes) -> tuple[int, int]:
        """Return the number of events stored for a goal room and their total size in bytes."""
        row = self._execute(
            "SELECT count(*), coalesce(sum(length(data) + coalesce(length(payload), 0)), 0) FROM room_entries"
            " WHERE room = ?",
            (room_id,),
        ).fetchone()
        return int(row[0]), int(row[1])

    # Room status

    def save_summary(self, summary: RoomSummaryRow) -> None:
        """Insert or replace a goal room's status summary for one participant."""
        self._save(summary)

    def list_summaries(self, seat: int = 0) -> list[RoomSummaryRow]:
        """Return the summaries of a participant's goal rooms, most recently changed first."""
        return self._select(RoomSummaryRow, "WHERE seat = ? ORDER BY changed_ms DESC, room", (seat,))

    def record_first_sender(self, room_id: bytes, member_id: bytes) -> None:
        """Record which member first sent a room to this node, as a delivery whose entry ID is the room's ID."""
        self.mark_delivered(room_id, member_id, [room_id])

    def count_rooms_from_member(self, since_ms: int, member_id: bytes) -> int:
        """Count the goal rooms that a member's node has brought to this one since *since_ms*."""
        return self._get_int(
            "SELECT count(*) FROM rooms WHERE received_ms >= ? AND EXISTS (SELECT 1 FROM room_deliveries"
            " WHERE room_deliveries.room = rooms.room AND member_id = ? AND entry_id = rooms.room)",
            (since_ms, member_id),
        )

    def get_received_ms(self, room_id: bytes) -> int:
        """Return when this node received the first event of a goal room."""
        return self._get_int("SELECT received_ms FROM rooms WHERE room = ?", (room_id,))

    def list_rooms_with_entries(self) -> list[bytes]:
        """Return the IDs of the rooms of all stored entries, even if their other rows were lost."""
        return self._list(bytes, "SELECT DISTINCT room FROM room_entries")

    def has_room(self, room_id: bytes) -> bool:
        """Return whether this node knows the goal room."""
        return self._exists("SELECT 1 FROM rooms WHERE room = ?", (room_id,))

    def add_room(self, room_id: bytes, received_ms: int) -> None:
        """Register a goal room, unless it is already known."""
        self._execute(
            "INSERT OR IGNORE INTO rooms (room, received_ms, removed, delivery_pending, request_key, requested_ms)"
            " VALUES (?, ?, 0, 0, ?, 0)",
            (room_id, received_ms, b""),
        )

    def is_removed(self, room_id: bytes) -> bool:
        """Return whether a goal room's owner is known to have removed all of this node's participants from the room."""
        return self._exists("SELECT 1 FROM rooms WHERE room = ? AND removed = 1", (room_id,))

    def set_removed(self, room_id: bytes, *, is_removed: bool) -> None:
        """Record whether a goal room's owner has removed all of this node's participants from the room."""
        self._execute("UPDATE rooms SET removed = ? WHERE room = ?", (is_removed, room_id))

    def set_delivery_pending(self, room_id: bytes, *, is_pending: bool = True) -> None:
        """Record whether a goal room has events that still have to be sent to other nodes."""
        self._execute("UPDATE rooms SET delivery_pending = ? WHERE room = ?", (is_pending, room_id))

    def list_pending_deliveries(self) -> list[bytes]:
        """Return the IDs of the goal rooms with events that still have to be sent to other nodes."""
        return self._list(bytes, "SELECT room FROM rooms WHERE delivery_pending = 1 ORDER BY room")

    def record_entry_request(self, room_id: bytes, request_key: bytes, now_ms: int, since_ms: int) -> bool:
        """Record that missing goal room events were requested from peers.

        Return False if the same request was already made since *since_ms*.
        """
        sql = "UPDATE rooms SET request_key = ?, requested_ms = ? WHERE room = ?"
        sql += " AND (request_key <> ? OR requested_ms < ?)"
        return self._execute(sql, (request_key, now_ms, room_id, request_key, since_ms)).rowcount > 0

    # Delivery tracking

    def mark_delivered(self, room_id: bytes, member_id: bytes, entry_ids: Iterable[bytes]) -> None:
        """Record that these goal room events have been delivered to, or queued for, a member's node."""
        rows = ((room_id, member_id, entry_id) for entry_id in entry_ids)
        self._execute_many("INSERT OR IGNORE INTO room_deliveries (room, member_id, entry_id) VALUES (?, ?, ?)", rows)

    def mark_undelivered(self, room_id: bytes, member_id: bytes, entry_ids: Iterable[bytes]) -> None:
        """Record that a member's node has lost these goal room events, so that they are sent again."""
        self._execute_many(
            "DELETE FROM room_deliveries WHERE room = ? AND member_id = ? AND entry_id = ?",
            ((room_id, member_id, entry_id) for entry_id in entry_ids),
        )

    def filter_undelivered(self, room_id: bytes, member_id: bytes, entry_ids: Iterable[bytes]) -> frozenset[bytes]:
        """Return the IDs of the goal room events that have been neither delivered to nor queued for a member's node."""
        sql = "SELECT 1 FROM room_deliveries WHERE room = ? AND member_id = ? AND entry_id = ?"
        return frozenset(entry_id for entry_id in entry_ids if not self._exists(sql, (room_id, member_id, entry_id)))

    def list_holders(self, room_id: bytes) -> list[bytes]:
        """Return the members whose nodes store some of a goal room's events."""
        return self._list(bytes, "SELECT DISTINCT member_id FROM room_deliveries WHERE room = ? ORDER BY 1", (room_id,))

    def get_thread_cursor(self, thread_id: bytes) -> int:
        """Return the sequence number of the last direct message in a thread that was processed for goal rooms, or 0."""
        return self._get(int, "SELECT last_seq FROM room_threads WHERE thread = ?", (thread_id,)) or 0

    def set_thread_cursor(self, thread_id: bytes, room_id: bytes, seq: int) -> None:
        """Record the sequence number of the last direct message in a thread that was processed for goal rooms."""
        self._upsert("room_threads", {"thread": thread_id}, room=room_id, last_seq=seq)

    def list_threads(self, room_id: bytes) -> list[bytes]:
        """Return the IDs of the direct message threads that carry a room's entries."""
        return self._list(bytes, "SELECT thread FROM room_threads WHERE room = ? ORDER BY thread", (room_id,))

    # Guests

    def save_guest(self, guest: RoomGuestRow) -> None:
        """Store a guest's access token for a goal room, replacing an earlier one for the same participant."""
        self.delete_guest(guest.room_id, guest.seat)
        key = {"token_hash": guest.token_hash}
        place = {"room": guest.room_id, "seat": guest.seat}
        self._upsert("room_guests", key, **place, encrypted_token=guest.encrypted_token, email=guest.email)
        self._upsert(
            "room_link_holders",
            key,
            **place,
            shown_to=guest.shown_to,
            is_email_from_link=guest.is_email_from_link,
            email_entered_by=guest.email_entered_by,
            is_replacement=guest.is_replacement,
        )
        self.set_guest_language(guest.room_id, guest.seat, guest.language)

    def set_guest_language(self, room_id: bytes, seat: int, language: str) -> None:
        """Store the language of a guest's emails and orders."""
        self._upsert("room_guest_languages", {"room": room_id, "seat": seat}, language=language)

    def _select_guests(self, clauses: str, values: tuple[object, ...] = ()) -> list[RoomGuestRow]:
        rows = self._execute(
            "SELECT token_hash, room, seat, encrypted_token, email, coalesce(shown_to, ''), is_email_from_link,"
            " coalesce(email_entered_by, ''), is_replacement, coalesce(language, '')"
            " FROM room_guests LEFT JOIN room_link_holders USING (token_hash, room, seat)"
            f" LEFT JOIN room_guest_languages USING (room, seat) {clauses}",
            values,
        )
        return [
            RoomGuestRow(
                token_hash, room_id, seat, token, email, shown_to, bool(by_link), users, bool(is_new), language
            )
            for token_hash, room_id, seat, token, email, shown_to, by_link, users, is_new, language in rows
        ]

    def get_guest(self, token_hash: bytes) -> RoomGuestRow | None:
        """Return the goal room guest whose access token has this hash, or None."""
        return next(iter(self._select_guests("WHERE token_hash = ?", (token_hash,))), None)

    def get_guest_by_seat(self, room_id: bytes, seat: int) -> RoomGuestRow | None:
        """Return the guest with this number in a room, or None."""
        return next(iter(self._select_guests("WHERE room = ? AND seat = ?", (room_id, seat))), None)

    def list_guests(self, room_id: bytes) -> list[RoomGuestRow]:
        """Return the guests who take part in a goal room through this node."""
        return self._select_guests("WHERE room = ? ORDER BY seat", (room_id,))

    def delete_guest(self, room_id: bytes, seat: int) -> None:
        """Delete a guest's access token and email address."""
        for table in ("room_guests", "room_link_holders", "room_guest_languages"):
            self._execute(f"DELETE FROM {table} WHERE room = ? AND seat = ?", (room_id, seat))

    def list_all_guests(self) -> list[RoomGuestRow]:
        """Return the guests of all rooms."""
        return self._select_guests("ORDER BY room, seat")

    def list_guests_with_email(self) -> list[RoomGuestRow]:
        """Return the guests of all rooms who have given an email address."""
        return self._select_guests("WHERE email <> '' ORDER BY room, seat")

    def list_guests_known_to(self, username: str) -> list[RoomGuestRow]:
        """Return the guests whose current link a user was shown, or whose address they could have entered."""
        guests = self._select_guests("WHERE shown_to <> '' OR email_entered_by <> '' ORDER BY room, seat")
        return [guest for guest in guests if username in f"{guest.shown_to} {guest.email_entered_by}".split()]

    def list_expired_guests(self, ended_before_ms: int, inactive_before_ms: int) -> list[RoomGuestRow]:
        """Return the guests whose room ended or last changed before these times, except in rooms with a reminder."""
        return self._select_guests(
            "WHERE (room, seat) IN"
            " (SELECT room, seat FROM room_seats WHERE changed_ms < ? AND status <> 'open' OR changed_ms < ?)"
            " AND room NOT IN (SELECT room FROM room_reminders WHERE seat <> 0) ORDER BY room, seat",
            (ended_before_ms, inactive_before_ms),
        )

    def list_guest_summaries(self) -> list[RoomSummaryRow]:
        """Return the goal room summaries of all guests of this node, most recently changed first."""
        return self._select(RoomSummaryRow, "WHERE seat <> 0 ORDER BY changed_ms DESC, room, seat")

    def list_summaries_by_email(self, email: str) -> list[RoomSummaryRow]:
        """Return the summaries of the current guests with a lowercase address, most recently changed first."""
        return self._select(
            RoomSummaryRow,
            "WHERE (room, seat) IN (SELECT room, seat FROM room_guests WHERE lower(email) = ?) AND status <> 'left'"
            " ORDER BY changed_ms DESC, room, seat",
            (email,),
        )

    # Offers and files

    def add_offer(self, room_id: bytes, key: bytes, offer_id: bytes) -> None:
        """Record that one of this member's offers appears in a room under *key*."""
        self._execute(
            "INSERT INTO room_offers (room, key, offer, status) VALUES (?, ?, ?, '')", (room_id, key, offer_id)
        )

    def list_offers_by_user(self, username: str) -> list[tuple[bytes, bytes, bytes]]:
        """Return (room ID, item key, offer ID) for the offers that a user has made."""
        sql = "SELECT room, key, offer FROM room_offers JOIN offer_authors USING (offer) WHERE author = ?"
        return list(self._execute(f"{sql} ORDER BY room, key", (username,)))

    def list_offers(self, room_id: bytes) -> list[tuple[bytes, bytes]]:
        """Return (item key, offer ID) for this member's offers in a room."""
        return list(self._execute("SELECT key, offer FROM room_offers WHERE room = ? ORDER BY key", (room_id,)))

    def list_changed_offers(self) -> list[tuple[bytes, bytes, str, str]]:
        """Return (room ID, item key, order number, order status) where the status has not been reported yet."""
        rows = self._execute(
            "SELECT room, key, orders.number, orders.status FROM room_offers JOIN offers ON offers.id = offer"
            " JOIN orders ON orders.thread = order_thread AND side = 'seller'"
            " WHERE orders.status <> room_offers.status ORDER BY room, key"
        )
        return [(room_id, key, number, status) for room_id, key, number, status in rows]

    def set_offer_status(self, room_id: bytes, key: bytes, status: str) -> None:
        """Record the order status that was last reported to a room."""
        self._execute("UPDATE room_offers SET status = ? WHERE room = ? AND key = ?", (status, room_id, key))

    def add_file_part(self, room_id: bytes, part_id: bytes, data: bytes) -> None:
        """Store a part of an encrypted file under its hash."""
        self._execute(
            "INSERT OR IGNORE INTO room_file_parts (room, hash, data) VALUES (?, ?, ?)", (room_id, part_id, data)
        )

    def get_file_part(self, room_id: bytes, part_id: bytes) -> bytes | None:
        """Return a part of an encrypted file, or None."""
        return self._get(bytes, "SELECT data FROM room_file_parts WHERE room = ? AND hash = ?", (room_id, part_id))

    def get_file_part_ids(self, room_id: bytes) -> set[bytes]:
        """Return the hashes of a room's stored file parts."""
        return {row[0] for row in self._execute("SELECT hash FROM room_file_parts WHERE room = ?", (room_id,))}

    def delete_file_parts(self, room_id: bytes, part_ids: Iterable[bytes]) -> None:
        """Delete file parts by hash."""
        for part_id in part_ids:
            self._execute("DELETE FROM room_file_parts WHERE room = ? AND hash = ?", (room_id, part_id))

    # Reminders

    def set_reminder(self, room_id: bytes, seat: int, at_ms: int | None) -> None:
        """Set when a participant is next reminded about a goal room, or clear the reminder with None."""
        self._execute("DELETE FROM room_reminders WHERE room = ? AND seat = ?", (room_id, seat))
        if at_ms is not None:
            self._execute("INSERT INTO room_reminders (room, seat, at_ms) VALUES (?, ?, ?)", (room_id, seat, at_ms))

    def get_reminder_ms(self, room_id: bytes, seat: int) -> int | None:
        """Return when a participant is next reminded about a goal room, or None."""
        return self._get(int, "SELECT at_ms FROM room_reminders WHERE room = ? AND seat = ?", (room_id, seat))

    def list_due_reminders(self, now_ms: int) -> list[tuple[bytes, int, int]]:
        """Return (room ID, participant number, due time) for all goal room reminders that are due."""
        sql = "SELECT room, seat, at_ms FROM room_reminders WHERE at_ms <= ? ORDER BY at_ms, room, seat"
        return list(self._execute(sql, (now_ms,)))

    # Deletion

    def delete_room(self, room_id: bytes) -> None:
        """Delete all data of a goal room except its direct messages, which are deleted separately."""
        for table in (
            "room_entries",
            "room_seats",
            "room_deliveries",
            "room_guests",
            "room_link_holders",
            "room_guest_languages",
            "room_offers",
            "room_file_parts",
            "room_reminders",
            "rooms",
        ):
            self._execute(f"DELETE FROM {table} WHERE room = ?", (room_id,))

    def erase_room(self, room_id: bytes) -> None:
        """Delete a room like `delete_room`, and leave a tombstone so that it is never stored again."""
        self._execute("INSERT OR IGNORE INTO erased_rooms (room, guest_opened_ms) VALUES (?, NULL)", (room_id,))
        self.delete_room(room_id)
        for table in ("room_threads", "room_erasure_requests"):
            self._execute(f"DELETE FROM {table} WHERE room = ?", (room_id,))

    def is_erased(self, room_id: bytes) -> bool:
        """Return whether a room was erased."""
        return self._exists("SELECT 1 FROM erased_rooms WHERE room = ?", (room_id,))

    def add_erasure_request(self, room_id: bytes, member_id: bytes) -> None:
        """Record that a member has asked for a room to be erased."""
        self._execute(
            "INSERT OR IGNORE INTO room_erasure_requests (room, member_id) VALUES (?, ?)", (room_id, member_id)
        )

    def list_erasure_requesters(self, room_id: bytes) -> list[bytes]:
        """Return the members who have asked for a room to be erased."""
        return self._list(bytes, "SELECT member_id FROM room_erasure_requests WHERE room = ? ORDER BY 1", (room_id,))

    def archive_testimonial(self, testimonial: ArchivedTestimonialRow) -> None:
        """Keep a buyer's testimonial from a goal room that is being deleted."""
        self._save(testimonial)

    def list_archived_testimonials(self) -> list[ArchivedTestimonialRow]:
        """Return the buyers' testimonials that were kept from deleted goal rooms."""
        return self._select(ArchivedTestimonialRow, "ORDER BY key")
