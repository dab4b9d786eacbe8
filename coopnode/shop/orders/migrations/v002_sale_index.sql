-- What sales are filtered by. A table of its own, because release 0.3 cannot write to `orders` with further columns.
CREATE TABLE sale_index (
    thread BLOB NOT NULL PRIMARY KEY,
    day TEXT NOT NULL,
    method TEXT NOT NULL,
    place TEXT NOT NULL,
    skus TEXT NOT NULL,
    sold_lines TEXT NOT NULL,
    ordered_by TEXT NOT NULL,
    deposit_skus TEXT NOT NULL
) STRICT;
CREATE INDEX sale_index_by_day ON sale_index (day, method);
CREATE INDEX sale_index_with_deposits ON sale_index (ordered_by) WHERE deposit_skus <> '';
