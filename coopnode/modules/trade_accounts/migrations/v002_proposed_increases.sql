-- What a change that waits for the customer's consent would add to an order. It reserves credit, but is not owed yet.
CREATE TABLE trade_proposals (
    thread BLOB PRIMARY KEY,
    customer_id BLOB NOT NULL,
    amount_minor INTEGER NOT NULL
) STRICT;
CREATE INDEX trade_proposals_by_customer ON trade_proposals (customer_id);
