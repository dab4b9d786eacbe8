"""A `coopnode` entry point with tiny caches, for soak tests: `python -m tests.faults.small_caches`.

Full-size caches grow by tens of MB over days, which would mask a leak. These fill within a few hundred rounds, so any
further growth is either history or a leak.
"""

from __future__ import annotations

from functools import lru_cache
from unittest.mock import patch

from coopnode.node.cli import main
from coopnode.protocol.catalog import head
from coopnode.protocol.messaging import messages
from coopnode.shop.orders import loading

CACHE_OVERRIDES: dict[str, object] = {
    "coopnode.protocol.p2p.plumtree.MAX_SEEN_ITEMS": 300,
    "coopnode.protocol.p2p.plumtree.MAX_RECENT_BYTES": 50_000,
    "coopnode.node.p2p.broadcast.MAX_SEEN_ITEMS": 300,
    "coopnode.node.catalog.change_feed.ChangeFeed.__init__.__defaults__": ("", 100),
    "coopnode.node.catalog.queries._parse_head": lru_cache(32)(head.decode_head),
    "coopnode.shop.orders.loading._replay_cached": lru_cache(8)(loading.replay_messages),
    "coopnode.node.p2p.messaging.send_receive._read_short": lru_cache(32)(messages.decode_direct_message),
    "coopnode.node.storage.database.WRITER_CACHE_KB": 200,
    "coopnode.node.storage.database.READER_CACHE_KB": 200,
}

if __name__ == "__main__":
    for name, small in CACHE_OVERRIDES.items():
        patch(name, small).start()  # Fails if a target has been renamed.
    main()
