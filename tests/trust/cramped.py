"""A node whose caches are full after a few hundred rounds of a soak: `python -m tests.trust.cramped`, as `coopnode`.

The thing to understand: with their real bounds they fill for days, by tens of MB, and a leak would hide behind that.
Whatever still grows here is history, or a leak.
"""

from __future__ import annotations

from functools import lru_cache
from unittest.mock import patch

from coopnode.cli import main
from protocol import head, letters

SMALL: dict[str, object] = {
    "protocol.gossip.MAX_SEEN_ITEMS": 300,
    "protocol.gossip.MAX_RECENT_BYTES": 50_000,
    "coopnode.gossip.spreading.MAX_SEEN_ITEMS": 300,
    "coopnode.catalog.recent.Recent.__init__.__defaults__": ("", 100),
    "coopnode.catalog.shelf._read_head": lru_cache(32)(head.read),
    "coopnode.mail.mailbox._read_short": lru_cache(32)(letters.read),
    "coopnode.store.database.WRITER_CACHE_KB": 200,
    "coopnode.store.database.READER_CACHE_KB": 200,
}

if __name__ == "__main__":
    for name, small in SMALL.items():
        patch(name, small).start()  # fails where one has got another name
    main()
