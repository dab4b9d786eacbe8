"""The baseline database schema. Do not edit it after a release; add a migration to `migrations` instead."""

from __future__ import annotations

# Statements are split at semicolons, so the SQL comments must not contain any.
INITIAL_SCHEMA_SQL = """
-- What each additive migration created, for an older version to read after a rollback.
CREATE TABLE _sqlite_migration_definitions (name TEXT PRIMARY KEY, statements TEXT NOT NULL) STRICT, WITHOUT ROWID;

-- Key-value metadata.
CREATE TABLE meta (
    name TEXT PRIMARY KEY,
    value BLOB NOT NULL
) STRICT;

-- The modules that this node uses or has used.
CREATE TABLE module_states (
    name TEXT PRIMARY KEY,
    is_enabled INTEGER NOT NULL
) STRICT;

-- Heads, statements and identity statements in order of arrival. A newer item for a slot replaces the older one and
-- gets a new seq, so a peer that asks for changes since a seq misses nothing.
CREATE TABLE gossip_items (
    seq INTEGER PRIMARY KEY AUTOINCREMENT,
    kind TEXT NOT NULL,
    slot BLOB NOT NULL,
    item_id BLOB NOT NULL,
    member_id BLOB NOT NULL,
    topic BLOB,
    data BLOB NOT NULL,
    received_ms INTEGER NOT NULL
) STRICT;
CREATE UNIQUE INDEX gossip_items_by_slot ON gossip_items (kind, slot);
CREATE UNIQUE INDEX gossip_items_by_item_id ON gossip_items (item_id);
CREATE INDEX gossip_items_by_member ON gossip_items (kind, member_id);
CREATE INDEX gossip_items_by_topic ON gossip_items (kind, topic);

-- Pairs of conflicting signed items, as proof against their author.
CREATE TABLE equivocation_evidence (
    slot BLOB NOT NULL,
    first BLOB NOT NULL,
    second BLOB NOT NULL,
    received_ms INTEGER NOT NULL,
    PRIMARY KEY (slot, first, second)
) STRICT;

-- Replicated catalog streams, each with the signed head that its stored state belongs to.
CREATE TABLE streams (
    id INTEGER PRIMARY KEY,
    member_id BLOB NOT NULL,
    number INTEGER NOT NULL,
    head BLOB,
    changed_seq INTEGER NOT NULL DEFAULT 0,
    desync TEXT,
    UNIQUE (member_id, number)
) STRICT;
CREATE INDEX streams_by_change ON streams (changed_seq);

-- The collections of each stream. A partial replica stores only the summary (is_local = 0).
CREATE TABLE collections (
    id INTEGER PRIMARY KEY,
    stream_id INTEGER NOT NULL REFERENCES streams (id),
    name TEXT NOT NULL,
    count INTEGER NOT NULL DEFAULT 0,
    size INTEGER NOT NULL DEFAULT 0,
    root BLOB NOT NULL,
    is_local INTEGER NOT NULL DEFAULT 1,
    UNIQUE (stream_id, name)
) STRICT;
CREATE INDEX collections_by_name ON collections (name);

-- Each collection's trie is split into chunks of at most 1,024 records. chunk_entries holds what the trie hashes, and
-- chunk_bodies holds the records as received.
CREATE TABLE chunks (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    collection_id INTEGER NOT NULL REFERENCES collections (id),
    staged INTEGER NOT NULL,  -- 0: current, 1: not yet, negative: replaced and waiting to be deleted.
    prefix TEXT NOT NULL,
    count INTEGER NOT NULL,
    size INTEGER NOT NULL,
    hash BLOB NOT NULL,
    recent INTEGER NOT NULL DEFAULT 0,
    UNIQUE (collection_id, staged, prefix)
) STRICT;

CREATE TABLE chunk_entries (
    chunk_id INTEGER PRIMARY KEY,
    entries BLOB NOT NULL
) STRICT;

CREATE TABLE chunk_bodies (
    chunk_id INTEGER PRIMARY KEY,
    body BLOB NOT NULL
) STRICT;

-- Records changed since their chunk was last rewritten. A NULL value is a deletion.
CREATE TABLE recent_records (
    collection_id INTEGER NOT NULL,
    key_hash BLOB NOT NULL,
    key BLOB NOT NULL,
    value BLOB,
    PRIMARY KEY (collection_id, key_hash)
) STRICT, WITHOUT ROWID;

-- Changes from one revision to the next, for peers that are only slightly behind.
CREATE TABLE deltas (
    stream_id INTEGER NOT NULL REFERENCES streams (id),
    epoch INTEGER NOT NULL,
    since_rev INTEGER NOT NULL,
    rev INTEGER NOT NULL,
    bodies BLOB NOT NULL,
    PRIMARY KEY (stream_id, epoch, rev)
) STRICT;

-- The governance chain. Slot 0 is the genesis bundle, followed by finalized blocks with their certificates.
CREATE TABLE blocks (
    slot INTEGER PRIMARY KEY,
    block_id BLOB NOT NULL,
    data BLOB NOT NULL
) STRICT;

-- Known peer URLs and where they were learned.
CREATE TABLE peer_addresses (
    url TEXT PRIMARY KEY,
    member_id BLOB,
    source TEXT NOT NULL,
    seen_ms INTEGER NOT NULL DEFAULT 0,
    failures INTEGER NOT NULL DEFAULT 0
) STRICT;

-- Sync position in each peer's gossip_items. own_seq is the local seq at that time, which gives the cursor's age.
CREATE TABLE peer_cursors (
    member_id BLOB PRIMARY KEY,
    store_nonce BLOB NOT NULL,
    cursor INTEGER NOT NULL,
    own_seq INTEGER NOT NULL DEFAULT 0
) STRICT;

-- Rejected input, counted by reason. The input itself is not stored.
CREATE TABLE rejections (
    reason TEXT PRIMARY KEY,
    count INTEGER NOT NULL,
    last_ms INTEGER NOT NULL,
    last_detail TEXT NOT NULL
) STRICT;

-- Local record changes that await publication.
CREATE TABLE pending_edits (
    collection TEXT NOT NULL,
    key_hash BLOB NOT NULL,
    key BLOB NOT NULL,
    value BLOB,
    PRIMARY KEY (collection, key_hash)
) STRICT, WITHOUT ROWID;

-- The pending edits of imports, in blocks with a range of key hashes. A row in pending_edits overrides them.
CREATE TABLE pending_blocks (
    collection TEXT NOT NULL,
    last_hash BLOB NOT NULL,
    first_hash BLOB NOT NULL,
    count INTEGER NOT NULL,
    blob_id INTEGER NOT NULL,
    PRIMARY KEY (collection, last_hash)
) STRICT, WITHOUT ROWID;

-- Permanent archive of the signed items of each poll.
CREATE TABLE poll_archive (
    poll BLOB NOT NULL,
    kind TEXT NOT NULL,
    member_id BLOB NOT NULL,
    item_id BLOB NOT NULL,
    data BLOB NOT NULL,
    PRIMARY KEY (poll, item_id)
) STRICT;
CREATE INDEX poll_archive_by_kind ON poll_archive (poll, kind);

-- Teller terms, for state proofs.
CREATE TABLE teller_terms (
    teller_epoch INTEGER PRIMARY KEY,
    base_epoch INTEGER NOT NULL,
    proof_size INTEGER NOT NULL,
    tellers BLOB NOT NULL,
    proof_steps BLOB NOT NULL
) STRICT;

-- Snapshot of the co-op state, so that startup need not replay the chain.
CREATE TABLE state_snapshot (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    slot INTEGER NOT NULL,
    entries BLOB NOT NULL
);

-- The records of co-ops that this node has left for a successor.
CREATE TABLE predecessor_files (
    path TEXT PRIMARY KEY,
    data BLOB NOT NULL
) STRICT;

-- The members of those co-ops. A trading partner has a state proof of both memberships, for order records.
CREATE TABLE predecessor_members (
    member_id BLOB PRIMARY KEY,
    name TEXT NOT NULL,
    state_proof BLOB
) STRICT;

-- The users of the admin pages.
CREATE TABLE users (
    id INTEGER PRIMARY KEY,
    username TEXT NOT NULL UNIQUE,
    role TEXT NOT NULL,
    can_vote INTEGER NOT NULL,
    is_disabled INTEGER NOT NULL,
    password_hash TEXT NOT NULL,
    totp_secret BLOB NOT NULL,
    totp_step INTEGER NOT NULL,
    recovery_codes TEXT NOT NULL,
    last_login_ms INTEGER NOT NULL
) STRICT;

-- Users' WebAuthn credentials.
CREATE TABLE passkeys (
    credential_id BLOB PRIMARY KEY,
    user_id INTEGER NOT NULL,
    hostname TEXT NOT NULL,
    label TEXT NOT NULL,
    public_key BLOB NOT NULL,
    sign_count INTEGER NOT NULL,
    challenge_ms INTEGER NOT NULL
) STRICT;

-- Buyers who sign in on this site. Addresses, orders and lists belong to their account.
CREATE TABLE buyer_users (
    id INTEGER PRIMARY KEY,
    account_id INTEGER NOT NULL,
    email TEXT NOT NULL UNIQUE,
    name TEXT NOT NULL,
    phone TEXT NOT NULL,
    created_at_ms INTEGER NOT NULL,
    last_sign_in_ms INTEGER NOT NULL
) STRICT;

-- Buyers' WebAuthn credentials, in the form of `passkeys`.
CREATE TABLE buyer_passkeys (
    credential_id BLOB PRIMARY KEY,
    user_id INTEGER NOT NULL,
    hostname TEXT NOT NULL,
    label TEXT NOT NULL,
    public_key BLOB NOT NULL,
    sign_count INTEGER NOT NULL,
    challenge_ms INTEGER NOT NULL
) STRICT;
CREATE INDEX buyer_passkeys_by_user ON buyer_passkeys (user_id);

-- Requests for sign-in links, kept for an hour.
CREATE TABLE buyer_sign_in_links (
    id BLOB PRIMARY KEY,
    email TEXT NOT NULL,
    language TEXT NOT NULL,
    next_path TEXT NOT NULL,
    created_at_ms INTEGER NOT NULL
) STRICT;

-- Buyers' sessions.
CREATE TABLE buyer_sessions (
    token_hash BLOB PRIMARY KEY,
    user_id INTEGER NOT NULL,
    created_at_ms INTEGER NOT NULL
) STRICT;

-- Saved addresses, as JSON.
CREATE TABLE buyer_addresses (
    account_id INTEGER NOT NULL,
    id INTEGER NOT NULL,
    address BLOB NOT NULL,
    is_default INTEGER NOT NULL,
    PRIMARY KEY (account_id, id)
) STRICT;

-- The checkouts in an account's order history. Their access tokens are in `guest_links`.
CREATE TABLE buyer_checkouts (
    account_id INTEGER NOT NULL,
    cart_id BLOB NOT NULL,
    placed_at_ms INTEGER NOT NULL,
    PRIMARY KEY (account_id, cart_id)
) STRICT;
CREATE INDEX buyer_checkouts_by_cart ON buyer_checkouts (cart_id);

-- Reorder points per SKU, which decide what the inventory counts as low stock.
CREATE TABLE reorder_rules (
    sku TEXT PRIMARY KEY,
    reorder_point_milli INTEGER NOT NULL,
    line TEXT NOT NULL
) STRICT;

-- Admin sessions.
CREATE TABLE sessions (
    token_hash BLOB PRIMARY KEY,
    user_id INTEGER NOT NULL,
    created_ms INTEGER NOT NULL,
    seen_ms INTEGER NOT NULL,
    fresh_until_ms INTEGER NOT NULL,
    device TEXT NOT NULL
) STRICT;

-- One-time admin login links.
CREATE TABLE login_links (
    token_hash BLOB PRIMARY KEY,
    user_id INTEGER NOT NULL,
    expires_ms INTEGER NOT NULL
) STRICT;

-- Who did what through the admin pages, the command line and the API.
CREATE TABLE audit_log (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    at_ms INTEGER NOT NULL,
    channel TEXT NOT NULL,
    actor TEXT NOT NULL,
    address TEXT NOT NULL,
    action TEXT NOT NULL,
    target TEXT NOT NULL,
    outcome TEXT NOT NULL,
    is_sensitive INTEGER NOT NULL
) STRICT;
CREATE INDEX audit_log_by_time ON audit_log (at_ms);
CREATE INDEX audit_log_by_sensitivity ON audit_log (is_sensitive, id);

-- This member's products, for searching and sorting. Derived from the catalog, pending_edits and unpublished_listings.
CREATE TABLE inventory_index (
    part INTEGER NOT NULL,
    sku TEXT NOT NULL,
    search_text TEXT NOT NULL DEFAULT '',
    has_listing INTEGER NOT NULL DEFAULT 0,
    is_published INTEGER NOT NULL DEFAULT 0,
    quantity_milli INTEGER NOT NULL DEFAULT -1,
    currency TEXT NOT NULL DEFAULT '',
    price_minor INTEGER NOT NULL DEFAULT -1,
    category TEXT NOT NULL DEFAULT '',
    variant_of TEXT NOT NULL DEFAULT '',
    sort_title TEXT NOT NULL DEFAULT '',
    PRIMARY KEY (part, sku)
) STRICT, WITHOUT ROWID;
-- Each order is split into parts by hash. An import writes one part after another, so it touches few pages at a time.
CREATE INDEX inventory_by_title ON inventory_index (part, sort_title, sku, has_listing) WHERE has_listing = 1;
CREATE INDEX inventory_by_price ON inventory_index (part, currency, price_minor, sku) WHERE has_listing = 1;
CREATE INDEX inventory_by_quantity ON inventory_index (
    part, quantity_milli, sku, has_listing, is_published
) WHERE has_listing = 1;
CREATE INDEX inventory_without_listing ON inventory_index (has_listing) WHERE has_listing = 0;
CREATE INDEX inventory_unpublished ON inventory_index (part, sort_title) WHERE has_listing = 1 AND is_published = 0;
CREATE INDEX inventory_by_category ON inventory_index (category) WHERE category > '';
CREATE INDEX inventory_by_variant ON inventory_index (part, variant_of, sort_title) WHERE variant_of <> '';

-- Listings that the member has taken out of the catalog, or not put in yet.
CREATE TABLE unpublished_listings (
    key BLOB PRIMARY KEY,
    value BLOB NOT NULL,
    is_withdrawn INTEGER NOT NULL DEFAULT 0  -- By an import, so a later import may publish it again.
) STRICT;

-- The contents of pending_blocks, and the batches of the import journal. Unused ones are deleted in the background.
CREATE TABLE import_blobs (
    id INTEGER PRIMARY KEY,
    data BLOB NOT NULL
) STRICT;

-- The regular and dated prices of listings. The catalog has only the price that applies now.
CREATE TABLE price_schedules (
    key BLOB PRIMARY KEY,
    next_change_ms INTEGER NOT NULL,
    schedule BLOB NOT NULL
) STRICT;
CREATE INDEX price_schedules_by_time ON price_schedules (next_change_ms);

-- Carts that are too large for a cookie.
CREATE TABLE large_carts (
    token TEXT PRIMARY KEY,
    is_guest INTEGER NOT NULL,
    updated_ms INTEGER NOT NULL,
    data TEXT NOT NULL
) STRICT;
CREATE INDEX large_carts_by_age ON large_carts (is_guest, updated_ms);

-- Direct messages, sent and received.
CREATE TABLE messages (
    id INTEGER PRIMARY KEY,
    thread BLOB NOT NULL,
    author BLOB NOT NULL,
    number INTEGER NOT NULL,
    message_id BLOB NOT NULL,
    data BLOB NOT NULL,
    private BLOB,
    at_ms INTEGER NOT NULL,
    erase_at_ms INTEGER
) STRICT;
CREATE INDEX messages_to_erase ON messages (erase_at_ms) WHERE erase_at_ms IS NOT NULL;
CREATE UNIQUE INDEX messages_by_position ON messages (thread, author, number);
CREATE UNIQUE INDEX messages_by_message_id ON messages (message_id);
CREATE INDEX messages_by_author ON messages (author, thread);

-- When a thread's handler must run again even if no message arrives.
CREATE TABLE thread_timers (
    thread BLOB NOT NULL,
    kind TEXT NOT NULL,
    at_ms INTEGER NOT NULL,
    PRIMARY KEY (thread, kind)
) STRICT, WITHOUT ROWID;
CREATE INDEX thread_timers_by_time ON thread_timers (at_ms);

-- Messages that await delivery, per recipient.
CREATE TABLE outbox (
    message_id BLOB NOT NULL,
    member_id BLOB NOT NULL,
    receipt BLOB,
    since_ms INTEGER NOT NULL,
    next_ms INTEGER NOT NULL,
    attempts INTEGER NOT NULL,
    relayed INTEGER NOT NULL,
    last_error TEXT NOT NULL,
    PRIMARY KEY (message_id, member_id)
) STRICT;
CREATE INDEX outbox_by_due ON outbox (next_ms);
CREATE INDEX outbox_by_member ON outbox (member_id);

-- Signed delivery receipts.
CREATE TABLE receipts (
    message_id BLOB NOT NULL,
    member_id BLOB NOT NULL,
    data BLOB NOT NULL,
    PRIMARY KEY (message_id, member_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX receipts_by_member ON receipts (member_id);

-- Tombstones of deleted message threads.
CREATE TABLE deleted_threads (
    thread BLOB PRIMARY KEY
) STRICT, WITHOUT ROWID;

-- Encrypted envelopes held for other members.
CREATE TABLE relayed_envelopes (
    envelope_id BLOB PRIMARY KEY,
    member_id BLOB NOT NULL,
    sender BLOB NOT NULL,
    data BLOB NOT NULL,
    received_ms INTEGER NOT NULL
) STRICT;
CREATE INDEX relayed_envelopes_by_member ON relayed_envelopes (member_id);
CREATE INDEX relayed_envelopes_by_sender ON relayed_envelopes (sender);

-- This member's encryption keys for direct messages.
CREATE TABLE messaging_keys (
    key_id BLOB PRIMARY KEY,
    public BLOB NOT NULL,
    secret BLOB NOT NULL,
    created_ms INTEGER NOT NULL
) STRICT;

-- One summary row per order and side, derived from the order's messages.
CREATE TABLE orders (
    thread BLOB NOT NULL,
    side TEXT NOT NULL,
    member_id BLOB NOT NULL,
    status TEXT NOT NULL,
    number TEXT NOT NULL,
    title TEXT NOT NULL,
    total_minor INTEGER NOT NULL,
    currency TEXT NOT NULL,
    next_action TEXT NOT NULL,
    created_at_ms INTEGER NOT NULL,
    updated_at_ms INTEGER NOT NULL,
    cart_id BLOB,
    customer TEXT NOT NULL DEFAULT '',
    for_guest INTEGER NOT NULL DEFAULT 0,
    notified_count INTEGER NOT NULL DEFAULT 0,
    payment_status TEXT NOT NULL DEFAULT '',
    payment_due_ms INTEGER,
    payment_reference TEXT NOT NULL DEFAULT '',
    own_event_count INTEGER NOT NULL DEFAULT 0,
    display_status TEXT NOT NULL DEFAULT '',
    contact TEXT NOT NULL DEFAULT '',
    search_text TEXT NOT NULL DEFAULT '',
    PRIMARY KEY (thread, side)
) STRICT;
CREATE INDEX orders_by_updated ON orders (side, updated_at_ms);
-- These two hold every column that order lists filter and sort by, so that a search reads only an index.
CREATE INDEX orders_by_created ON orders (
    side, created_at_ms, thread, status, currency, total_minor, payment_status, payment_due_ms, next_action, member_id,
    search_text
);
CREATE INDEX orders_by_total ON orders (
    side, currency, total_minor, thread, status, payment_status, payment_due_ms, created_at_ms, next_action, member_id,
    search_text
);
CREATE INDEX orders_by_due ON orders (side, payment_due_ms) WHERE payment_due_ms IS NOT NULL;
CREATE INDEX orders_open ON orders (status, side) WHERE status IN ('ordered', 'accepted', 'shipped');
CREATE INDEX orders_by_member ON orders (side, member_id);
CREATE INDEX orders_by_cart ON orders (cart_id);
CREATE INDEX orders_by_number ON orders (number);
CREATE INDEX orders_by_payment_reference ON orders (payment_reference);
CREATE INDEX orders_needing_action ON orders (side, created_at_ms, thread, next_action) WHERE next_action <> '';

-- The invoices and credit notes of this member's sales.
CREATE TABLE issued_invoices (
    kind TEXT NOT NULL,
    number TEXT NOT NULL,
    thread BLOB NOT NULL,
    order_number TEXT NOT NULL,
    issued_ms INTEGER NOT NULL,
    due_ms INTEGER,
    total_minor INTEGER NOT NULL,
    currency TEXT NOT NULL,
    PRIMARY KEY (issued_ms, number, kind)
) STRICT, WITHOUT ROWID;

-- The versions of sellers' legal texts that orders refer to.
CREATE TABLE legal_texts (
    member BLOB NOT NULL,
    kind TEXT NOT NULL,
    digest BLOB NOT NULL,
    language TEXT NOT NULL,
    content TEXT NOT NULL,
    PRIMARY KEY (member, kind, digest)
) STRICT;

-- Bearer tokens for the admin API.
CREATE TABLE api_tokens (
    token_hash BLOB PRIMARY KEY,
    name TEXT NOT NULL,
    scopes TEXT NOT NULL,
    created_at_ms INTEGER NOT NULL,
    expires_at_ms INTEGER,
    last_used_ms INTEGER
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX api_tokens_by_name ON api_tokens (name);

-- Admin API requests that must not take effect twice.
CREATE TABLE idempotency_keys (
    key_hash BLOB PRIMARY KEY,
    request_hash BLOB NOT NULL,
    created_at_ms INTEGER NOT NULL,
    response BLOB
) STRICT;
CREATE INDEX idempotency_keys_by_age ON idempotency_keys (created_at_ms);

-- Background jobs, and the items that background tasks have set aside.
CREATE TABLE jobs (
    kind TEXT NOT NULL,
    key TEXT NOT NULL,
    created_ms INTEGER NOT NULL,
    payload BLOB NOT NULL,
    destination TEXT NOT NULL,
    ordering_key TEXT NOT NULL,
    subject_id BLOB NOT NULL,
    member_id BLOB NOT NULL,
    origin TEXT NOT NULL,
    due_ms INTEGER NOT NULL,
    attempts INTEGER NOT NULL,
    last_attempt_ms INTEGER,
    response_status INTEGER,
    revision INTEGER NOT NULL,
    status TEXT NOT NULL,
    cause TEXT,
    job_id INTEGER PRIMARY KEY AUTOINCREMENT
) STRICT;
CREATE UNIQUE INDEX jobs_by_key ON jobs (kind, key);
CREATE INDEX jobs_by_due ON jobs (status, due_ms);
CREATE INDEX jobs_by_destination ON jobs (kind, destination, status, due_ms);
CREATE INDEX jobs_by_ordering_key ON jobs (ordering_key);
CREATE INDEX jobs_by_subject ON jobs (subject_id, kind);

-- Where outbound webhooks go.
CREATE TABLE webhook_endpoints (
    name TEXT PRIMARY KEY,
    url TEXT NOT NULL,
    events TEXT NOT NULL,
    is_paused INTEGER NOT NULL,
    secret BLOB NOT NULL,
    previous_secret BLOB,
    previous_until_ms INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- Stock reserved for quotes and orders.
CREATE TABLE stock_reservations (
    thread BLOB NOT NULL,
    sku TEXT NOT NULL,
    location TEXT NOT NULL,
    quantity_milli INTEGER NOT NULL,
    expires_at_ms INTEGER NOT NULL,
    is_unsecured INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (thread, sku, location)
) STRICT, WITHOUT ROWID;
CREATE INDEX stock_reservations_by_sku ON stock_reservations (sku, location, expires_at_ms);
CREATE INDEX stock_reservations_unsecured
    ON stock_reservations (sku, expires_at_ms, quantity_milli, is_unsecured) WHERE is_unsecured = 1;

-- Orders that await processing.
CREATE TABLE deferred_orders (
    thread BLOB PRIMARY KEY,
    since_ms INTEGER NOT NULL,
    recovered_seq INTEGER
) STRICT, WITHOUT ROWID;

-- The maximum total and delivery details that a buyer approved at checkout.
CREATE TABLE price_limits (
    thread BLOB PRIMARY KEY,
    cart_id BLOB NOT NULL,
    max_total_minor INTEGER NOT NULL,
    currency TEXT NOT NULL,
    shipping_method TEXT NOT NULL,
    private TEXT NOT NULL,
    collector_id BLOB,
    payment_method TEXT NOT NULL,
    min_payment_days INTEGER NOT NULL
) STRICT;

-- Offers at negotiated prices that this member has made.
CREATE TABLE offers (
    id BLOB PRIMARY KEY,
    terms TEXT NOT NULL,
    until_ms INTEGER NOT NULL,
    buyer BLOB NOT NULL,
    request_thread BLOB,
    order_thread BLOB
) STRICT;
CREATE INDEX offers_by_request ON offers (request_thread);

-- The places that sales take on this member's delivery and pickup days.
CREATE TABLE delivery_bookings (
    thread BLOB PRIMARY KEY,
    method TEXT NOT NULL,
    day TEXT NOT NULL,
    is_unsecured INTEGER NOT NULL
) STRICT;
CREATE INDEX delivery_bookings_by_day ON delivery_bookings (method, day);

-- Hashes of the payment details that this seller has emailed, with their recipients.
CREATE TABLE payment_emails (
    digest BLOB PRIMARY KEY,
    thread BLOB NOT NULL
) STRICT;
CREATE INDEX payment_emails_by_thread ON payment_emails (thread);

-- The sales that count toward a discount code's usage limit.
CREATE TABLE discount_uses (
    thread BLOB PRIMARY KEY,
    code TEXT NOT NULL
) STRICT;
CREATE INDEX discount_uses_by_code ON discount_uses (code);

-- Notifications that have not been seen on their page.
CREATE TABLE notifications (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    thread BLOB NOT NULL,
    side TEXT NOT NULL,
    event_kind TEXT NOT NULL,
    at_ms INTEGER NOT NULL
) STRICT;
CREATE INDEX notifications_by_thread ON notifications (thread, side);

-- Encrypted order links of guests.
CREATE TABLE guest_links (
    cart_id BLOB PRIMARY KEY,
    ciphertext BLOB NOT NULL
) STRICT, WITHOUT ROWID;

-- Saved replies to customers.
CREATE TABLE saved_replies (
    name TEXT PRIMARY KEY,
    text TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- This member's sales and purchases, for the treasury.
CREATE TABLE treasury_sales (
    sale_id BLOB PRIMARY KEY,
    thread BLOB NOT NULL,
    month INTEGER NOT NULL,
    currency TEXT NOT NULL,
    counterparty BLOB NOT NULL,
    published INTEGER NOT NULL,
    sale BLOB NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX treasury_sales_by_thread ON treasury_sales (thread);
CREATE INDEX treasury_sales_by_account ON treasury_sales (month, currency, counterparty);
CREATE INDEX treasury_sales_by_unpublished ON treasury_sales (month) WHERE published = 0;

-- Monthly totals that each member published, per trading partner.
CREATE TABLE treasury_accounts (
    member_id BLOB NOT NULL,
    month INTEGER NOT NULL,
    currency TEXT NOT NULL,
    counterparty BLOB NOT NULL,
    entry BLOB NOT NULL,
    PRIMARY KEY (month, member_id, currency, counterparty)
) STRICT, WITHOUT ROWID;
CREATE INDEX treasury_accounts_by_member ON treasury_accounts (member_id);

-- The collection root from which each member's treasury_accounts rows were read.
CREATE TABLE treasury_roots (
    member_id BLOB PRIMARY KEY,
    root BLOB NOT NULL
) STRICT, WITHOUT ROWID;

-- Monthly totals per member, derived from treasury_accounts.
CREATE TABLE treasury_totals (
    month INTEGER NOT NULL,
    member_id BLOB NOT NULL,
    currency TEXT NOT NULL,
    sold_minor INTEGER NOT NULL,
    bought_minor INTEGER NOT NULL,
    fee_minor INTEGER NOT NULL,
    guest_sales_minor INTEGER NOT NULL,
    guest_fee_minor INTEGER NOT NULL,
    shares_fee_minor INTEGER NOT NULL DEFAULT 0,
    group_buy_fee_minor INTEGER NOT NULL DEFAULT 0,
    supplier_fee_minor INTEGER NOT NULL DEFAULT 0,
    guest_purchases_minor INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (month, member_id, currency)
) STRICT, WITHOUT ROWID;

-- Pairs of members whose monthly totals disagree.
CREATE TABLE treasury_discrepancies (
    month INTEGER NOT NULL,
    currency TEXT NOT NULL,
    seller BLOB NOT NULL,
    buyer BLOB NOT NULL,
    PRIMARY KEY (month, currency, seller, buyer)
) STRICT, WITHOUT ROWID;

-- Disputed trades for which this member, as treasurer, has requested proof.
CREATE TABLE treasury_audits (
    month INTEGER NOT NULL,
    currency TEXT NOT NULL,
    seller BLOB NOT NULL,
    buyer BLOB NOT NULL,
    audit_id BLOB NOT NULL,
    deadline_ms INTEGER NOT NULL,
    proven BLOB,
    PRIMARY KEY (month, currency, seller, buyer)
) STRICT, WITHOUT ROWID;

-- Emails to unconfirmed addresses, for their quotas. job_id is 0 until the email is sent.
CREATE TABLE email_reservations (
    id INTEGER PRIMARY KEY,
    purpose TEXT NOT NULL,
    address_key TEXT NOT NULL,
    sender TEXT NOT NULL,
    at_ms INTEGER NOT NULL,
    job_id INTEGER NOT NULL
) STRICT;
CREATE INDEX email_reservations_by_purpose ON email_reservations (purpose, at_ms);

-- Whether a guest has agreed to email about a checkout or a goal room.
CREATE TABLE email_subscriptions (
    id BLOB PRIMARY KEY,
    address_key TEXT NOT NULL,
    consent INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- Addresses whose owners do not want to be asked for consent.
CREATE TABLE email_blocks (
    address_key TEXT PRIMARY KEY,
    until_ms INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- Imported postal code areas, once for each key by which they are found.
CREATE TABLE places (
    search_key TEXT NOT NULL,
    country TEXT NOT NULL,
    postcode TEXT NOT NULL,
    name TEXT NOT NULL,
    region TEXT NOT NULL,
    lat_e7 INTEGER NOT NULL,
    lon_e7 INTEGER NOT NULL,
    PRIMARY KEY (search_key, country, postcode, name, region)
) STRICT, WITHOUT ROWID;

-- Buyers' reports about listings.
CREATE TABLE listing_reports (
    id BLOB PRIMARY KEY,
    member_id BLOB NOT NULL,
    sku TEXT NOT NULL,
    title TEXT NOT NULL,
    category TEXT NOT NULL,
    explanation TEXT NOT NULL,
    name TEXT NOT NULL,
    email TEXT NOT NULL,
    language TEXT NOT NULL,
    created_ms INTEGER NOT NULL,
    status TEXT NOT NULL,
    decided_ms INTEGER,
    decision_reason TEXT NOT NULL
) STRICT;

-- When the last quote reservation expires, per requester and SKU.
CREATE TABLE quote_reservations (
    requester BLOB NOT NULL,
    sku TEXT NOT NULL,
    expires_at_ms INTEGER NOT NULL,
    PRIMARY KEY (requester, sku)
) STRICT, WITHOUT ROWID;
"""
