"""A co-op that was founded on the wheel of release 0.3 moves to this checkout, one member at a time.

Until the last member has upgraded, only checks that hold for both releases are used.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
import time
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

from coopnode.protocol.durations import DAY_MS, HOUR_MS
from tests.compatibility.contract import drop_new_fields
from tests.system import checks, operators, trade, votes
from tests.system.coop import Coop
from tests.system.machine import Machine
from tests.system.model import BACKUP_DELAY_S, Poll
from tests.system.scenario import check_records, open_machines
from tests.system.world import MemberProfile, World

PREVIOUS_COMMIT = "1c8306b3d"
RULES_VERSION = 2
WORLD = World(
    [
        MemberProfile("Mill"),
        MemberProfile("Dairy"),
        MemberProfile("Bakery", is_reachable=False),
        MemberProfile("Orchard", is_reachable=False),
    ]
)


def run_upgrade_from_previous_release(base: Path, seed: int) -> None:
    """Live through the story. The seed decides the order of the upgrades. Raises AssertionError."""
    with open_machines(base, WORLD, Random(seed), install_previous_release(base)) as coop:
        _found_coop(coop)
        _trade(coop)
        month = _close_month(coop)
        members = coop.rng.sample(list(coop.members.values()), len(coop.members))
        first, from_file, from_holders, last = members
        books = {member: member.cli("books", "show", month) for member in members}
        backup_file = from_file.cli("backup", str(base))["file"]
        poll = _open_poll(coop, early_voters=[first, last])

        _upgrade_and_roll_back(coop, first)
        _upgrade(coop, first)
        _move_to_new_machine(coop, from_file, backup_file)
        _move_to_new_machine(coop, from_holders)
        _finish_poll(coop, poll, late_voters=[from_file, from_holders])
        _activate_rules(coop, last)
        _replace_sheet_and_key(coop, last)
        _upgrade(coop, last)
        coop.left_behind = None

        checks.check_groups(coop)
        _finish_poll(coop, _open_poll(coop, early_voters=members), late_voters=[])
        _note_late_receipts(coop)
        check_records(coop)
        for member, before in books.items():
            _check_closed_month(member, month, before)


def install_previous_release(base: Path) -> Path:
    """Build the wheel from the history of this clone, and return the directory in which it is installed."""
    archive = base / "previous.tar"
    target = base / "previous"
    checkout = Path(__file__).parents[2]
    subprocess.run(["git", "archive", "--prefix=coopnode/", "-o", archive, PREVIOUS_COMMIT], cwd=checkout, check=True)
    install = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps"]
    subprocess.run([*install, "--target", target, archive], check=True)
    return target


def _found_coop(coop: Coop) -> None:
    operators.join_members(coop)
    for member in coop.members.values():
        coop.clock.wait_for(partial(votes.is_active, member), f"{member} to be admitted")
        operators.stock_shop(coop, member)
    coop.clock.jump(HOUR_MS)


def _trade(coop: Coop) -> None:
    """Every member sells at the counter and on each public site."""
    members = coop.list_running()
    for seller in members:
        trade.sell_at_counter(coop, seller)
        for site in members:
            if site.is_reachable:
                trade.sell(coop, seller, site)
    coop.clock.retry(partial(checks.check_catalogs, coop, members))


def _close_month(coop: Coop) -> str:
    month = time.strftime("%Y-%m", time.gmtime(coop.clock.now_ms() / 1_000))
    for member in coop.members.values():
        member.cli("books", "complete", month)
    coop.clock.jump(32 * DAY_MS)
    coop.log(f"everyone closes {month}")
    for member in coop.members.values():
        member.cli("books", "close", month)
    return month


def _check_closed_month(member: Machine, month: str, before: Any) -> None:
    after = member.cli("books", "show", month)
    assert after["closed_until"] == before["closed_until"]
    for name, table in before["tables"].items():  # Headings are text for people, and may change.
        rows = drop_new_fields(after["tables"][name]["rows"], table["rows"])
        assert rows == table["rows"], f"{member}'s {name} were {table['rows']} and are now {rows}"


def _note_late_receipts(coop: Coop) -> None:
    """Release 0.3 gave a counter sale no receipt at once. It may have got one since, but no more."""
    for order in coop.sales.orders:
        if len(order.numbers) == 1:
            view = coop.members[order.seller].call("order.show", order=order.numbers[0], side="seller")
            order.numbers = trade.get_numbers(view)[:2]


def _open_poll(coop: Coop, early_voters: Sequence[Machine]) -> Poll:
    poll = votes.propose(coop, coop.list_running(), f"Motion {len(coop.polls)}")
    votes.wait_for_dates(coop, poll)
    coop.clock.jump(4 * DAY_MS)
    votes.cast_all(coop, poll, early_voters)
    return poll


def _finish_poll(coop: Coop, poll: Poll, late_voters: Sequence[Machine]) -> None:
    votes.cast_all(coop, poll, late_voters)
    coop.clock.jump(8 * DAY_MS)
    votes.check_result(coop, poll, coop.list_running())


def _upgrade(coop: Coop, member: Machine) -> None:
    coop.log(f"{member} upgrades")
    with trade.crowd(coop, coop.list_running(), member):
        member.stop()
    member.source = None
    member.start()
    checks.check_shop(coop, member)
    _trade(coop)


def _upgrade_and_roll_back(coop: Coop, member: Machine) -> None:
    coop.log(f"{member} upgrades, and goes back")
    for source in (None, member.source):
        member.stop()
        member.source = source
        member.start()
        coop.clock.retry(partial(trade.sell_at_counter, coop, member))  # Release 0.3 first waits for its peers.


def _move_to_new_machine(coop: Coop, member: Machine, backup_file: str | None = None) -> None:
    """Lose the disk, and restore with this release what the previous one has saved."""
    coop.log(f"{member} loses the disk, and restores from {'a file' if backup_file else 'the other members'}")
    coop.clock.sleep(BACKUP_DELAY_S)
    member.stop()
    shutil.rmtree(member.home)
    member.source = None
    if backup_file:
        member.cli("restore", backup_file)
        operators.confirm_destinations(coop, member)
    else:
        operators.restore_with_sheet(coop, member, coop.list_running(), "--final")
    member.start()
    checks.check_shop(coop, member)
    if backup_file:
        coop.clock.wait_for(lambda: "outdated_copy" in member.list_alerts(), f"{member} to find its newer backup")
        operators.recover(coop, member)
    _trade(coop)


def _activate_rules(coop: Coop, holdout: Machine) -> None:
    coop.log(f"the rules change without {holdout}")
    upgraded = [member for member in coop.list_running() if member is not holdout]
    votes.pass_change(coop, f"rules_version={RULES_VERSION}", upgraded)
    coop.clock.jump(8 * DAY_MS)
    coop.left_behind = holdout
    coop.clock.wait_for(lambda: "left_behind" in holdout.list_alerts(), f"{holdout} to notice the new rules")
    _trade(coop)
    coop.clock.jump(31 * DAY_MS)
    _trade(coop)


def _replace_sheet_and_key(coop: Coop, holdout: Machine) -> None:
    """The holdout cannot learn one member's new key, but must go on trading with the others."""
    member = next(member for member in coop.list_running() if member is not holdout and not member.is_reachable)
    coop.log(f"{member} replaces a lost sheet, and then the signing key")
    member.recovery_key = member.cli("recover", "--lost-sheet")["recovery_key"]
    coop.clock.wait_for(lambda: "sheet_pending" in member.list_alerts(), f"{member} to ask for the sheet")
    for _week in range(6):  # After one long jump, the poll would be extended.
        coop.clock.sleep(BACKUP_DELAY_S)
        coop.clock.jump(7 * DAY_MS)
    coop.clock.wait_for(lambda: "sheet_pending" not in member.list_alerts(), f"{member}'s sheet to take effect")
    member.cli("key", "rotate")
    trade.sell_at_counter(coop, member)
    others = [other for other in coop.list_running() if other is not member]
    for site in others:
        if site.is_reachable:
            for seller in others:
                trade.sell(coop, seller, site)
    for other in others:
        assert f"Banning {other.member_id}" not in holdout.log.read_text()
