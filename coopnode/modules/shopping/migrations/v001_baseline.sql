-- Shopping lists.
CREATE TABLE shopping_lists (
    name TEXT PRIMARY KEY,
    encoded TEXT NOT NULL,
    updated_at_ms INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The product last chosen for a shopping list line.
CREATE TABLE shopping_preferences (
    line_key TEXT PRIMARY KEY,
    preference TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- The lists in buyers' accounts, encoded as in their links.
CREATE TABLE buyer_lists (
    account_id INTEGER NOT NULL,
    name TEXT NOT NULL,
    encoded TEXT NOT NULL,
    updated_at_ms INTEGER NOT NULL,
    PRIMARY KEY (account_id, name)
) STRICT;
