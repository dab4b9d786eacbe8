-- Storefront commissions per order.
CREATE TABLE commissions (
    seller BLOB NOT NULL,
    thread BLOB NOT NULL,
    curator BLOB NOT NULL,
    storefront TEXT NOT NULL,
    number TEXT NOT NULL,
    currency TEXT NOT NULL,
    amount_minor INTEGER NOT NULL,
    is_due INTEGER NOT NULL,
    at_ms INTEGER NOT NULL,
    on_statement INTEGER NOT NULL DEFAULT 0,
    unconfirmed_minor INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (seller, thread)
) STRICT, WITHOUT ROWID;

-- Why a storefront's keeper disputes that an order is unpaid; empty once withdrawn.
CREATE TABLE commission_disputes (
    thread BLOB PRIMARY KEY,
    reason TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- Daily visit counts of this member's storefronts. `day` counts from the Unix epoch, in UTC.
CREATE TABLE storefront_views (
    storefront TEXT NOT NULL,
    day INTEGER NOT NULL,
    visits INTEGER NOT NULL,
    embed_views INTEGER NOT NULL,
    PRIMARY KEY (storefront, day)
) STRICT, WITHOUT ROWID;

-- Accepted orders that came through this member's storefronts, with or without a commission.
CREATE TABLE storefront_orders (
    thread BLOB PRIMARY KEY,
    storefront TEXT NOT NULL,
    at_ms INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- Requests to show a seller's listings in a storefront.
CREATE TABLE license_requests (
    seller BLOB NOT NULL,
    curator BLOB NOT NULL,
    thread BLOB NOT NULL,
    storefront TEXT NOT NULL,
    text TEXT NOT NULL,
    at_ms INTEGER NOT NULL,
    status TEXT NOT NULL,
    rejection_reason TEXT NOT NULL,
    PRIMARY KEY (seller, curator)
) STRICT, WITHOUT ROWID;
