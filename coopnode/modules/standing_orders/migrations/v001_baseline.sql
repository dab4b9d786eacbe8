-- Standing orders of buyer accounts, and with account 0 those of this node's member. `content` is JSON.
CREATE TABLE standing_orders (
    id BLOB PRIMARY KEY,
    account_id INTEGER NOT NULL,
    wake_at_ms INTEGER,
    saved_at_ms INTEGER NOT NULL,
    restored_ms INTEGER NOT NULL,
    content BLOB NOT NULL
) STRICT;
CREATE INDEX standing_orders_by_account ON standing_orders (account_id);
CREATE INDEX standing_orders_by_wake ON standing_orders (wake_at_ms, saved_at_ms, restored_ms, id);
