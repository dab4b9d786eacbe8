"""What goes wrong while buyers are ordering, and how the operator gets over it.

Each accident starts and ends with the victim's node running and the model up to date.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable
from functools import partial

from coopnode.common.data_dir import DataDirectory
from coopnode.node.state.business_clock import MIN_WITNESSES
from coopnode.node.state.publisher import NUMBER_SERIES_KEY
from coopnode.protocol.durations import DAY_MS
from tests.system import checks, operators, trade, votes
from tests.system.coop import Coop
from tests.system.machine import Machine
from tests.system.model import BACKUP_DELAY_S, BOX_SKU, Order
from tests.system.world import Accident


def strike(coop: Coop, accident: Accident, victim: Machine) -> None:
    """Let an accident happen, and check that the co-op is whole again afterward."""
    coop.log(f"{accident} at {victim}")
    series = _read_number_series(victim)
    _ACCIDENTS[accident](coop, victim)
    operators.send_links(coop)
    trade.complete_orders(coop, coop.find_group(victim))
    checks.check_groups(coop)
    checks.check_books(coop, victim)
    if accident in _INTERRUPTIONS:
        assert _read_number_series(victim) == series, f"{victim} has lost nothing, but starts new invoice numbers"


def _read_number_series(member: Machine) -> object:
    return member.query("SELECT value FROM meta WHERE name = ?", NUMBER_SERIES_KEY)


# Interruptions


def _restart(coop: Coop, victim: Machine) -> None:
    with trade.crowd(coop, coop.find_group(victim), victim):
        victim.stop()
    victim.start()
    checks.check_shop(coop, victim)


def _crash(coop: Coop, victim: Machine) -> None:
    """A power cut, which also hits a neighbor if there is one."""
    machines = [victim, *_pick_others(coop, victim)[:1]]
    with trade.crowd(coop, coop.find_group(victim), victim):
        for machine in machines:
            machine.kill()
    for machine in machines:
        machine.start()
        checks.check_shop(coop, machine)


def _change_address(coop: Coop, victim: Machine) -> None:
    with trade.crowd(coop, coop.find_group(victim), victim):
        victim.stop()
    victim.change_address()
    coop.contacts.record_move(victim.name, coop.members)
    victim.start()
    checks.check_shop(coop, victim)


def _set_clock_wrong(coop: Coop, victim: Machine) -> None:
    others = _pick_others(coop, victim)
    is_at_boot = coop.rng.random() < 0.5
    if is_at_boot:
        victim.kill()
    victim.clock_error_ms.value = coop.rng.choice([-400, -2, 2, 400]) * DAY_MS
    coop.log(f"{victim}'s clock is off by {victim.clock_error_ms.value // DAY_MS} days")
    if is_at_boot:
        victim.start()
    with trade.crowd(coop, others):
        _wait_for_alert(coop, victim, "wrong_clock")
    assert victim.try_cli("doctor").returncode == 1, "doctor overlooks the wrong clock"
    checks.check_edits(coop, victim)
    trade.complete_orders(coop, others)
    # One other member cannot settle whose clock is wrong.
    if len(coop.list_voters(others)) >= MIN_WITNESSES and all(other.is_reachable for other in others):
        _wait_for_alert(coop, victim, "corrected_clock")
        _sell_on_right_date(coop, victim, others[0])
    victim.clock_error_ms.value = 0


def _sell_on_right_date(coop: Coop, seller: Machine, site: Machine) -> None:
    order = trade.sell(coop, seller, site)
    (view,) = trade.view_checkout(coop, order)["orders"]
    invoices = seller.call("order.show", order=view["id"], side="seller")["invoices"]
    assert invoices, f"{order} has no invoice"
    for invoice in invoices:
        assert abs(invoice["issued_ms"] - coop.clock.now_ms()) < DAY_MS, f"{invoice['number']} has the wrong date"


# Lost data


def _lose_disk(coop: Coop, victim: Machine) -> None:
    """Restore with the recovery sheet. Later the old machine turns up again, if there is anyone for it to dial."""
    group = coop.find_group(victim)
    _lose_data(coop, victim)
    _copy_disk(victim, coop.spare)
    shutil.rmtree(victim.home)
    operators.restore_with_sheet(coop, victim, group)
    victim.start()
    checks.check_shop(coop, victim)
    _take_stock(coop, victim)
    assert victim.call("status")["backup"]["missing_period_ms"], "status does not mention the restore"
    if any(other.is_reachable for other in _pick_others(coop, victim)):
        coop.spare.start()
        _wait_for_alert(coop, coop.spare, "key_replaced")
        coop.spare.kill()


def _restore_old_file(coop: Coop, victim: Machine) -> None:
    """Go back to a backup file, which the continuous backup has to bring up to date."""
    phone_order = trade.take_phone_order(coop, victim)
    file = victim.cli("backup", str(coop.base))["file"]
    trade.enter_part_payment(coop, phone_order)
    _lose_data(coop, victim)
    victim.cli("restore", file)
    operators.confirm_destinations(coop, victim)
    _start_on_old_data(coop, victim, phone_order, is_noticed=True)


def _put_back_old_image(coop: Coop, victim: Machine) -> None:
    """Put an old copy of the disk back by hand, without telling the node."""
    phone_order = trade.take_phone_order(coop, victim)
    victim.kill()
    _copy_disk(victim, coop.spare)
    victim.start()
    checks.check_connections(coop, coop.find_group(victim))
    trade.enter_part_payment(coop, phone_order)
    _lose_data(coop, victim)
    _copy_disk(coop.spare, victim)
    is_image = coop.rng.random() < 0.5
    coop.log(f"{victim} starts from {'a disk image' if is_image else 'copied files'}")
    if is_image:  # unlike copied files, it cannot tell that it is a copy
        DataDirectory(victim.home).record_origin()
    _start_on_old_data(coop, victim, phone_order, is_noticed=not is_image)


def _lose_data(coop: Coop, victim: Machine) -> None:
    """Kill a node in the midst of trade. A holder must have every order that it has confirmed."""
    checks.check_shop(coop, victim)
    coop.clock.sleep(BACKUP_DELAY_S)
    trade.sell_at_counter(coop, victim)
    with trade.crowd(coop, coop.find_group(victim), victim):
        victim.kill()
    is_upgraded = victim is not coop.left_behind
    coop.sales.record_data_loss(victim.name, coop.clock.monotonic_s(), waits_for_holder=is_upgraded)


def _start_on_old_data(coop: Coop, victim: Machine, phone_order: Order, *, is_noticed: bool) -> None:
    """Sell at once, and redo lost work. If the node then finds that its backup has more orders, let it add them."""

    def is_outdated() -> bool:
        return "outdated_copy" in victim.list_alerts()

    def is_backed_up() -> bool:
        return bool((victim.call("status")["backup"]["newest_copy_ms"] or 0) > started_ms)

    victim.start()
    started_ms = coop.clock.now_ms()
    if victim is not coop.left_behind:  # Release 0.3 would count the payment twice.
        trade.enter_part_payment(coop, phone_order)
    if is_noticed:
        checks.check_shop(coop, victim)
    else:
        trade.sell_at_counter(coop, victim, is_on_fork=True)
    checks.check_connections(coop, coop.find_group(victim))
    coop.clock.wait_for(lambda: is_outdated() or is_backed_up(), f"{victim} to compare its data with its backup")
    if is_outdated():
        operators.recover(coop, victim)
    trade.settle_phone_order(coop, phone_order)
    _take_stock(coop, victim)
    operators.dismiss_reports(coop, victim)


def _take_stock(coop: Coop, victim: Machine) -> None:
    """Go through the runbook's list for after a restore."""
    group = coop.find_group(victim)
    checks.check_connections(coop, group)
    coop.clock.sleep(BACKUP_DELAY_S)  # for the other members to send back what they have
    trade.sort_out_losses(coop, group)
    trade.count_stock(coop, victim)
    votes.void_ballots(coop, victim)


# Copies


def _steal_keys(coop: Coop, victim: Machine) -> None:
    """A thief runs a copy of the disk, and empties the stock before or after it answers a waiting buyer."""
    thief = coop.spare
    sites = [member for member in _pick_others(coop, victim) if member.is_reachable]
    with trade.crowd(coop, coop.find_group(victim), victim):
        victim.kill()
    waiting = trade.create_order(coop, victim, sites[0])
    trade.check_out(coop, waiting)
    coop.sales.record_theft(victim.name, [site.name for site in sites])
    _copy_disk(victim, thief)
    does_refuse = coop.rng.random() < 0.5
    if does_refuse:
        thief.cli("stock", "set", BOX_SKU, "0")
    thief.start()
    trade.wait_for_answer(coop, waiting, "rejected" if does_refuse else "accepted")
    thief.cli("key", "rotate")
    thief.cli("stock", "set", BOX_SKU, "0")
    if victim is not coop.left_behind:
        thief.cli("coop", "leave", "--yes")
    victim.start()
    _wait_for_alert(coop, victim, "key_replaced")
    operators.recover(coop, victim)
    _wait_for_alert(coop, thief, "key_replaced")
    thief.kill()
    operators.dismiss_thief(coop, victim)
    checks.check_shop(coop, victim)
    trade.sort_out_theft(coop, victim)
    votes.void_ballots(coop, victim)


def _sell_on_two_copies(coop: Coop, victim: Machine) -> None:
    if victim is coop.left_behind or coop.rng.random() < 0.5:
        _run_second_copy(coop, victim)
    else:
        _restore_twice(coop, victim)


def _restore_twice(coop: Coop, victim: Machine) -> None:
    """Restore on two machines, one of which reaches nobody. Its key loses, and what it has sold must be added."""
    copy = coop.spare
    group = coop.find_group(victim)
    coop.log(f"{victim} restores a file while all are off, and later from the members")
    checks.check_shop(coop, victim)
    coop.clock.sleep(BACKUP_DELAY_S)
    file = victim.cli("backup", str(coop.base))["file"]
    for member in group:
        member.stop()
    shutil.rmtree(copy.home, ignore_errors=True)
    copy.source = victim.source
    copy.recovery_key = victim.recovery_key
    copy.cli("restore", file)
    copy.start()
    trade.sell_at_counter(coop, victim, copy=copy)
    copy.stop()
    operators.start_nodes(member for member in group if member is not victim)
    shutil.rmtree(victim.home)
    operators.restore_with_sheet(coop, victim, group)
    victim.start()
    checks.check_connections(coop, group)
    copy.start()
    _wait_for_alert(coop, copy, "key_replaced")
    copy.stop()
    operators.recover(coop, victim, "--from", str(copy.home))
    checks.check_shop(coop, victim)
    votes.void_ballots(coop, victim)


def _run_second_copy(coop: Coop, victim: Machine) -> None:
    """Move to another machine, but leave the old one running. Both sell, and no order may be dropped."""
    copy = coop.spare
    victim.stop()
    _copy_disk(victim, copy)
    copy.start()
    trade.sell_at_counter(coop, victim, copy=copy)
    victim.start()
    with trade.crowd(coop, coop.find_group(victim), victim):
        for machine in (victim, copy):
            coop.clock.wait_for(partial(_has_found_duplicate, machine), f"{machine} to find the other copy")
    copy.stop()
    operators.recover(coop, victim, "--from", str(copy.home))
    checks.check_shop(coop, victim)


def _has_found_duplicate(machine: Machine) -> bool:
    return bool(machine.call("status")["publication"]["has_duplicate_node"])


def _copy_disk(source: Machine, target: Machine) -> None:
    target.source = source.source
    shutil.rmtree(target.home, ignore_errors=True)
    shutil.copytree(source.home, target.home, ignore=shutil.ignore_patterns("*.sock"))


def _pick_others(coop: Coop, victim: Machine) -> list[Machine]:
    """Return the other members of the victim's group in a random order."""
    others = [member for member in coop.find_group(victim) if member is not victim]
    coop.rng.shuffle(others)
    return others


def _wait_for_alert(coop: Coop, machine: Machine, code: str) -> None:
    coop.clock.wait_for(lambda: code in machine.list_alerts(), f"the alert {code} at {machine}")


_INTERRUPTIONS = (Accident.RESTART, Accident.CRASH, Accident.NEW_ADDRESS, Accident.WRONG_CLOCK)
_ACCIDENTS: dict[Accident, Callable[[Coop, Machine], None]] = {
    Accident.RESTART: _restart,
    Accident.CRASH: _crash,
    Accident.NEW_ADDRESS: _change_address,
    Accident.WRONG_CLOCK: _set_clock_wrong,
    Accident.LOST_DISK: _lose_disk,
    Accident.OLD_BACKUP_FILE: _restore_old_file,
    Accident.OLD_DISK_IMAGE: _put_back_old_image,
    Accident.STOLEN_KEY: _steal_keys,
    Accident.SECOND_COPY: _sell_on_two_copies,
}
