-- An index of the `bill` messages that this member has sent or received. The record is JSON.
CREATE TABLE bills (thread BLOB PRIMARY KEY, record BLOB NOT NULL) STRICT;
