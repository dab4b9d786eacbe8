-- The quantity that a file last stated for a stock record that has had sales since.
CREATE TABLE feed_baselines (
    key BLOB PRIMARY KEY,
    feed TEXT NOT NULL,
    quantity_milli INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
