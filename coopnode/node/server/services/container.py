"""The services that the pages, the API and the control socket share."""

from __future__ import annotations

import threading
from collections.abc import Callable
from functools import cached_property
from typing import TYPE_CHECKING, Any, TypeVar

from coopnode.node.runtime.node_runtime import NodeRuntime

if TYPE_CHECKING:
    from coopnode.node.catalog.search_service import SearchService

T = TypeVar("T")


class WebServices:
    """Creates each service on first use."""

    def __init__(self, node: NodeRuntime) -> None:
        self.node = node
        self.cache = node.catalog_cache
        self._services: dict[object, Any] = {}
        self._lock = threading.RLock()  # routes are created on worker threads

    def get(self, create: Callable[[WebServices], T]) -> T:
        """Return the one result of *create*, usually a service's class."""
        with self._lock:
            if create not in self._services:
                self._services[create] = create(self)
            service: T = self._services[create]
            return service

    @cached_property
    def search(self) -> SearchService:
        """Searches the co-op's catalogs."""
        from coopnode.node.catalog.search_service import SearchService

        return SearchService(self.node.indexer, self.node.context)
