-- Contract price lists, both this member's and those received for the customers on this node.
CREATE TABLE price_lists (
    id INTEGER NOT NULL,
    seller BLOB NOT NULL,
    name TEXT NOT NULL,
    version INTEGER NOT NULL,
    currency TEXT NOT NULL,
    tax_included INTEGER,
    line_count INTEGER NOT NULL,
    PRIMARY KEY (seller, name)
) STRICT;
CREATE INDEX price_lists_by_id ON price_lists (id);

CREATE TABLE price_list_lines (
    list_id INTEGER NOT NULL,
    position INTEGER NOT NULL,
    part_key TEXT NOT NULL,
    sku TEXT NOT NULL,
    min_quantity INTEGER NOT NULL,
    unit_price_minor TEXT,
    discount_bp INTEGER NOT NULL,
    from_ms INTEGER NOT NULL,
    until_ms INTEGER NOT NULL,
    part_number TEXT NOT NULL,
    category TEXT NOT NULL,
    tag TEXT NOT NULL,
    applies_to_tiers INTEGER NOT NULL,
    PRIMARY KEY (list_id, sku, position)
) STRICT, WITHOUT ROWID;
CREATE INDEX price_list_lines_by_position ON price_list_lines (list_id, position);
CREATE INDEX price_list_lines_by_part_number ON price_list_lines (list_id, part_key) WHERE part_key <> '';

CREATE TABLE price_list_customers (
    customer_id BLOB NOT NULL,
    list_id INTEGER NOT NULL,
    PRIMARY KEY (customer_id, list_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX price_list_customers_by_list ON price_list_customers (list_id);

-- The direct messages that carry a price list from its seller to a home node. Part 0 is a head.
CREATE TABLE price_list_messages (
    seller BLOB NOT NULL,
    name TEXT NOT NULL,
    home BLOB NOT NULL,
    revision INTEGER NOT NULL,
    part INTEGER NOT NULL,
    size INTEGER NOT NULL,
    PRIMARY KEY (seller, name, home, revision, part)
) STRICT, WITHOUT ROWID;

-- Trade accounts of this member's customers, and those that this member and its companies have with suppliers.
CREATE TABLE trade_accounts (
    seller BLOB NOT NULL,
    customer_id BLOB NOT NULL,
    home BLOB NOT NULL,
    name TEXT NOT NULL,
    status TEXT NOT NULL,
    price_list TEXT NOT NULL,
    currency TEXT NOT NULL,
    credit_limit_minor INTEGER NOT NULL,
    payment_days INTEGER NOT NULL,
    monthly_invoice INTEGER NOT NULL,
    exemption_reason TEXT NOT NULL,
    vat_id_verified INTEGER NOT NULL,
    note TEXT NOT NULL,
    details TEXT NOT NULL,
    statement TEXT NOT NULL,
    sequence INTEGER NOT NULL,
    answered_revision INTEGER NOT NULL,
    application_revision INTEGER NOT NULL,
    application_thread BLOB NOT NULL,
    terms_revision INTEGER NOT NULL,
    terms_thread BLOB NOT NULL,
    statement_revision INTEGER NOT NULL,
    statement_thread BLOB NOT NULL,
    updated_at_ms INTEGER NOT NULL,
    candidate BLOB NOT NULL,
    transfer_key BLOB NOT NULL,
    home_revision INTEGER NOT NULL,
    PRIMARY KEY (customer_id, seller)
) STRICT;
CREATE INDEX trade_accounts_by_status ON trade_accounts (status, seller);

-- This member's sales on account, derived from their messages.
CREATE TABLE trade_orders (
    thread BLOB PRIMARY KEY,
    customer_id BLOB NOT NULL,
    created_at_ms INTEGER NOT NULL,
    is_held INTEGER NOT NULL,
    balance_minor INTEGER NOT NULL,
    prepaid_minor INTEGER NOT NULL,
    uninvoiced_since_ms INTEGER,
    invoices TEXT NOT NULL
) STRICT;
CREATE INDEX trade_orders_by_customer ON trade_orders (customer_id, balance_minor, prepaid_minor);
CREATE INDEX trade_orders_uninvoiced ON trade_orders (uninvoiced_since_ms) WHERE uninvoiced_since_ms IS NOT NULL;

-- Top-ups and repayments of the prepaid credit that this member holds.
CREATE TABLE trade_credits (
    thread BLOB PRIMARY KEY,
    customer_id BLOB NOT NULL,
    at_ms INTEGER NOT NULL,
    amount_minor INTEGER NOT NULL,
    currency TEXT NOT NULL,
    reference TEXT NOT NULL
) STRICT;
CREATE INDEX trade_credits_by_customer ON trade_credits (customer_id);

-- The orders on each of this member's monthly invoices, by the invoice's payment reference.
CREATE TABLE collective_invoice_orders (
    reference TEXT NOT NULL,
    thread BLOB NOT NULL,
    PRIMARY KEY (reference, thread)
) STRICT, WITHOUT ROWID;
