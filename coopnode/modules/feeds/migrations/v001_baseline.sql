-- Import feeds and their schedules.
CREATE TABLE feeds (
    name TEXT PRIMARY KEY,
    settings TEXT NOT NULL,
    secret BLOB,
    paused INTEGER NOT NULL,
    next_run_ms INTEGER NOT NULL,
    failures INTEGER NOT NULL,
    source_version TEXT NOT NULL,
    last_error TEXT,
    pending_confirmation TEXT
) STRICT;

-- The feed that owns each record, and the record's ID in the source system.
CREATE TABLE feed_records (
    collection TEXT NOT NULL,
    key BLOB NOT NULL,
    feed TEXT NOT NULL,
    remote_id TEXT NOT NULL DEFAULT '',
    PRIMARY KEY (collection, key)
) STRICT, WITHOUT ROWID;
CREATE INDEX feed_records_by_feed ON feed_records (feed, collection);

-- Log of feed runs.
CREATE TABLE feed_runs (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    feed TEXT NOT NULL,
    created_ms INTEGER NOT NULL,
    report TEXT NOT NULL
) STRICT;
CREATE INDEX feed_runs_by_feed ON feed_runs (feed, id);

-- Sales to report to source systems.
CREATE TABLE feed_sales (
    reference TEXT PRIMARY KEY,
    feed TEXT NOT NULL,
    remote_id TEXT NOT NULL,
    sku TEXT NOT NULL,
    location TEXT NOT NULL,
    quantity_change INTEGER NOT NULL,
    sold_at_ms INTEGER NOT NULL,
    status TEXT NOT NULL,
    settled_ms INTEGER NOT NULL,
    remaining_stock TEXT NOT NULL,
    last_error TEXT
) STRICT;
CREATE INDEX feed_sales_by_feed ON feed_sales (feed, status);
