-- Credits, and debits that may concern an order, from the member's bank statements.
CREATE TABLE bank_transactions (
    id TEXT PRIMARY KEY,
    booked_on TEXT NOT NULL,
    amount_minor INTEGER NOT NULL,
    currency TEXT NOT NULL,
    remittance TEXT NOT NULL,
    name TEXT NOT NULL,
    iban TEXT NOT NULL,
    bank_reference TEXT NOT NULL,
    is_reversal INTEGER NOT NULL,
    format TEXT NOT NULL,
    account TEXT NOT NULL,
    closing_minor INTEGER,
    status TEXT NOT NULL,
    review_reason TEXT NOT NULL
) STRICT;
CREATE INDEX bank_transactions_by_date ON bank_transactions (booked_on);
CREATE INDEX bank_transactions_by_status ON bank_transactions (status, booked_on);

-- The parts of bank transactions that are recorded on orders.
CREATE TABLE bank_allocations (
    transaction_id TEXT NOT NULL,
    number INTEGER NOT NULL,
    thread BLOB NOT NULL,
    amount_minor INTEGER NOT NULL,
    outcome TEXT NOT NULL,
    PRIMARY KEY (transaction_id, number)
) STRICT, WITHOUT ROWID;
