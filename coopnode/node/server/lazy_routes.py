"""Groups of routes, and other code, that is imported when the first request for it arrives."""

from __future__ import annotations

import asyncio
import re
import threading
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from typing import Any, Generic, NoReturn, TypeVar

from aiohttp import web

from coopnode.common.gil import sharing_gil

T = TypeVar("T")
_loading_lock = threading.Lock()
"""Groups share services, which must be created only once."""


class Lazy(Generic[T]):
    """The result of *load*, which runs once and may take hundreds of milliseconds, as imports do."""

    def __init__(self, load: Callable[[], T]) -> None:
        self._load = load
        self._value: T | None = None

    async def get(self) -> T:
        """Return the result. Other requests go on while it is loaded."""
        return await asyncio.to_thread(self.get_blocking) if self._value is None else self._value

    def get_blocking(self) -> T:
        """Return the result, loading it on the calling thread."""
        with _loading_lock:
            if self._value is None:
                with sharing_gil():
                    self._value = self._load()
            return self._value


class LazyRoutes(web.AbstractResource):
    """The routes that *create_routes* returns, all of whose paths start with one of *prefixes*.

    The application's own routes are tried first, and then the groups in the order in which they were registered.
    *create_routes* runs on a worker thread. While *condition* returns False, the routes do not exist.
    A `*` in a prefix stands for one path segment, and a final `$` for the end of the path.
    """

    def __init__(
        self,
        prefixes: Sequence[str],
        create_routes: Callable[[], Iterable[web.AbstractRouteDef]],
        condition: Callable[[], Awaitable[bool]] | None = None,
    ) -> None:
        super().__init__()
        self._prefixes = re.compile("|".join(map(re.escape, prefixes)).replace(r"\*", "[^/]+").replace(r"\$", "$"))
        roots = (root for root in ("/admin", "/api") if all(re.match(f"{root}[/$]", path) for path in prefixes))
        self._section = next(roots, "/")
        if len(prefixes) == 1 and re.fullmatch(r"[^*]+[/$]", prefixes[0]):
            self._section = prefixes[0][:-1]
        self._create_routes = create_routes
        self._condition = condition
        self._router = Lazy(self._create_router)

    def _create_router(self) -> web.UrlDispatcher:
        router = web.UrlDispatcher()
        router.add_routes(self._create_routes())
        return router

    async def resolve(self, request: web.Request) -> tuple[web.UrlMappingMatchInfo | None, set[str]]:
        """Return the matching route, or else the methods that the request's path allows."""
        if not self._prefixes.match(request.rel_url.path_safe) or (self._condition and not await self._condition()):
            return None, set()
        match = await (await self._router.get()).resolve(request)
        if isinstance(match.http_exception, web.HTTPMethodNotAllowed):
            return None, match.http_exception.allowed_methods
        return None if match.http_exception is not None else match, set()

    def __iter__(self) -> Iterator[web.AbstractRoute]:
        return iter(self._router.get_blocking().routes())

    def __len__(self) -> int:
        return len(self._router.get_blocking().routes())

    @property
    def canonical(self) -> str:
        """The path under which the router asks this group, so that a request passes few groups."""
        return self._section

    def raw_match(self, path: str) -> bool:
        """Return False: no route can be added to the group from outside."""
        return False

    def get_info(self) -> Any:
        """Return no details."""
        return {}

    def url_for(self, **kwargs: str) -> NoReturn:
        """Raise TypeError: a group has no URL."""
        raise TypeError("a group of routes has no URL")

    def add_prefix(self, prefix: str) -> NoReturn:
        """Raise TypeError: a group cannot be part of a sub-application."""
        raise TypeError("a group of routes cannot be moved")
