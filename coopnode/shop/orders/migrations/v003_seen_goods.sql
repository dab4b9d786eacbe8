-- The goods as the buyer saw them, as JSON. Empty for earlier requests.
ALTER TABLE price_limits ADD COLUMN seen_lines TEXT NOT NULL DEFAULT '';
