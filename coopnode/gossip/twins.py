"""Two live nodes of one member, as after a copied disk: how their peers find them, and what they believe of it.

The thing to understand: a second run of a member may have come because the first has died, so that one is asked first.
And nobody stops because a peer says so, or one liar could stop every shop: a twin is shown by what it has signed.
Specification, section 9.7.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable
from typing import Concatenate, ParamSpec, Protocol, TypeVar

from coopnode.core import Core
from coopnode.gossip.link import Link
from coopnode.store import Tables, lives
from protocol import twins
from protocol.errors import Reason, Refused
from protocol.messages import Ping, Pong, Twin

P = ParamSpec("P")
T = TypeVar("T")
log = logging.getLogger(__name__)
PROBE_SECONDS = 5.0
"""How long an older link of the same member may take to show that it is alive."""


class Home(Protocol):
    """What is needed of the node."""

    @property
    def core(self) -> Core:
        """The node's rules and store."""

    async def read(self, function: Callable[Concatenate[Tables, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run on a reader thread."""

    async def halt(self, why: str, instance: bytes) -> None:
        """Stop publishing: there is a twin, of this *instance*."""


class Twins:
    """Keeps one link a member, and hears of own twins."""

    def __init__(self, home: Home) -> None:
        self._home = home
        self._pongs: dict[int, asyncio.Event] = {}

    async def is_the_only_one(self, link: Link, others: Iterable[Link]) -> bool:
        """Tell apart a second link of one run, a run that has died, and a twin; return whether *link* goes on."""
        for other in others:
            if other is link or other.peer != link.peer or not other.is_open:
                continue
            if other.instance == link.instance:
                # Both sides dialed: the link that the lower member id has dialed stays.
                we_dialed_lower = self._home.core.member_id < (link.peer or b"")
                loser = link if (link.url is not None) != we_dialed_lower else other
                loser.close(None, "there is a link already")
                return loser is not link
            if await self.is_alive(other):
                log.warning("two live nodes speak for member %s", (link.peer or b"").hex())
                for twin, its_other in ((link, other), (other, link)):
                    twin.send(Twin(its_other.instance or bytes(lives.NAME_BYTES), its_other.session.shown))
                return True
            other.close(Reason.TIMED_OUT, "another run of this node has come")
        return True

    async def is_alive(self, link: Link) -> bool:
        """Ask a peer whether it is there, and wait for the answer to this very question."""
        nonce = int.from_bytes(self._home.core.world.random_bytes(6), "big")
        heard = self._pongs[nonce] = asyncio.Event()
        link.send(Ping(nonce))  # the answer to an older ping may still come from a run that has died
        try:
            async with asyncio.timeout(PROBE_SECONDS):
                return await heard.wait()
        except TimeoutError:
            return False
        finally:
            del self._pongs[nonce]

    def hear(self, pong: Pong) -> None:
        """Take an answer."""
        if pong.nonce in self._pongs:
            self._pongs[pong.nonce].set()

    async def learn(self, link: Link, told: Twin) -> None:
        """Stop publishing if a peer shows that another live node has signed with our key."""
        core = self._home.core
        try:
            instance = twins.instance_shown(told.proof, core.need_membership().coop_id, core.keys.identity)
        except Refused as refused:
            log.info("%r says that this node has a twin, and does not show it: %s", link, refused)
            return
        # An earlier run of our own is none, whoever has kept what it had signed.
        # And a twin counts once: else a slow peer, or one that has kept the proof, would undo each takeover.
        if instance not in await self._home.read(_settled):
            await self._home.halt("another node of this member is connected to the others", instance)


def _settled(tables: Tables) -> set[bytes]:
    return lives.known(tables.meta, lives.RUNS) | lives.known(tables.meta, lives.TWINS)
