"""The aiohttp application of a node, and the life of a node's process.

Nothing here looks at the Host header or at cookies, and nothing needs to: whatever a browser can
ask for is public and changes nothing. The one door that takes something, `/coop/v1/applications`, wants
signed MessagePack under a type that no form sends and no script may send across sites. The websocket at
`/gossip/v1` does not look at Origin: without a member's key nobody gets past its handshake.
"""

from __future__ import annotations

import asyncio
import gc
import logging
from collections.abc import Awaitable, Callable
from functools import partial

import aiohttp
from aiohttp import web
from aiohttp.typedefs import Middleware

from coopnode import highwater, spare
from coopnode.catalog.shelf import Memory
from coopnode.core import Core
from coopnode.hosting.keeper import Keeper
from coopnode.node import Node
from coopnode.server import (
    api,
    baskets,
    coop,
    decisions,
    envelope,
    hosted,
    kept,
    lists,
    pictures,
    post,
    probes,
    products,
    pushes,
    rooms,
    signposts,
    storefronts,
    streams,
    verifier,
)
from coopnode.server.connections import watched_runner
from coopnode.server.control import Control
from coopnode.server.crew import Crew
from coopnode.server.ending import FINISH_SECONDS, Ending, last_answer, let_go
from coopnode.server.errands import Errands
from coopnode.server.listening import Door
from coopnode.server.pages import site
from coopnode.server.readiness import READINESS, Readiness
from coopnode.server.reminding import keep_reminding
from coopnode.server.till import Till
from coopnode.server.traffic import Traffic
from coopnode.server.turns import judged, lanes, leave_lane, turns
from coopnode.server.vitals import Pulse
from coopnode.store import DiskError
from protocol.limits import MAX_MESSAGE_BYTES
from protocol.session import Role

log = logging.getLogger(__name__)
ERRANDS = web.AppKey("errands", Errands)
PULSE = web.AppKey("pulse", Pulse)
Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


def make_app(node: Node, crew: Crew | None = None, keeper: Keeper | None = None) -> web.Application:
    """Return the public application: gossip, co-op files, API and pages.

    A *crew* answers a part of what is asked; the sellers that *keeper* keeps have their pages here too.
    """
    memory = Memory()
    errands, till = Errands(node, memory), Till(node, memory)
    hosting = hosted.Hosted(node, keeper)
    traffic, readiness = Traffic(), Readiness(node)
    pulse = Pulse(node, traffic, readiness)
    wrapping: list[Middleware] = [
        traffic.noting(),
        lanes(),
        envelope.speak,
        envelope.limits(node),
        envelope.problems,
        envelope.address,
        envelope.finish,
        hosting.at_own_addresses(),
        kept.give_again(node, kept.Kept()),
        turns(node),
    ]
    if crew is not None:
        wrapping.append(crew.passing_on())
        pulse.workers = lambda: crew.ready
    app = web.Application(client_max_size=envelope.MAX_BODY_BYTES, middlewares=wrapping)
    app.on_response_prepare.append(envelope.mark)
    app.on_response_prepare.append(leave_lane)
    app.on_response_prepare.append(last_answer)
    app.on_cleanup.append(errands.close)
    app.cleanup_ctx.append(traffic.keep_time)
    app[ERRANDS], app[PULSE], app[READINESS] = errands, pulse, readiness
    app.router.add_get("/gossip/v1", _gossip(node))
    app.router.add_routes(coop.routes(node))
    app.router.add_routes(pushes.routes(node))
    app.router.add_routes(list(post.routes(node)))
    app.router.add_routes(list(api.routes(node, memory)))
    app.router.add_routes(list(products.routes(node, memory)))
    app.router.add_routes(list(lists.routes(node, memory, errands)))
    app.router.add_routes(list(baskets.routes(node, memory, till)))
    app.router.add_routes(list(rooms.routes(node, till)))
    app.router.add_routes(list(storefronts.routes(node, memory)))
    app.router.add_routes(list(streams.routes(node, memory)))
    app.router.add_routes(list(decisions.routes(node, memory)))
    app.router.add_routes(list(signposts.routes(node, memory)))
    app.router.add_routes(list(pictures.routes(node, memory)))
    app.router.add_routes(list(site.routes(node, memory, errands, till)))
    app.router.add_routes(verifier.routes())
    app.router.add_routes(list(probes.routes(node, readiness, pulse)))
    app.router.add_routes(hosting.routes())
    return app


def make_runner(
    node: Node, crew: Crew | None = None, keeper: Keeper | None = None, *, finish_s: float = 2
) -> web.AppRunner:
    """Return what runs the public application. At its end answers under way have *finish_s* to get to theirs."""
    return watched_runner(make_app(node, crew, keeper), node.core.config, node.core.world, finish_s)


async def serve(core: Core, *, on_ready: Callable[[Node], None] | None = None) -> Door | None:
    """Run a node until it is told to stop. Raises NodeError when it cannot begin.

    Returns the open door where the node shall start again.
    """
    # Replication makes and drops millions of small lists and maps, none of them in a ring: with the
    # default of 700 the collector looks through them for nothing, again and again.
    gc.set_threshold(20_000, 20, 50)
    node, ending = Node(core), Ending()
    crew, keeper = Crew(node), Keeper(core.folder, core.world)
    runner = make_runner(node, crew, keeper, finish_s=FINISH_SECONDS)
    await runner.setup()
    door = Door(runner)
    control = Control(node, ending, runner.app[ERRANDS], keeper, runner.app[PULSE])
    aside: list[asyncio.Task[None]] = []
    try:
        url = await door.open_as_before(core)
        await node.start(url)
        crew.start()
        await control.start(core.folder)
        keeper.start(core.config.public_url or node.here_url, core.config.sellers_url)
        aside += (
            asyncio.create_task(keep_reminding(node), name="reminding"),
            asyncio.create_task(spare.keep(core.folder), name="spare"),
        )
        ending.listen()
        if on_ready is not None:
            on_ready(node)
        await ending.wait(node)
        if ending.is_stale:  # first of all: whatever ends this process on its way out, the next one must know
            highwater.doubt(core.folder.high_water)
    finally:
        # Nobody new comes in, who is being answered is answered, and only then the node lets go of what it needs to.
        runner.app[READINESS].is_ending = True
        await door.close(keep=ending.again)
        for one in aside:
            one.cancel()
        await asyncio.gather(*aside, return_exceptions=True)
        await node.part()
        await let_go(runner)
        await runner.cleanup()
        await keeper.stop()
        await control.stop(core.folder)
        await crew.stop()
        await node.stop()
    return door if ending.again else None


def _gossip(node: Node) -> Handler:
    async def gossip(request: web.Request) -> web.StreamResponse:
        """Take a websocket from another member's node."""
        node.core.need_membership()
        socket = web.WebSocketResponse(max_msg_size=MAX_MESSAGE_BYTES + 1024, compress=False, timeout=2)
        await socket.prepare(request)
        try:
            await node.gossiper.run_link(socket, Role.LISTENER, None, welcome=partial(judged, request))
        except (ConnectionError, aiohttp.ClientError, DiskError) as error:
            log.debug("a link broke: %s", error)
        except Exception:
            # Not for `envelope.problems`: the socket is a websocket by now, and no place for an HTTP answer.
            log.exception("a link failed")
        return socket

    return gossip
