-- The entries of closed periods, as JSON. The customer's name is apart, so that it can be erased.
CREATE TABLE book_entries (id TEXT PRIMARY KEY, booked_on TEXT NOT NULL, party TEXT NOT NULL, entry BLOB NOT NULL) STRICT;

-- The sales that are wholly in closed periods for as long as they have this many events.
CREATE TABLE book_orders (thread BLOB PRIMARY KEY, event_count INTEGER NOT NULL) STRICT;
