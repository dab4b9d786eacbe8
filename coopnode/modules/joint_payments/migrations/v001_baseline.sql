-- Both tables are derived from order messages.
CREATE TABLE collected_orders (
    thread BLOB PRIMARY KEY,
    payment_id BLOB NOT NULL,
    seller BLOB NOT NULL,
    collector BLOB NOT NULL,
    currency TEXT NOT NULL,
    created_at_ms INTEGER NOT NULL,
    unpaid_minor INTEGER NOT NULL,
    collected_minor INTEGER NOT NULL,
    remitted_minor INTEGER NOT NULL
) STRICT;
CREATE INDEX collected_orders_by_payment ON collected_orders (payment_id);
CREATE INDEX collected_orders_by_members ON collected_orders (seller, collector, currency, unpaid_minor);

CREATE TABLE collected_amounts (
    thread BLOB NOT NULL,
    id TEXT NOT NULL,
    kind TEXT NOT NULL,
    seller BLOB NOT NULL,
    collector BLOB NOT NULL,
    currency TEXT NOT NULL,
    number TEXT NOT NULL,
    amount_minor INTEGER NOT NULL,
    paid_ms INTEGER NOT NULL,
    sent_ms INTEGER NOT NULL,
    month INTEGER NOT NULL,
    method TEXT NOT NULL,
    PRIMARY KEY (thread, id)
) STRICT;
CREATE INDEX collected_amounts_by_members ON collected_amounts (seller, collector, currency, month, sent_ms, amount_minor);
