-- For a row of price_limits, the goods as the buyer saw them, as JSON. Requests made by release 0.3 have none.
CREATE TABLE seen_goods (
    thread BLOB PRIMARY KEY,
    seen_lines TEXT NOT NULL
) STRICT;
