"""Telling people what happens while they are not looking: the owner of open votes and of orders, guests of theirs.

Never waits for anybody: a node does not notice whether an address answers. The thing to understand: a message is
remembered as sent when it has been taken, so a node that stops in between may send it once more, with the same `id`.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import aiohttp

from coopnode import speech
from coopnode.assembly import phrases
from coopnode.assembly.alarms import alarms, end_of_term
from coopnode.assembly.showing import Assembly
from coopnode.catalog.shelf import Json
from coopnode.core import Core
from coopnode.node import Node
from coopnode.server import bulletins
from coopnode.server.couriers import Courier, NotTaken, Reminder, couriers
from coopnode.store import Tables
from coopnode.store.notices import Told
from protocol.charter import DAY_MS
from protocol.roster import Roster

log = logging.getLogger(__name__)
SENT = {Told.POSTED: "reminded", Told.MAILED: "reminded by e-mail"}
"""Names in `meta`: ids of reminders of votes that were taken, of polls that are still open."""
VOTES_SECONDS, ORDERS_SECONDS = 60.0, 5.0
FIRST_RETRY_MS, LONGEST_RETRY_MS = 60_000, 3_600_000


@dataclass(frozen=True, slots=True)
class Source:
    """Where news comes from."""

    due: Callable[[Tables, Core, str, Told], list[Reminder]]
    note_sent: Callable[[Tables, Core, str, Told], None]
    look_seconds: float


def due(tables: Tables, core: Core, url: str, way: Told = Told.POSTED) -> list[Reminder]:
    """Return what the owner is to be told now: that its membership is asked for, and polls that lack its ballot."""
    held = core.membership
    if held is None:
        return []
    sent = _sent(tables, way)
    found = [one for one in _alarms(tables, core, url) if one.reminder_id not in sent]
    for poll in Assembly(tables, core).waiting_for_me():
        soon_ms = poll["closes_ms"] - DAY_MS
        kind, reminder_id = "opened", f"{poll['id']}.opened"
        if soon_ms > poll["opens_ms"] and core.world.now_ms() >= soon_ms:
            # A poll that is extended closes once more, and is worth another word.
            kind, reminder_id = "closes_soon", f"{poll['id']}.{poll['closes_ms']}"
        if reminder_id in sent:
            continue
        until, read_at = phrases.moment(poll["closes_ms"]), f"{url}/votes/{poll['id']}"
        body = {
            "id": reminder_id,
            "kind": kind,
            "text": f"{held.roster.name}: your vote on “{poll['title']}” is open until {until}. {read_at}",
            "coop": held.roster.name,
            "coop_id": held.coop_id.hex(),
            "member": core.member_id.hex(),
            "proposal": poll["id"],
            "title": poll["title"],
            "effect": poll["effect"]["text"],
            "opens_ms": poll["opens_ms"],
            "closes_ms": poll["closes_ms"],
        }
        found.append(Reminder(reminder_id, body))
    return found


def _alarms(tables: Tables, core: Core, url: str) -> Iterator[Reminder]:
    """Yield what does not wait for a ballot: that somebody asks for this membership, that the tellers' term ends."""
    held = core.need_membership()
    text, until_ms = end_of_term(held.roster, core.world.now_ms()), held.roster.elected_until_ms
    if text is not None:
        reminder_id = f"{until_ms}.tellers"
        whose = {"coop": held.roster.name, "coop_id": held.coop_id.hex(), "member": core.member_id.hex()}
        yield Reminder(reminder_id, {"id": reminder_id, "kind": "tellers", "text": f"{whose['coop']}: {text}", **whose})
    for one in alarms(tables, core):
        if one["proposal"] is not None:
            reminder_id = f"{one['proposal']}.alarm"
            body = {
                "id": reminder_id,
                "kind": "alarm",
                "text": f"{held.roster.name}: {one['text']} {url}/votes/{one['proposal']}",
                "coop": held.roster.name,
                "coop_id": held.coop_id.hex(),
                "member": core.member_id.hex(),
                "proposal": one["proposal"],
            }
            yield Reminder(reminder_id, body)


def note_sent(tables: Tables, core: Core, reminder_id: str, way: Told = Told.POSTED) -> None:
    """Remember that a reminder was taken, and forget those of polls that have ended."""
    state = core.need_membership().roster
    kept = {one for one in _sent(tables, way) if _is_current(tables, state, one)}
    tables.meta.set(SENT[way], " ".join(sorted(kept | {reminder_id})).encode())


def _is_current(tables: Tables, state: Roster, reminder_id: str) -> bool:
    """Whether what a reminder is about is still under way, or waits."""
    about, _, what = reminder_id.partition(".")
    if what == "tellers":
        return about == str(state.elected_until_ms)
    return bytes.fromhex(about) in state.polls or tables.items.has(bytes.fromhex(about))


def _sent(tables: Tables, way: Told) -> set[str]:
    return set((tables.meta.get(SENT[way]) or b"").decode().split())


VOTES = Source(due, note_sent, VOTES_SECONDS)
ORDERS = Source(bulletins.due, bulletins.note_sent, ORDERS_SECONDS)


async def keep_reminding(node: Node, look_seconds: float | None = None) -> None:
    """Send what is due, again and again, in all ways that the settings open. Ends at once where there is none."""
    jar = aiohttp.DummyCookieJar()
    # Each way for itself: a slow server holds up no other.
    async with aiohttp.ClientSession(cookie_jar=jar) as client, asyncio.TaskGroup() as group:
        for courier in couriers(node.core, client):
            for source in (VOTES, ORDERS):
                pause = source.look_seconds if look_seconds is None else look_seconds
                group.create_task(_keep(node, courier, source, pause))


async def _keep(node: Node, courier: Courier, source: Source, look_seconds: float) -> None:
    tries: dict[str, tuple[int, int]] = {}
    while not _is_ending():
        try:
            await _look(node, courier, source, tries)
        except Exception:  # the node goes on in any case
            log.exception("looking for news to tell failed")
        await asyncio.sleep(0 if _is_ending() else look_seconds)


def _is_ending() -> bool:
    """Whether this task was cancelled. Before Python 3.12 aiosmtplib swallows that where it comes with an answer."""
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0


async def _look(node: Node, courier: Courier, source: Source, tries: dict[str, tuple[int, int]]) -> None:
    """Send what is due. *tries* holds, for what has failed, when to try again and how long to wait after that."""
    core = node.core
    with speech.speaking(core.config.language):
        found = await node.read(source.due, core, core.config.public_url.rstrip("/") or node.url, courier.way)
    for one in found:
        now_ms = core.world.steady_ms()
        next_ms, wait_ms = tries.get(one.reminder_id, (now_ms, FIRST_RETRY_MS))
        if now_ms < next_ms or _is_ending():
            continue
        try:
            await courier.bring(one)
        except NotTaken as error:
            log.warning("news was not told: %s", error)
            if not error.for_good:
                tries[one.reminder_id] = now_ms + wait_ms, min(2 * wait_ms, LONGEST_RETRY_MS)
                continue
        tries.pop(one.reminder_id, None)
        await node.write(source.note_sent, core, one.reminder_id, courier.way)


async def try_out(node: Node) -> list[Json]:
    """Send a message to the owner in all ways that the settings open; return for each why it was not taken, if so."""
    core, found = node.core, []
    held = core.need_membership()
    with speech.speaking(core.config.language):
        text = speech._("{name}: this is how you hear of votes and orders.", name=core.config.name)
    body = {"kind": "test", "text": text, "coop": held.roster.name, "member": core.member_id.hex()}
    async with aiohttp.ClientSession(cookie_jar=aiohttp.DummyCookieJar()) as client:
        for courier in couriers(core, client):
            reminder_id = f"{core.world.now_ms()}.test"
            try:
                await courier.bring(Reminder(reminder_id, {"id": reminder_id, **body}))
                why = ""
            except NotTaken as error:
                why = str(error)
            found.append({"way": courier.way.value, "why": why})
    return found
