"""Replication of a goal room's signed log entries to its participants by direct message.

A node works out from the room's state which entries each peer should have. Replication therefore tolerates duplicate
messages, long outages and data loss. See protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Iterable, Sequence
from itertools import filterfalse

from coopnode.modules.goal_rooms import (
    erasure,
    files,
    incoming_entry_limits,
    key_announcements,
    notifications,
    offers,
    reminders,
    service,
)
from coopnode.modules.goal_rooms.incoming_entry_limits import RoomMembership, get_room_membership
from coopnode.modules.goal_rooms.service import LoadedRoom
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageHandler, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol import validation
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import entry, visibility
from coopnode.protocol.goal_rooms.causal_order import CausalOrder
from coopnode.protocol.goal_rooms.entry import ROOM_ENTRY_KIND, ROOM_ID_BYTES, RoomEntry
from coopnode.protocol.goal_rooms.visibility import EntryVisibility
from coopnode.protocol.limits import KIB, MAX_ENTRY_BYTES, MAX_ENTRY_TEXT_BYTES, MAX_FILE_PART_BYTES
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id, is_guest_party, make_party_id

log = logging.getLogger(__name__)
THREAD_PERIOD_MS = DAY_MS
"""A new message thread starts after this period, because writing a message reads its whole thread."""
UNJOINED_ROOM_TTL_MS = 30 * THREAD_PERIOD_MS
MAX_MESSAGES_PER_PERIOD = 500
"""Requests for missing entries go unanswered after this many messages to a peer in one period."""
MAX_BATCH_BYTES = 512 * KIB
"""Larger batches are split across messages."""
MAX_BATCH_ENTRIES = 1_000
REQUEST_RETRY_MS = 10 * 60 * 1000

_ENTRY_ROW = validation.tuple_of(
    ("entry", validation.blob(65, MAX_ENTRY_BYTES + 64)),
    ("payload", validation.nullable(validation.blob(messages.SALT_BYTES + 1, MAX_ENTRY_TEXT_BYTES))),
)
_IDS = validation.array(validation.binary(32), 1, MAX_BATCH_ENTRIES)


def derive_thread_id(room_id: bytes, sender: bytes, recipient: bytes, now_ms: int) -> bytes:
    """Return the ID of the direct message thread for sending a room's log to one peer. It changes periodically."""
    period = (now_ms // THREAD_PERIOD_MS).to_bytes(4, "big")
    return messages.make_thread_id(ROOM_ENTRY_KIND, sender, recipient, room_id + period)


# Sending


@service.room_entries_added.implement
def room_entries_added(tx: Transaction, mailbox: MessageBox, room_id: bytes, new: Sequence[bytes]) -> None:
    """React to new log entries in a goal room: update summaries, notify participants and forward the entries."""
    loaded, causal_order = service.load_room(tx, room_id)
    if loaded is None:
        return
    rooms = tx.table(GoalRoomTable)
    own_id = mailbox.context.member_id
    applied = _get_newly_applied(causal_order, new)
    membership = get_room_membership(loaded, own_id)
    was_removed = rooms.is_removed(room_id)
    is_removed = membership is RoomMembership.REMOVED
    rooms.set_removed(room_id, is_removed=is_removed)
    notifications.update_summaries(tx, mailbox.context, loaded, applied, was_removed=is_removed and not was_removed)
    offers.withdraw_lapsed_offers(tx, loaded)
    rooms.delete_file_parts(room_id, rooms.get_file_part_ids(room_id).difference(files.list_part_ids(loaded.room)))
    reminders.schedule_reminders(tx, mailbox.context, loaded)
    if is_removed:
        rooms.set_delivery_pending(room_id, is_pending=False)
        if not was_removed:
            _cancel_deliveries(tx, mailbox.context, room_id)
        return
    if membership is RoomMembership.NEVER_INVITED or not mailbox.can_send:
        rooms.set_delivery_pending(room_id)
        return
    # Joins and departures change what each peer is owed. Otherwise only our own entries are due.
    participants = loaded.room.participants.values()
    needs_full_sync = room_id in rooms.list_pending_deliveries() or any(
        participant.join_entry_id in applied or participant.leave_entry_id in applied for participant in participants
    )
    own = [row for row in causal_order.order if row.entry_id in applied and get_party_member_id(row.author) == own_id]
    rooms.set_delivery_pending(room_id, is_pending=bool(files.list_missing_parts(tx, loaded)))
    active_members = _get_recipients(mailbox.context, loaded)
    for member_id in sorted(active_members - {own_id}) if needs_full_sync or own else ():
        owed = (
            visibility.get_entries_to_forward(loaded.room, causal_order, own_id, member_id) if needs_full_sync else own
        )
        _send_entries(mailbox, loaded, member_id, owed)
    for participant in participants if needs_full_sync else ():
        # A member we removed receives only the removal.
        if participant.leave_entry_id is not None and get_party_member_id(participant.party) not in active_members:
            departure = loaded.entries[participant.leave_entry_id].entry
            if get_party_member_id(departure.author) == own_id != get_party_member_id(participant.party):
                _send_entries(mailbox, loaded, get_party_member_id(participant.party), [departure])


def _get_recipients(context: NodeContext, loaded: LoadedRoom) -> frozenset[bytes]:
    """Return the members who may receive a goal room's log entries.

    A removed member is excluded at once, even if the entries before the removal have not arrived. So is one who
    has left the co-op, since they could go on reading but no longer write.
    """
    coop = context.require_coop()
    member_ids = filterfalse(coop.is_former_member, visibility.get_active_members(loaded.room))
    return frozenset(
        member_id for member_id in member_ids if get_room_membership(loaded, member_id) is RoomMembership.ACTIVE
    )


def _get_newly_applied(causal_order: CausalOrder, new: Iterable[bytes]) -> frozenset[bytes]:
    """Return the IDs of the goal room log entries that can be applied now that the *new* entries have arrived.

    These are the *new* entries and their descendants, except those that still lack an ancestor.
    """
    applied = set(new)
    for room_entry in causal_order.order if applied else ():
        if not applied.isdisjoint(room_entry.parents):
            applied.add(room_entry.entry_id)
    return frozenset(entry_id for entry_id in applied if entry_id in causal_order)


def _send_entries(mailbox: MessageBox, loaded: LoadedRoom, member_id: bytes, owed: Sequence[RoomEntry]) -> None:
    """Send a member the goal room log entries it lacks, starting with those that invited it and this member."""
    rooms = mailbox.tx.table(GoalRoomTable)
    invitations = [*_get_invitations(loaded, member_id), *_get_invitations(loaded, mailbox.context.member_id)]
    by_id = {room_entry.entry_id: room_entry for room_entry in (*invitations, *owed)}
    missing_ids = rooms.filter_undelivered(loaded.room_id, member_id, by_id)
    if not any(room_entry.entry_id in missing_ids for room_entry in owed):
        return
    unsent = {entry_id: room_entry for entry_id, room_entry in by_id.items() if entry_id in missing_ids}
    batch: list[list[bytes | None]] = []
    size = 0
    rooms.mark_delivered(loaded.room_id, member_id, unsent)
    for entry_id, room_entry in unsent.items():
        shown = visibility.get_visibility(loaded.room, loaded.causal_order, member_id, room_entry)
        payload = None if shown is EntryVisibility.HEADER_ONLY else loaded.entries[entry_id].payload
        row = [room_entry.signed.to_bytes(), payload]
        row_size = sum(len(part or b"") for part in row)
        if batch and (size + row_size > MAX_BATCH_BYTES or len(batch) == MAX_BATCH_ENTRIES):
            _send_message(mailbox, loaded.room_id, member_id, {"entries": batch})
            batch = []
            size = 0
        batch.append(row)
        size += row_size
    _send_message(mailbox, loaded.room_id, member_id, {"entries": batch})


def _get_invitations(loaded: LoadedRoom, member_id: bytes) -> list[RoomEntry]:
    """Return the goal room log entries that invited a member and the guests that it hosts."""
    return [
        loaded.entries[participant.join_entry_id].entry
        for participant in loaded.room.participants.values()
        if get_party_member_id(participant.party) == member_id
    ]


def _cancel_deliveries(tx: Transaction, context: NodeContext, room_id: bytes) -> None:
    """Cancel our unsent messages about a goal room that we were removed from; no peer would accept them."""
    for pending in tx.messages.list_unacknowledged():
        stored = tx.messages.get(pending.message_id)
        message = None if stored is None else messages.decode_direct_message(stored.data)
        if message is None or message.kind != ROOM_ENTRY_KIND or message.body["room"] != room_id:
            continue
        if message.member_id != context.member_id:
            continue  # This one is being returned to an author who lost it.
        tx.messages.mark_delivered(pending.message_id, pending.member_id, None)
        entry_ids = [entry.decode_entry(data).entry_id for data, _ in message.body.get("entries", ())]
        # Resend if invited again.
        tx.table(GoalRoomTable).mark_undelivered(room_id, pending.member_id, entry_ids)


def _send_message(mailbox: MessageBox, room_id: bytes, member_id: bytes, body: dict[str, object]) -> None:
    thread_id = derive_thread_id(room_id, mailbox.context.member_id, member_id, mailbox.context.env.now_ms())
    mailbox.send(ROOM_ENTRY_KIND, {"room": room_id, **body}, thread_id=thread_id, to=[make_party_id(member_id)])


# Receiving


def _validate_message(message: DirectMessage, first: DirectMessage | None) -> None:
    """Reject a direct message about a goal room if it is malformed or not from one member's node to another's."""
    if len(message.recipients) != 1 or is_guest_party(message.author) or is_guest_party(message.recipients[0]):
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "room entries must go from one member's node to another's")
    validation.check_fields(
        message.body,
        {"room": validation.binary(ROOM_ID_BYTES)},
        {
            "entries": validation.array(_ENTRY_ROW, 1, MAX_BATCH_ENTRIES),
            "want": _IDS,
            "have": _IDS,
            "part": validation.blob(1, MAX_FILE_PART_BYTES),
            "erase": validation.boolean,
        },
    )
    # Thread IDs are predictable, and erasing a room deletes its threads.
    expected = ROOM_ENTRY_KIND, message.author, message.body["room"]
    if first is not None and (first.kind, first.author, first.body.get("room")) != expected:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "this thread belongs to another sender or room")


def _handle_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    """Process new direct messages about goal rooms: store their log entries and answer requests for more."""
    rooms = mailbox.tx.table(GoalRoomTable)
    new = dict[tuple[bytes, bytes], list[bytes]]()
    for count, data in mailbox.tx.messages.list_after(thread_id, rooms.get_thread_cursor(thread_id)):
        message = messages.decode_direct_message(data)
        room_id = message.body["room"]
        sender = message.member_id
        if rooms.is_erased(room_id):
            if sender != mailbox.context.member_id or not message.body.get("erase"):  # Our request is still to be sent.
                mailbox.tx.messages.delete_thread(thread_id)
            break
        rooms.set_thread_cursor(thread_id, room_id, count)
        if message.body.get("erase"):
            rooms.add_erasure_request(room_id, sender)
            new.setdefault((room_id, sender), [])
        if "part" in message.body:
            part_id = hashlib.sha256(message.body["part"]).digest()
            if part_id in files.list_missing_parts(mailbox.tx, service.load_room(mailbox.tx, room_id)[0]):
                rooms.add_file_part(room_id, part_id, message.body["part"])
        if "entries" in message.body:
            new.setdefault((room_id, sender), []).extend(_ingest_entries(mailbox.tx, mailbox.context, room_id, message))
        if sender != mailbox.context.member_id and "want" in message.body and mailbox.can_send:
            _serve_entry_request(mailbox, room_id, sender, message.body["want"], message.body.get("have", ()))
    for (room_id, sender), entry_ids in new.items():
        erasure.apply_erasure_request(mailbox.tx, mailbox.context, room_id)
        if rooms.is_erased(room_id):
            continue
        if entry_ids:
            with incoming_entry_limits.charge_work_to(mailbox, sender):
                service.room_entries_added.run_with_disabled(mailbox.tx, mailbox, room_id, entry_ids)
        _request_missing_entries(mailbox, room_id, sender)


def _ingest_entries(tx: Transaction, context: NodeContext, room_id: bytes, message: DirectMessage) -> list[bytes]:
    """Store the goal room log entries in a direct message and return the IDs of the new ones."""
    stored_ids = []
    new_ids = []
    for data, payload in message.body.get("entries", ()):
        try:
            result = service.ingest_entry(tx, context, room_id, data, payload)
        except ProtocolError as error:
            log.warning("Rejected an entry of room %s: %s", room_id.hex(), error)
            continue
        if result is not None:
            room_entry, is_new = result
            stored_ids.append(room_entry.entry_id)
            new_ids += [room_entry.entry_id] if is_new else []
    if new_ids and not tx.table(GoalRoomTable).has_room(room_id):
        tx.table(GoalRoomTable).add_room(room_id, context.env.now_ms())
        if message.member_id != context.member_id:
            tx.table(GoalRoomTable).record_first_sender(room_id, message.member_id)
    # Our own messages are returned by their recipient.
    peer = next(iter(message.recipients)) if message.member_id == context.member_id else message.author
    tx.table(GoalRoomTable).mark_delivered(room_id, get_party_member_id(peer), stored_ids)
    return new_ids


def _request_missing_entries(mailbox: MessageBox, room_id: bytes, member_id: bytes) -> None:
    """Ask a member's node for the entries and file parts that we are missing, rate-limiting repeats."""
    rooms = mailbox.tx.table(GoalRoomTable)
    now_ms = mailbox.context.env.now_ms()
    loaded, causal_order = service.load_room(mailbox.tx, room_id)
    missing = sorted(causal_order.missing | files.list_missing_parts(mailbox.tx, loaded))
    if not missing or member_id == mailbox.context.member_id or not mailbox.can_send or rooms.is_removed(room_id):
        return
    rooms.set_delivery_pending(room_id)
    # Rotate through the IDs, since a peer could name thousands of parents that do not exist.
    first = now_ms // REQUEST_RETRY_MS * MAX_BATCH_ENTRIES % len(missing) if len(missing) > MAX_BATCH_ENTRIES else 0
    requested = missing[first : first + MAX_BATCH_ENTRIES]
    if not rooms.record_entry_request(
        room_id, hashlib.sha256(b"".join(requested)).digest(), now_ms, now_ms - REQUEST_RETRY_MS
    ):
        return
    body: dict[str, object] = {"want": requested}
    if causal_order.tips:
        body["have"] = sorted(causal_order.tips)[:MAX_BATCH_ENTRIES]
    _send_message(mailbox, room_id, member_id, body)


def _serve_entry_request(
    mailbox: MessageBox, room_id: bytes, member_id: bytes, requested_ids: Sequence[bytes], known_ids: Iterable[bytes]
) -> None:
    """Send the requested entries and file parts to a member who is in the room."""
    loaded, causal_order = service.load_room(mailbox.tx, room_id)
    if loaded is None or member_id not in _get_recipients(mailbox.context, loaded):
        return
    own_id = mailbox.context.member_id
    thread_id = derive_thread_id(room_id, own_id, member_id, mailbox.context.env.now_ms())
    if load_thread(mailbox.tx, thread_id).next_numbers.get(make_party_id(own_id), 0) >= MAX_MESSAGES_PER_PERIOD:
        return
    rooms = mailbox.tx.table(GoalRoomTable)
    for part_id in sorted(rooms.get_file_part_ids(room_id).intersection(requested_ids)):
        delivery_id = hashlib.sha256(part_id + thread_id).digest()  # Once per period, however often it is requested.
        if rooms.filter_undelivered(room_id, member_id, [delivery_id]):
            rooms.mark_delivered(room_id, member_id, [delivery_id])
            _send_message(mailbox, room_id, member_id, {"part": rooms.get_file_part(room_id, part_id)})
    entries = visibility.get_requested_entries(causal_order, requested_ids, known_ids)
    resent = (*entries, *_get_invitations(loaded, member_id)) if entries else ()
    rooms.mark_undelivered(room_id, member_id, {room_entry.entry_id for room_entry in resent})
    _send_entries(mailbox, loaded, member_id, entries)


def _run_maintenance(mailbox: MessageBox) -> None:
    """Run periodic goal room tasks: post updates and reminders, send unsent log entries, request missing ones."""
    for task in (
        offers.post_order_updates,
        reminders.send_due_reminders,
        erasure.erase_expired_guests,
        key_announcements.announce_key_rotation,
    ):
        with mailbox.isolate(ROOM_ENTRY_KIND, part=task.__name__):
            task(mailbox)
    rooms = mailbox.tx.table(GoalRoomTable)
    now_ms = mailbox.context.env.now_ms()
    own_id = mailbox.context.member_id
    for room_id in rooms.list_pending_deliveries() if mailbox.can_send else ():
        with mailbox.isolate(ROOM_ENTRY_KIND, part=room_id.hex()):
            service.room_entries_added.run_with_disabled(mailbox.tx, mailbox, room_id, ())
            loaded, causal_order = service.load_room(mailbox.tx, room_id)
            is_invited = loaded is not None and get_room_membership(loaded, own_id) is not RoomMembership.NEVER_INVITED
            if not is_invited and rooms.get_received_ms(room_id) < now_ms - UNJOINED_ROOM_TTL_MS:
                rooms.delete_room(room_id)  # We were never invited, or no peer has the first entry.
            elif causal_order.missing or files.list_missing_parts(mailbox.tx, loaded):
                candidates = (
                    rooms.list_holders(room_id) if loaded is None else visibility.get_active_members(loaded.room)
                )
                others = sorted(set(candidates) - {own_id})
                if others:
                    _request_missing_entries(mailbox, room_id, others[now_ms // REQUEST_RETRY_MS % len(others)])


HANDLERS = {
    ROOM_ENTRY_KIND: MessageHandler(
        _validate_message, _handle_thread, _run_maintenance, lambda _: True, incoming_entry_limits.admit_message
    )
}
