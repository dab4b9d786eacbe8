"""A co-op lives through the shifts of its world, and is checked after every step."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from itertools import permutations
from pathlib import Path
from random import Random

from coopnode.node.p2p.messaging.send_receive import INBOX_JOB, THREAD_JOB
from coopnode.protocol.durations import DAY_MS, HOUR_MS
from tests.system import accidents, checks, joint_sales, operators, trade, votes
from tests.system.coop import Coop
from tests.system.machine import Machine
from tests.system.world import DEFAULT_SHIFTS, Shift, World, draw_world

BACKUP_ROUND_S = 15
"""Long enough for a node to have tried to send its backup."""
MAX_IDLE_DAYS_FOR_ORDERS = 2
"""With this many in two shifts in a row, a seller still answers within the week for which a buyer waits."""


def run_seed(base: Path, seed: int, shift_count: int = DEFAULT_SHIFTS, source: Path | None = None) -> None:
    """Draw a world and live through it, on the release in `source` or on this checkout. Raises AssertionError."""
    rng = Random(seed)
    run_world(base, draw_world(rng, shift_count), rng, source)


def run_world(base: Path, world: World, rng: Random, source: Path | None = None) -> None:
    """Live through a given world. `rng` makes the remaining choices, such as buyers' and voters'."""
    with open_coop(base, world, rng, source) as coop:
        for shift in coop.world.shifts:
            _live_shift(coop, shift)
        _reunite(coop)
        if source is None:  # Another release may lack joint payments.
            joint_sales.sell_together(coop)
        check_records(coop)


@contextmanager
def open_coop(base: Path, world: World, rng: Random, source: Path | None = None) -> Iterator[Coop]:
    """Found a co-op on the machines of `open_machines`."""
    with open_machines(base, world, rng, source) as coop:
        operators.found_coop(coop)
        yield coop


@contextmanager
def open_machines(base: Path, world: World, rng: Random, source: Path | None) -> Iterator[Coop]:
    """Stop all nodes at the end. An exception gets a note with the world and the last events."""
    coop = Coop(base, world, rng, source)
    try:
        yield coop
    except BaseException as error:  # also pytest's timeout and Ctrl-C
        error.add_note(f"\n{coop.describe()}")
        raise
    finally:
        coop.close()


def check_records(coop: Coop) -> None:
    """With all nodes running, check the books, the minutes and the treasury on each."""
    members = list(coop.members.values())
    for member in members:
        checks.check_books(coop, member)
        member.cli("minutes", "verify")
        log = member.log.read_text()
        assert "Traceback" not in log, f"{member} has logged an unexpected error"
        # A refusal by a business rule has no traceback, but it stalls an order just the same.
        # A node that has rolled back is right to set the next release's greetings aside.
        stalled = re.findall(rf"(?:{INBOX_JOB}|{THREAD_JOB}) job (?!'greeting ).* failed: .*", log)
        assert not stalled, f"{member} could not handle messages: {stalled}"
    coop.clock.wait_for(lambda: len(set(map(checks.read_minutes, coop.list_voters(members)))) == 1, "equal minutes")
    coop.clock.jump(HOUR_MS)  # totals are published hourly
    for member in members:
        coop.clock.retry(partial(checks.check_treasury, coop, member))
    lost_count = sum(order.is_lost for order in coop.sales.orders)
    coop.log(f"all correct: {len(coop.sales.orders)} orders, of which {lost_count} lost, and {len(coop.polls)} polls")


def _live_shift(coop: Coop, shift: Shift) -> None:
    due = [coop.members[profile.name] for profile in coop.world.members if profile.is_on(shift.number)]
    _switch_nodes(coop, due, shift.idle_days * DAY_MS + DAY_MS // 2)
    coop.log(f"shift {shift.number} with {due}")
    _open_shops(coop)
    for group in coop.list_groups():
        _hold_meeting(coop, group, f"Motion {shift.number}")
    if shift.accident is not None:
        accidents.strike(coop, shift.accident, coop.members[shift.victim])
        votes.attend_to_polls(coop, coop.find_group(coop.members[shift.victim]))
    _order_from_absentees(coop, shift)


def _switch_nodes(coop: Coop, due: Sequence[Machine], pause_ms: int) -> None:
    """Stop the nodes that are not due, let time pass, and start the rest."""
    for member in coop.list_running():
        if member not in due:
            member.stop()
    coop.clock.jump(pause_ms)
    operators.start_nodes(member for member in due if not member.is_on)


def _open_shops(coop: Coop) -> None:
    """Edit and sell at every running node at once, and then let buyers in."""
    for member in coop.list_running():
        checks.check_shop(coop, member)
    operators.send_links(coop)
    for group in coop.list_groups():
        checks.check_connections(coop, group)
        trade.complete_orders(coop, group)
    checks.check_groups(coop)
    for group in coop.list_groups():
        with trade.crowd(coop, group):
            pass  # nothing disturbs these buyers
        trade.complete_orders(coop, group)
        if len(group) == 1:
            coop.clock.sleep(BACKUP_ROUND_S)
            checks.check_backup_claim(group[0], coop.clock.now_ms() - BACKUP_ROUND_S * 1_000)
    checks.check_groups(coop)


def _hold_meeting(coop: Coop, group: Sequence[Machine], title: str) -> None:
    voters = [member for member in group if votes.is_active(member)]
    if len(voters) > 1 and coop.rng.random() < 0.5:
        votes.propose(coop, voters, title)
    votes.attend_to_polls(coop, group)
    operators.continue_without_absentees(coop, group)


def _order_from_absentees(coop: Coop, shift: Shift) -> None:
    """Order from the sellers who are off for this shift only, on a site that will be there when they return."""
    if any(near.idle_days > MAX_IDLE_DAYS_FOR_ORDERS for near in coop.world.shifts[shift.number : shift.number + 2]):
        return
    for site, seller in permutations(coop.world.members, 2):
        around = range(shift.number - 1, shift.number + 2)
        if (
            site.is_reachable
            and all(map(site.is_on, around))
            and list(map(seller.is_on, around)) == [True, False, True]
        ):
            order = trade.create_order(coop, coop.members[seller.name], coop.members[site.name])
            coop.log(f"{order.customer} orders on {site.name}'s site from {seller.name}, who is off")
            trade.check_out(coop, order)


def _reunite(coop: Coop) -> None:
    """Start all nodes. Every poll must now end, and everyone must be able to vote in a new one."""
    members = list(coop.members.values())
    _switch_nodes(coop, members, DAY_MS // 2)
    coop.log("everyone is back")
    _open_shops(coop)
    for member in members:
        coop.clock.wait_for(partial(votes.is_active, member), f"{member} to get their vote back")
    last_poll = votes.propose(coop, members, "Last motion")
    for _ in range(votes.MAX_POLL_STEPS):
        votes.attend_to_polls(coop, members)
        if all(poll.is_decided for poll in coop.polls):
            break
        coop.clock.jump(4 * DAY_MS)
    assert all(poll.is_decided for poll in coop.polls), f"polls do not end: {coop.polls}"
    assert last_poll.ballots.keys() == coop.members.keys(), f"not everyone could vote in {last_poll}"
    for poll in coop.polls:  # also on the nodes that were away when it ended
        votes.check_result(coop, poll, coop.list_voters(members))
