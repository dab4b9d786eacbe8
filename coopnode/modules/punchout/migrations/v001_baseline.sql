-- Each company's link to its procurement system.
CREATE TABLE punchout_connections (
    account_id INTEGER PRIMARY KEY,
    identity TEXT NOT NULL,
    secret BLOB NOT NULL,
    return_urls TEXT NOT NULL,
    outbound_url TEXT NOT NULL,
    outbound_secret BLOB NOT NULL
) STRICT;
CREATE INDEX punchout_connections_by_identity ON punchout_connections (identity);

-- Visits from procurement systems, and their unused start links.
CREATE TABLE punchout_sessions (
    token_hash BLOB PRIMARY KEY,
    account_id INTEGER NOT NULL,
    expires_at_ms INTEGER NOT NULL,
    content BLOB NOT NULL
) STRICT;

-- Purchase orders received by cXML.
CREATE TABLE punchout_orders (
    cart_id BLOB PRIMARY KEY,
    account_id INTEGER NOT NULL,
    content BLOB NOT NULL
) STRICT;

-- cXML confirmations and ship notices.
CREATE TABLE punchout_documents (
    account_id INTEGER NOT NULL,
    number INTEGER NOT NULL,
    cart_id BLOB NOT NULL,
    thread BLOB NOT NULL,
    subject TEXT NOT NULL,
    digest BLOB NOT NULL,
    payload_id TEXT NOT NULL,
    created_at_ms INTEGER NOT NULL,
    request TEXT NOT NULL,
    PRIMARY KEY (account_id, number)
) STRICT;
CREATE INDEX punchout_documents_by_order ON punchout_documents (thread);
