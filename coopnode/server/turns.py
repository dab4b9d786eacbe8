"""Callers take turns: who asks for much at once waits for itself, and the others not for it.

Never refuses anybody as long as few ask. The thing to understand: a caller has a few lanes for whatever it asks, so
that thousands of its questions never stand between another's question and its answer. Where a crowd of them waits, one
begins every few milliseconds and no more: even a refusal costs the event loop, and all callers share that one. For
searches all callers stand at one gate, the same as members' nodes do, with a line for each.
"""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack, ExitStack
from dataclasses import dataclass

from aiohttp import hdrs, web
from aiohttp.typedefs import Middleware

from coopnode.errors import NodeError
from coopnode.gossip.gate import AT_ONCE, Full, Gate
from coopnode.node import Node
from coopnode.server.envelope import Handler
from coopnode.server.limiting import caller_of
from protocol.scope import Replica

COSTLY = frozenset(
    (
        *("/", "/product/{number}", "/api/v1/products", "/api/v1/products/{number}", "/api/v1/listings"),
        *("/api/v1/proved/products", "/api/v1/proved/products/{number}", "/api/v1/proved/listings"),
    )
)
"""What searches."""
LANES = 8
"""Questions of one caller that are worked on at once. A browser asks six."""
SEARCHES = 1
"""Of these, searches: there are two readers, and one is always left to the others."""
MOST_IN_LINE = 200
"""Questions of one caller that wait for a lane: only a flood that comes through a proxy has so many."""
CROWD = 32
"""Questions of one caller that are here at once. A page with all its pictures, through a proxy, stays below it."""
PACE_SECONDS = 0.005
"""Between two questions of a crowd: more than anybody may ask in the long run, and a fraction of what a node can do."""
TOO_MUCH = "You have asked a lot in a short time. Wait a moment.\n"
LANE = web.RequestKey("lane", ExitStack)
MOST_WAITING = 256
"""All callers together. Beyond it the longest line gives way."""
OWN, PASSED_ON = 2 * AT_ONCE, 32
"""So many answers at once: twice as many as can be read, as each is written out as well; and of those that another
node makes, because this one keeps a part."""


@dataclass(frozen=True, slots=True)
class Caller:
    """A caller at the gate. It has one question on each connection, so its answers never pile up."""

    name: str | None
    is_full: bool = False

    async def drained(self) -> None:
        """Nothing waits to be taken."""


@dataclass(slots=True)
class Line:
    """What one caller asks now."""

    free: asyncio.Semaphore
    here: int = 0
    next_s: float = 0.0
    """When the next one of a crowd may begin, by the event loop's clock."""

    def leave(self) -> None:
        """Let the next question into the lane: at once, or when it is the crowd's time."""
        if self.here <= CROWD:
            self.free.release()
            return
        loop = asyncio.get_running_loop()
        self.next_s = max(loop.time(), self.next_s) + PACE_SECONDS
        loop.call_at(self.next_s, self.free.release)


class Lanes:
    """The lanes of all callers who are asking something now."""

    def __init__(self, each: int = LANES) -> None:
        self._each = each
        self._lines: dict[str, Line] = {}

    def is_full(self, caller: str) -> bool:
        """Whether so much of a caller waits that nothing more can."""
        return caller in self._lines and self._lines[caller].here >= self._each + MOST_IN_LINE

    async def enter(self, caller: str, lane: ExitStack) -> None:
        """Wait for a free lane of a caller, and keep it until *lane* is closed."""
        line = self._lines.setdefault(caller, Line(asyncio.Semaphore(self._each)))
        line.here += 1
        lane.callback(self._go, caller, line)
        await line.free.acquire()
        lane.callback(line.leave)
        # Else what needs no waiting would be done for a hundred connections before anybody else is looked at.
        await asyncio.sleep(0)

    def _go(self, caller: str, line: Line) -> None:
        line.here -= 1
        if not line.here:
            del self._lines[caller]


def lanes() -> Middleware:
    """Return what gives each caller its lanes; this machine has no bound."""
    found = Lanes()

    @web.middleware
    async def stay_in_lane(request: web.Request, handler: Handler) -> web.StreamResponse:
        caller = caller_of(request)
        if caller is None:
            return await handler(request)
        if hdrs.UPGRADE in request.headers:
            caller += " links"  # who holds them and says nothing must not stand before pages
        if found.is_full(caller):
            refused = web.Response(status=429, text=TOO_MUCH)
            refused.force_close()
            return refused  # as cheap as can be: no page, no language
        with ExitStack() as lane:
            await found.enter(caller, lane)
            request[LANE] = lane
            return await _answer(request, handler)

    return stay_in_lane


async def leave_lane(request: web.Request, response: web.StreamResponse) -> None:
    """Make room as soon as an answer begins: streams go on for long, and have bounds of their own.

    A websocket keeps its lane until its caller has turned out to be a member: `judged`.
    """
    if not isinstance(response, web.WebSocketResponse):
        judged(request)


def judged(request: web.Request) -> None:
    """Make room for the next question of this caller."""
    lane = request.get(LANE)
    if lane is not None:
        lane.close()


def turns(node: Node) -> Middleware:
    """Return what lets callers take turns."""
    gates: list[Gate[Caller]] = []
    searching = Lanes(SEARCHES)

    @web.middleware
    async def take_turns(request: web.Request, handler: Handler) -> web.StreamResponse:
        resource, caller = request.match_info.route.resource, caller_of(request)
        if resource is None or resource.canonical not in COSTLY:
            return await handler(request)
        is_full = node.core.scope.replica is Replica.FULL
        if not gates:
            at_once = OWN if is_full else PASSED_ON
            gates.append(Gate(node.core.world, at_once * (1 + node.core.config.workers), MOST_WAITING))
        try:
            async with AsyncExitStack() as turn:
                if caller is not None and is_full:
                    await searching.enter(caller, turn.enter_context(ExitStack()))
                await turn.enter_async_context(gates[0].turn(Caller(caller)))
                return await _answer(request, handler)
        except Full as full:
            raise NodeError(
                "Too many people are searching here at once. Try again in a few seconds.", status=503, problem="busy"
            ) from full

    return take_turns


async def _answer(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Answer now that it is this question's turn, unless its caller has gone meanwhile."""
    return web.Response() if request.transport is None else await handler(request)
