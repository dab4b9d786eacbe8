-- Who else has had a guest's private link, and whether they could have entered the guest's address.
CREATE TABLE room_link_holders (
    token_hash BLOB PRIMARY KEY,
    room BLOB NOT NULL,
    seat INTEGER NOT NULL,
    shown_to TEXT NOT NULL,
    is_email_from_link INTEGER NOT NULL,
    email_entered_by TEXT NOT NULL,
    is_replacement INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
