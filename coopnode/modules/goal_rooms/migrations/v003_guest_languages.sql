-- The language in which a guest uses a room, for their emails and orders.
CREATE TABLE room_guest_languages (
    room BLOB NOT NULL,
    seat INTEGER NOT NULL,
    language TEXT NOT NULL,
    PRIMARY KEY (room, seat)
) STRICT, WITHOUT ROWID;
