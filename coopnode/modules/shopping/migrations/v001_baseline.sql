-- Shopping lists.
CREATE TABLE shopping_lists (
    name TEXT PRIMARY KEY,
    encoded TEXT NOT NULL,
    updated_at_ms INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The product last chosen for a shopping list line, by a buyer or by the member (account 0).
CREATE TABLE shopping_preferences (
    account_id INTEGER NOT NULL,
    line_key TEXT NOT NULL,
    preference TEXT NOT NULL,
    seq INTEGER NOT NULL,
    PRIMARY KEY (account_id, line_key)
) STRICT;

-- The lists in buyers' accounts, encoded as in their links.
CREATE TABLE buyer_lists (
    account_id INTEGER NOT NULL,
    name TEXT NOT NULL,
    encoded TEXT NOT NULL,
    updated_at_ms INTEGER NOT NULL,
    PRIMARY KEY (account_id, name)
) STRICT;
