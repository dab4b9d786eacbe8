"""The members' operators. After the founding, they do only what their node or the runbook tells them."""

from __future__ import annotations

import json
from collections.abc import Iterable
from functools import partial

from coopnode.protocol.durations import HOUR_MS
from tests.support.order_environment import INVOICE_SETTINGS
from tests.system import checks
from tests.system.coop import Coop
from tests.system.machine import Machine
from tests.system.model import BOX_SKU, CAKE_SKU, INITIAL_STOCK, PRICE_MINOR


def found_coop(coop: Coop) -> None:
    """Found a co-op, and stock each shop."""
    members = list(coop.members.values())
    join_members(coop)
    checks.check_connections(coop, members)
    for member in members:
        stock_shop(coop, member)
    coop.clock.jump(HOUR_MS)
    checks.check_groups(coop)


def join_members(coop: Coop) -> None:
    """Install and start all nodes. The first creates a co-op with the default charter, and the others join it."""
    members = list(coop.members.values())
    founder, *others = members
    for member in members:
        member.install()
    start_nodes(members)
    founder.cli("coop", "create", "Valley")
    invitation = founder.cli("coop", "invite", "--uses", str(len(others)))["invitation"]
    for member in others:
        member.cli("coop", "join", invitation)


def stock_shop(coop: Coop, member: Machine) -> None:
    member.member_id = member.call("status")["member"]
    for sku in (BOX_SKU, CAKE_SKU):
        listing = {"title": f"{member} {sku}", "price_minor": PRICE_MINOR, "currency": "EUR", "tax_bp": 700}
        member.call("stock.add", sku=sku, listing=listing, quantity_milli=INITIAL_STOCK * 1_000)
    options = (f"--{name.replace('_', '-')}={value}" for name, value in INVOICE_SETTINGS.items())
    member.cli("invoice", "settings", "set", *options)
    checks.check_edits(coop, member)


def start_nodes(members: Iterable[Machine]) -> None:
    members = list(members)
    for member in members:
        member.launch()
    for member in members:
        member.wait_until_started()


def send_links(coop: Coop) -> None:
    """Send the link that a node with a new address shows to those who are cut off from it, and let them use it."""
    for sender in coop.list_running():
        for recipient in coop.list_running():
            if sender.is_reachable and recipient not in coop.find_group(sender):
                checks.check_connections(coop, coop.find_group(recipient))
                link = coop.clock.wait_for(partial(_find_link, sender, recipient), f"{sender}'s link for {recipient}")
                coop.log(f"{recipient} uses {sender}'s link")
                recipient.cli("coop", "join", link)
                coop.contacts.record_link(sender.name, recipient.name)


def _find_link(sender: Machine, recipient: Machine) -> str | None:
    change = sender.call("status")["connectivity"].get("address_change")
    is_named = change and any(member["member_name"] == recipient.name for member in change["members"])
    return change["link"] if is_named else None


def continue_without_absentees(coop: Coop, group: Iterable[Machine]) -> None:
    """Go on without the absent members, at each node that offers it."""
    for member in group:
        liveness = member.call("status")["liveness"]
        if liveness["stall"] and liveness["continuation"]["step"] == "call":
            coop.log(f"{member} continues without the absent members")
            member.cli("coop", "continue", "--yes")


def restore_with_sheet(coop: Coop, member: Machine, group: Iterable[Machine], *options: str) -> None:
    """Restore from another member's address or, if none is reachable, wait at one's own for the holders to dial."""
    addresses = [other.uplink.url for other in group if other is not member and other.is_reachable]
    coop.log(f"{member} restores with the recovery sheet")
    if addresses:
        member.cli("restore", "--from", addresses[0], *options)
    else:
        member.cli("restore", "--from", member.uplink.url, "--listen", member.listen_address, *options)
    confirm_destinations(coop, member)


def confirm_destinations(coop: Coop, member: Machine) -> None:
    """Keep the accounts and addresses that a recovery has paused. No thief in these scenarios plants any."""
    coop.log(f"{member} confirms what is paused")
    result = member.try_cli("recover", "--keep", "all", "--json")  # the exit status is 1 if another accident is left
    assert "unconfirmed_destinations" not in [accident["code"] for accident in json.loads(result.stdout)["accidents"]]


def recover(coop: Coop, member: Machine, *options: str) -> None:
    """Let a running node find out what has happened to it, and agree to its remedy."""
    coop.log(f"{member} runs `recover`")
    result = member.try_cli("recover", "--yes", "--json", *options)
    assert result.stdout, f"{member} cannot recover: {result.stderr}"  # the exit status is 1 if conflicts are left
    outcome = json.loads(result.stdout)
    member.recovery_key = outcome.get("recovery_key") or member.recovery_key
    if outcome.get("destinations"):
        confirm_destinations(coop, member)


def dismiss_thief(coop: Coop, member: Machine) -> None:
    """Say that the copy which replaced the key was a thief's. The node cannot know that."""
    coop.log(f"{member} dismisses the thief's copy")
    member.try_cli("recover", "--dismiss")  # the exit status is 1 if another accident is left
    assert "outdated_copy" not in member.list_alerts()


def dismiss_reports(coop: Coop, member: Machine) -> None:
    """Dismiss what `recover` cannot repair: orders that no copy has, and numbers or payments that both copies have."""
    orders = [order for order in coop.sales.orders if order.site == member.name]
    has_cause = {
        "outdated_copy": any(order.is_lost for order in orders),
        "conflicting_orders": any(order.is_on_fork or order.payment_entry_count > 1 for order in orders),
    }
    if alerts := member.list_alerts().intersection(has_cause):
        advice = member.try_cli("recover").stdout
        assert all(has_cause[code] for code in alerts), f"{member} reports without cause: {advice}"
        assert "recover --dismiss" in advice, f"{member} offers no way out: {advice}"
        coop.log(f"{member} dismisses {alerts}")
        member.cli("recover", "--dismiss")
