-- Buyer accounts that are companies, with their keys and billing data.
CREATE TABLE companies (
    account_id INTEGER PRIMARY KEY,
    customer_id BLOB NOT NULL,
    encrypted_seed BLOB NOT NULL,
    home_sequence INTEGER NOT NULL,
    transfer_key BLOB NOT NULL,
    encrypted_transfer_seed BLOB NOT NULL,
    name TEXT NOT NULL,
    street TEXT NOT NULL,
    postcode TEXT NOT NULL,
    city TEXT NOT NULL,
    region TEXT NOT NULL,
    country TEXT NOT NULL,
    vat_id TEXT NOT NULL,
    peppol TEXT NOT NULL,
    email TEXT NOT NULL,
    phone TEXT NOT NULL,
    currency TEXT NOT NULL
) STRICT;
CREATE INDEX companies_by_customer ON companies (customer_id);

-- Companies' users, and invitations (without `user_id`).
CREATE TABLE company_users (
    account_id INTEGER NOT NULL,
    email TEXT NOT NULL,
    roles INTEGER NOT NULL,
    order_limit_minor INTEGER,
    monthly_limit_minor INTEGER,
    language TEXT NOT NULL,
    user_id INTEGER,
    invited_by INTEGER,
    has_punchout_secret INTEGER NOT NULL,
    PRIMARY KEY (account_id, email)
) STRICT;
CREATE INDEX company_users_by_user ON company_users (user_id);

-- Companies' cost centers.
CREATE TABLE company_cost_centers (
    account_id INTEGER NOT NULL,
    name TEXT NOT NULL,
    monthly_budget_minor INTEGER,
    PRIMARY KEY (account_id, name)
) STRICT;

-- Companies' checkouts, including those that await approval.
CREATE TABLE company_purchases (
    cart_id BLOB PRIMARY KEY,
    account_id INTEGER NOT NULL,
    number INTEGER NOT NULL,
    status TEXT NOT NULL,
    requester TEXT NOT NULL,
    purchase_order_number TEXT NOT NULL,
    cost_center TEXT NOT NULL,
    created_at_ms INTEGER NOT NULL,
    decided_by TEXT NOT NULL,
    decided_at_ms INTEGER NOT NULL,
    comment TEXT NOT NULL,
    content BLOB NOT NULL,
    encrypted_token BLOB NOT NULL
) STRICT;
CREATE INDEX company_purchases_by_number ON company_purchases (account_id, number);

-- Orders that a company has brought along from an earlier home node, with their invoices.
CREATE TABLE company_past_orders (
    account_id INTEGER NOT NULL,
    thread BLOB NOT NULL,
    summary BLOB NOT NULL,
    documents BLOB NOT NULL,
    PRIMARY KEY (account_id, thread)
) STRICT;
