"""How many connections one caller may open and hold, and for how long one is kept that gives and takes nothing.

Never looks at what is asked. The web server underneath waits for ever for the rest of a body and for a reader who does
not read, and takes any number of connections. The thing to understand: nothing is measured while bytes flow. Once a
second somebody looks at all connections and ends those that have not moved, and those that are one too many: first
the ones on which nothing is asked, from the caller that holds the most. And who opens one after the other is not let in
at all, before anything is read: that costs a hundredth of an answer, even if the answer is a refusal. Who goes on all
the same is not heard for a while.
"""

from __future__ import annotations

import asyncio
import resource
from collections import OrderedDict, defaultdict
from collections.abc import AsyncIterator, Callable, Iterable
from dataclasses import dataclass
from functools import lru_cache

from aiohttp import web
from aiohttp.typedefs import Middleware

from coopnode.config import Config, networks
from coopnode.server.envelope import Handler
from coopnode.server.limiting import MOST_CALLERS, PROXIES, Networks, is_near, network, speaks_for_others
from coopnode.world import World
from protocol.quota import Bucket

MAX_LINE_BYTES = 128 * 1024
"""Of a request line: long enough that who writes too much is told so in words."""
IDLE_SECONDS = 75
"""For the next request, and for the whole head of the first. Longer than proxies keep a connection that they reuse."""
PATIENCE_MS = 30_000
"""A body that does not grow for so long, and an answer of which nothing is taken, end the connection."""
LEAST_BYTES = 8 * 1024
"""A body must grow by so much meanwhile, unless it is whole: a byte now and then is no body."""
MOST_OF_ONE = 100
"""Connections of one caller. A browser holds six, and a household or an office is one caller."""
MOST = 4_000
"""Of all callers, where the machine lets a process open twice as many files."""
LOOK_SECONDS = 1.0
MOST_KNOCKS = 100
"""Connections of one caller that are refused in vain; then the port does not hear it any more."""
AWAY_MS = 10_000
"""For so long, and within so long its refusals are counted."""


@dataclass(slots=True)
class Seen:
    """How one connection was when something moved last."""

    caller: str | None
    at_ms: int
    request: web.Request | None = None
    read_bytes: int = 0
    unsent_bytes: int = 0


@dataclass(slots=True)
class Comer:
    """Who opens connections."""

    left: Bucket
    """How many more it may open."""
    since_ms: int
    refused: int = 0


class Connections:
    """All connections of one node's public port."""

    def __init__(self, world: World, most_of_one: int = MOST_OF_ONE, most: int = MOST) -> None:
        self.proxies: Networks = ()
        """Who speaks for many, beside this machine."""
        self.a_minute = 0
        """So many a caller may open, and at once no more than it may hold; 0 is no bound."""
        self.turn_away: Callable[[Iterable[str]], None] = lambda _: None
        """Tells the port whom it must not hear."""
        self._comers: OrderedDict[str, Comer] = OrderedDict()
        self._away: dict[str, int] = {}
        """By caller: until when the port does not hear it."""
        self._world = world
        self._most_of_one = most_of_one
        files = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
        self._most = most if files == resource.RLIM_INFINITY else min(most, files // 2)
        self._asked: dict[web.RequestHandler, web.Request] = {}
        self._seen: dict[web.RequestHandler, Seen] = {}

    def lets_in(self, address: str) -> bool:
        """Whether *address* may open one more connection now."""
        caller = _caller(address, self.proxies) if self.a_minute else None
        if caller is None:
            return True
        now_ms = self._world.steady_ms()
        comer = self._comers.pop(caller, None) or Comer(Bucket(self.a_minute, self._most_of_one, now_ms), now_ms)
        self._comers[caller] = comer  # behind the others
        if len(self._comers) > MOST_CALLERS:
            self._comers.popitem(last=False)
        if not comer.left.take(now_ms, 1):
            return True
        if now_ms - comer.since_ms > AWAY_MS:
            comer.since_ms, comer.refused = now_ms, 0
        if is_near(address):
            return False  # a proxy whom nobody has named speaks for all buyers
        comer.refused += 1
        if comer.refused >= MOST_KNOCKS and caller not in self._away:
            self._away[caller] = now_ms + AWAY_MS
            self.turn_away(self._away)
        return False

    def hear_again(self) -> None:
        """Let those knock again who have been away for long enough."""
        now_ms = self._world.steady_ms()
        over = [caller for caller, until_ms in self._away.items() if until_ms <= now_ms]
        for caller in over:
            del self._away[caller]
            self._comers.pop(caller, None)
        if over:
            self.turn_away(self._away)

    def noting(self) -> Middleware:
        """Return what notes on which connections something is asked."""

        @web.middleware
        async def note(request: web.Request, handler: Handler) -> web.StreamResponse:
            connection = request.protocol
            self._asked[connection] = request
            try:
                return await handler(request)
            finally:
                self._asked.pop(connection, None)

        return note

    async def keep_looking(self, server: Callable[[], web.Server | None]) -> None:
        """Look at the connections of a server once a second, until cancelled."""
        while True:
            await asyncio.sleep(LOOK_SECONDS)
            self.hear_again()
            found = server()
            if found is not None:
                self.look(found.connections)

    def look(self, connections: Iterable[web.RequestHandler]) -> int:
        """End the connections that stand still and those that are too many; return how many. The oldest come first."""
        now_ms = self._world.steady_ms()
        before, self._seen = self._seen, {}
        held: defaultdict[str | None, list[web.RequestHandler]] = defaultdict(list)
        ended = 0
        for one in connections:
            if one.transport is None:
                continue
            seen = before.get(one) or Seen(_caller(_address(one), self.proxies), now_ms)
            if self._stands_still(one, one.transport, seen, now_ms):
                one.transport.abort()
                ended += 1
            else:
                self._seen[one] = seen
                held[seen.caller].append(one)
        for caller, some in held.items():
            # A proxy speaks for many.
            while caller is not None and len(some) > self._most_of_one:
                ended += self._end_one(some)
        for _ in range(sum(map(len, held.values())) - self._most):
            ended += self._end_one(max(held.values(), key=len))
        return ended

    def _stands_still(
        self, connection: web.RequestHandler, transport: asyncio.Transport, seen: Seen, now_ms: int
    ) -> bool:
        """Whether the other side has owed us something for too long: the rest of a body, or room for an answer."""
        request, unsent = self._asked.get(connection), transport.get_write_buffer_size()
        owes_body = request is not None and not request.content.is_eof()
        read = request.content.total_bytes if request is not None else 0
        moved = (
            request is not seen.request
            or (owes_body and read >= seen.read_bytes + LEAST_BYTES)
            or (not owes_body and unsent != seen.unsent_bytes)
        )
        if moved or not (owes_body or unsent):
            seen.at_ms, seen.request, seen.read_bytes, seen.unsent_bytes = now_ms, request, read, unsent
        return now_ms - seen.at_ms >= PATIENCE_MS

    def _end_one(self, some: list[web.RequestHandler]) -> int:
        """End the one that has waited longest for a question; where all are asked something, the latest."""
        one = next((one for one in some if one not in self._asked), some[-1])
        some.remove(one)
        self._seen.pop(one, None)
        if one.transport is not None:
            one.transport.abort()
        return 1


CONNECTIONS = web.AppKey("connections", Connections)


def watched_runner(app: web.Application, config: Config, world: World, finish_s: float) -> web.AppRunner:
    """Return what runs *app* on a port that anybody reaches. At its end answers under way have *finish_s*."""
    connections = app[CONNECTIONS] = Connections(world)
    app.middlewares.insert(0, connections.noting())
    connections.proxies = app[PROXIES] = networks(config.trusted_proxies)
    connections.a_minute = config.requests_a_minute
    runner = web.AppRunner(
        app,
        access_log=None,
        shutdown_timeout=finish_s,
        max_line_size=MAX_LINE_BYTES,
        keepalive_timeout=IDLE_SECONDS,
        auto_decompress=False,  # it would unpack even what is refused
    )

    async def look(_: web.Application) -> AsyncIterator[None]:
        looking = asyncio.create_task(connections.keep_looking(lambda: runner.server), name="connections")
        yield
        looking.cancel()
        await asyncio.gather(looking, return_exceptions=True)

    app.cleanup_ctx.append(look)
    return runner


@lru_cache(maxsize=MOST_CALLERS)
def _caller(address: str, proxies: Networks) -> str | None:
    """Return who opens connections from there; None for this machine and for proxies."""
    return None if speaks_for_others(address, proxies) else network(address)


def _address(connection: web.RequestHandler) -> str:
    peer = connection.peername
    return str(peer[0]) if isinstance(peer, tuple) else ""
