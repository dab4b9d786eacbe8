-- The quantity that a file last stated for a stock record that has had sales since, and the stock that the feed has
-- set to zero because the file omits the product.
CREATE TABLE feed_baselines (
    key BLOB PRIMARY KEY,
    feed TEXT NOT NULL,
    quantity_milli INTEGER NOT NULL,
    withheld_milli INTEGER NOT NULL DEFAULT 0
) STRICT, WITHOUT ROWID;
