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

-- Requests for quotation that this member or a company has sent, one row per seller.
CREATE TABLE sent_rfqs (
    thread BLOB PRIMARY KEY,
    rfq_id BLOB NOT NULL,
    account_id INTEGER NOT NULL,
    requester TEXT NOT NULL,
    created_at_ms INTEGER NOT NULL,
    purchase_id BLOB
) STRICT;
CREATE INDEX sent_rfqs_by_account ON sent_rfqs (account_id, created_at_ms);
