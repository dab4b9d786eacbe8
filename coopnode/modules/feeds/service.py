"""Runs the feed scheduler on a node."""

from __future__ import annotations

from coopnode.modules.feeds.scheduler import FeedScheduler
from coopnode.node.runtime.module_services import ModuleService
from coopnode.node.runtime.node_runtime import NodeRuntime


class FeedService(ModuleService[NodeRuntime]):
    """Owns the node's feed scheduler."""

    def __init__(self, node: NodeRuntime) -> None:
        super().__init__(node)
        self.scheduler = FeedScheduler(node)

    def start(self) -> None:
        """Run due feeds until the node stops."""
        self.node.start_task("feeds", self.scheduler.run_forever)


def get_scheduler(node: NodeRuntime) -> FeedScheduler:
    """Return the node's scheduler, which starts on first use."""
    return node.services.get(FeedService).scheduler
