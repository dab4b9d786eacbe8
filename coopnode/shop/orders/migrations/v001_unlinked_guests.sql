CREATE INDEX orders_unlinked ON orders (side, cart_id, updated_at_ms) WHERE side = 'guest' AND cart_id IS NULL;
