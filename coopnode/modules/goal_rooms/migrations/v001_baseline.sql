-- Signed goal room entries.
CREATE TABLE room_entries (
    entry_id BLOB PRIMARY KEY,
    room BLOB NOT NULL,
    data BLOB NOT NULL,
    payload BLOB,
    received_ms INTEGER NOT NULL
) STRICT;
CREATE INDEX room_entries_by_room ON room_entries (room);

-- One summary row per goal room and local seat.
CREATE TABLE room_seats (
    room BLOB NOT NULL,
    seat INTEGER NOT NULL,
    title TEXT NOT NULL,
    role TEXT NOT NULL,
    status TEXT NOT NULL,
    pending_actions TEXT NOT NULL,
    participant_count INTEGER NOT NULL,
    due_ms INTEGER NOT NULL,
    changed_ms INTEGER NOT NULL,
    PRIMARY KEY (room, seat)
) STRICT, WITHOUT ROWID;

-- Sync state of each goal room.
CREATE TABLE rooms (
    room BLOB PRIMARY KEY,
    received_ms INTEGER NOT NULL,
    removed INTEGER NOT NULL,
    delivery_pending INTEGER NOT NULL,
    request_key BLOB NOT NULL,
    requested_ms INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The entries that were sent to each participant.
CREATE TABLE room_deliveries (
    room BLOB NOT NULL,
    member_id BLOB NOT NULL,
    entry_id BLOB NOT NULL,
    PRIMARY KEY (room, member_id, entry_id)
) STRICT, WITHOUT ROWID;

-- Progress through each message thread that carries room entries.
CREATE TABLE room_threads (
    thread BLOB PRIMARY KEY,
    room BLOB NOT NULL,
    last_seq INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- Requests to erase a room that could not be verified yet, and tombstones of erased rooms.
CREATE TABLE room_erasure_requests (
    room BLOB NOT NULL,
    member_id BLOB NOT NULL,
    PRIMARY KEY (room, member_id)
) STRICT, WITHOUT ROWID;
CREATE TABLE erased_rooms (
    room BLOB PRIMARY KEY,
    guest_opened_ms INTEGER  -- when a guest of this node opened it, for the hourly quota
) STRICT, WITHOUT ROWID;

-- Guests who take part in a goal room through this node.
CREATE TABLE room_guests (
    token_hash BLOB PRIMARY KEY,
    room BLOB NOT NULL,
    seat INTEGER NOT NULL,
    encrypted_token BLOB NOT NULL,
    email TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- Parts of the encrypted files in goal rooms.
CREATE TABLE room_file_parts (
    room BLOB NOT NULL,
    hash BLOB NOT NULL,
    data BLOB NOT NULL,
    PRIMARY KEY (room, hash)
) STRICT;

-- This member's offers in goal rooms, with the order status last reported there.
CREATE TABLE room_offers (
    room BLOB NOT NULL,
    key BLOB NOT NULL,
    offer BLOB NOT NULL,
    status TEXT NOT NULL,
    PRIMARY KEY (room, key)
) STRICT, WITHOUT ROWID;

-- Goal room reminders.
CREATE TABLE room_reminders (
    room BLOB,
    seat INTEGER,
    at_ms INTEGER NOT NULL,
    PRIMARY KEY (room, seat)
) STRICT;

-- Archived testimonials.
CREATE TABLE room_testimonials (
    key BLOB PRIMARY KEY,
    data BLOB NOT NULL,
    title TEXT NOT NULL
) STRICT;
