-- Like book_entries, for all but sales and their payments. Release 0.3 would take these for sales.
CREATE TABLE book_other_entries (id TEXT PRIMARY KEY, booked_on TEXT NOT NULL, party TEXT NOT NULL, entry BLOB NOT NULL) STRICT;
