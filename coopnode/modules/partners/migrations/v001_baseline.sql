-- The newest proved state of each partner.
CREATE TABLE partner_states (
    coop_id BLOB PRIMARY KEY,
    name TEXT NOT NULL,
    slot INTEGER NOT NULL,
    voted_for BLOB NOT NULL,
    checked_at_ms INTEGER NOT NULL
) STRICT;

-- The URLs and hex co-op IDs that this operator has disabled.
CREATE TABLE partner_blocks (target TEXT PRIMARY KEY) STRICT;

-- The partners' sellers that buyers have been shown, by the ID under which they are reported and hidden here.
CREATE TABLE partner_sellers (
    local_id BLOB PRIMARY KEY,
    coop_id BLOB NOT NULL,
    member_id BLOB NOT NULL,
    name TEXT NOT NULL
) STRICT;
