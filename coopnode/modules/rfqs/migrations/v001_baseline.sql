-- Responses to requests for quotation.
CREATE TABLE rfq_responses (
    thread BLOB PRIMARY KEY,
    requester BLOB NOT NULL,
    responder BLOB NOT NULL,
    rfq_key TEXT NOT NULL,
    kind TEXT NOT NULL,
    text TEXT NOT NULL,
    skus TEXT NOT NULL,
    at_ms INTEGER NOT NULL,
    room BLOB
) STRICT, WITHOUT ROWID;
