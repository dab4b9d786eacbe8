"""Inventory feeds: keep the member's catalog in sync with an external system.

A feed's source is a file, a directory, a URL or a shop API. Only changes are published, and destructive changes need
the seller's confirmation.
"""

from coopnode.inventory.feeds import operations
from coopnode.inventory.feeds.scheduler import FeedScheduler

__all__ = ["RUNNING_NODE_OPERATIONS", "FeedScheduler", "operations"]

RUNNING_NODE_OPERATIONS = ("feed.run", "feed.accept", "feed.sold")
"""Operations that require a running node."""
