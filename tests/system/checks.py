"""The promises that hold all along. Each function raises AssertionError if the nodes differ from the model."""

from __future__ import annotations

import json
import os
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any

from tests.system import trade
from tests.system.clock import POLL_INTERVAL_S, measure_starvation_s
from tests.system.coop import Coop, list_names
from tests.system.machine import Machine
from tests.system.model import BOX_SKU, CAKE_SKU, PRICE_MINOR, CollectingModel, JointCart

MAX_RESPONSE_S = 2.0


# A node on its own


def check_shop(coop: Coop, member: Machine) -> None:
    """A running node shows its own edits within two seconds, and sells, whoever else is there."""
    check_edits(coop, member)
    with _time_limit(member, "sell at the counter"):
        trade.sell_at_counter(coop, member)


def check_edits(coop: Coop, member: Machine) -> None:
    """A new product and a change of stock appear on the node's own site within two seconds."""
    coop.sales.edit_counts[member.name] += 1
    number = coop.sales.edit_counts[member.name]
    listing = {"title": f"Special {number}", "price_minor": 100, "currency": "EUR"}
    expected = coop.sales.get_edited_stock(member.name)
    with _time_limit(member, "show its own edits") as stopwatch:
        member.call("stock.add", sku=f"special-{number}", listing=listing, quantity_milli=expected.special * 1_000)
        member.call("stock.set", sku=CAKE_SKU, quantity_milli=expected.cakes * 1_000)
        while _read_edited_stock(coop, member, member) != expected and not stopwatch.is_over:
            time.sleep(POLL_INTERVAL_S)


class _Stopwatch:
    """Measures real time, less the time in which other processes kept the node or the test from running."""

    def __init__(self, member: Machine) -> None:
        self._member = member
        self._started_s = self._read_s()

    @property
    def is_over(self) -> bool:
        return self._read_s() - self._started_s > MAX_RESPONSE_S

    def _read_s(self) -> float:
        return time.monotonic() - self._member.measure_starvation_s() - measure_starvation_s(os.getpid())


@contextmanager
def _time_limit(member: Machine, task: str) -> Iterator[_Stopwatch]:
    stopwatch = _Stopwatch(member)
    yield stopwatch
    assert not stopwatch.is_over, (
        f"{member} does not {task} within {MAX_RESPONSE_S} s: {member.call('status')['publication']}"
    )


# Members who can reach each other


def check_groups(coop: Coop) -> None:
    """Members who can reach each other converge, and what `status` says is true."""
    for group in coop.list_groups():
        check_connections(coop, group)
        coop.clock.retry(partial(check_catalogs, coop, group))
        coop.clock.retry(partial(_check_status, coop, group))


def check_connections(coop: Coop, group: Sequence[Machine]) -> None:
    """Each node is connected to the members whom it can reach, and claims no others."""

    def check(member: Machine) -> None:
        connections = member.call("status")["connectivity"]["members"]
        connected = _get_names(connections["connected"])
        assert connected == set(list_names(group)) - {member.name}, f"{member} of {group} is connected to {connected}"
        assert connections["state"] == ("connected" if connected else "cut_off"), f"{member} reports {connections}"

    for member in group:
        coop.clock.retry(partial(check, member))


def check_catalogs(coop: Coop, group: Sequence[Machine]) -> None:
    """All sites of a group show the same stock, which for its own sellers is the model's."""
    for seller in coop.members.values():
        views = {site: (_read_stock(site, seller, BOX_SKU), *_read_edited_stock(coop, site, seller)) for site in group}
        assert len(set(views.values())) == 1, f"the sites disagree about {seller}'s stock: {views}"
        if seller in group:
            expected = coop.sales.get_stock(seller.name), *coop.sales.get_edited_stock(seller.name)
            assert views[seller] == expected, f"{seller}'s stock is {views[seller]} instead of {expected}"


def _check_status(coop: Coop, group: Sequence[Machine]) -> None:
    statuses = {member: member.call("status") for member in group}
    blocks = {member: statuses[member]["block"] for member in coop.list_voters(group)}
    assert len(set(blocks.values())) <= 1, f"the minutes end at different blocks: {blocks}"
    for member, status in statuses.items():
        publication = status["publication"]
        assert (publication["state"], publication["pending_records"]) == ("ready", 0), f"{member}: {publication}"
        tellers = member.call("coop.tellers")
        present = {teller["name"] for teller in tellers["tellers"]}.intersection(list_names(coop.list_voters(group)))
        for finding in status["liveness"]["findings"]:
            if finding["code"] == "restored_tellers":  # They abstain, since a thief or an older disk may have voted.
                present = {name for name in present if name not in str(finding["text"])}
        allowed = {"upgrade_needed"}
        if len(present) < tellers["quorum"] or member is coop.left_behind:
            allowed.add("old_sheet_valid")  # It lasts until this member sees a block that records the recovery.
        alerts = [alert for alert in status["alerts"] if alert["code"] not in allowed]
        expected = ["left_behind"] if member is coop.left_behind else []
        assert [alert["code"] for alert in alerts] == expected, f"{member} raises {alerts}"
        assert not status["runtime"]["stalled_tasks"], f"{member}: {status['runtime']['stalled_tasks']}"
        _check_access(member, group, status["connectivity"]["peer_access"])
        if member is not coop.left_behind:
            _check_liveness(coop, member, group, status["liveness"])


def _check_access(member: Machine, group: Sequence[Machine], access: Any) -> None:
    if len(group) == 1:
        states = ["unknown" if member.is_reachable else "unreachable"]
    else:
        # Only a member who is connected directly can confirm an address, and they may decline for a while.
        states = ["direct", "unknown"] if member.is_reachable else ["relayed"]
    assert access["state"] in states, f"{member} of {group} describes its access as {access}"
    assert access["urls"] == ([member.uplink.url] if member.is_reachable else []), f"{member} advertises {access}"
    assert _get_names(access["relays"]) <= set(list_names(group)), f"{member} of {group} claims {access}"


def _check_liveness(coop: Coop, member: Machine, group: Sequence[Machine], liveness: Any) -> None:
    blamed = _get_names(liveness["tellers"]["missing"]).intersection(list_names(coop.list_voters(group)))
    assert not blamed, f"{member} misses {blamed}, who are there"
    if len(group) == len(coop.members):
        assert liveness["stall"] is None, f"{member} reports a stall, though everyone is there: {liveness}"


def check_backup_claim(member: Machine, unsent_ms: int) -> None:
    """A node does not claim that another member has what it wrote, while alone, at `unsent_ms`."""
    backup = member.call("status")["backup"]
    assert (backup["newest_copy_ms"] or 0) < unsent_ms, f"{member} is alone, but reports {backup}"


def _read_edited_stock(coop: Coop, site: Machine, seller: Machine) -> tuple[int | None, int | None]:
    """Return what a site shows of a seller's `EditedStock`."""
    special_sku = f"special-{coop.sales.edit_counts[seller.name]}"
    return _read_stock(site, seller, special_sku), _read_stock(site, seller, CAKE_SKU)


def _read_stock(site: Machine, seller: Machine, sku: str) -> int | None:
    listing = site.http(f"/api/v1/listings/{seller.member_id}/{sku}")
    return None if listing is None else int(listing["stock"][0]["quantity"])


def _get_names(members: Any) -> set[str]:
    return {member["member_name"] for member in members}


# The books


def check_books(coop: Coop, seller: Machine) -> None:
    """A node has each of its sales once, with its numbers and payment, and no other. No number was used twice."""
    sales = {order.customer: order for order in coop.sales.list_sales(seller.name)}
    refused_ids = {order.refused_id for order in coop.sales.orders}
    summaries = [summary for summary in trade.list_answered_orders(seller) if summary["id"] not in refused_ids]
    booked = Counter(summary["customer_name"] for summary in summaries)
    assert booked == Counter(sales.keys()), (
        f"{seller} lacks {[sales[name] for name in sales.keys() - booked]} and adds {booked - Counter(sales.keys())}"
    )
    for summary in summaries:
        order = sales[summary["customer_name"]]
        view = seller.call("order.show", order=summary["id"], side="seller")
        assert trade.get_numbers(view) == order.numbers, f"{order} is now {trade.get_numbers(view)}"
        shown = view["paid"]["minor"], view["refunded"]["minor"]
        paid_minor = order.quantity * PRICE_MINOR + order.refunded_minor
        assert shown == (paid_minor, order.refunded_minor), f"{order} shows {shown} as paid and refunded"
    orders = [order for order in coop.sales.orders if order.seller == seller.name and not order.is_on_fork]
    uses = Counter(entry for order in orders for entry in enumerate(order.numbers))
    assert max(uses.values(), default=1) == 1, f"{seller} has used a number twice: {uses.most_common(1)}"


def check_treasury(coop: Coop, site: Machine) -> None:
    """The treasury adds up to each member's sales."""
    revenues = Counter[str]()
    years = [time.gmtime(time_ms / 1_000).tm_year for time_ms in (coop.founded_ms, coop.clock.now_ms())]
    for year in range(years[0], years[1] + 1):
        for currency in site.call("treasury.show", period=str(year))["currencies"]:
            for entry in currency["members"]:
                revenues[entry["member_name"]] += entry["sold"]["minor"]
    for name in coop.members:
        possible = coop.sales.list_possible_revenues(name)
        assert revenues[name] in possible, f"{site} counts {revenues[name]} for {name} instead of {possible}"


def check_collecting(coop: Coop, model: CollectingModel) -> None:
    """The collector, the seller and the buyers all see the model's amounts."""
    for name in (model.collector, model.seller):
        (account,) = coop.members[name].call("joint_payment.list")["accounts"]
        shown = account["owed"]["minor"], account["unpaid"]["minor"]
        assert shown == (model.owed_minor, model.unpaid_minor), f"{name} shows {account} for {model}"
    for cart in model.carts:
        check_joint_cart(coop, cart)


def check_joint_cart(coop: Coop, cart: JointCart) -> None:
    """A buyer sees their orders as accepted, and the right amounts as paid and due."""
    view = trade.view_checkout(coop, cart.orders[0])
    statuses = [order["status"] for order in view["orders"]]
    assert statuses == ["accepted"] * len(cart.orders), f"the buyer sees {cart} as {statuses}"
    shown = view["joint_payment"]["paid"]["minor"], view["joint_payment"]["balance_due"]["minor"]
    assert shown == (cart.paid_minor, cart.due_minor), f"the buyer of {cart} sees {shown} as paid and due"


def check_statements(coop: Coop, model: CollectingModel, month: str) -> None:
    """On every node, the month's statements take what is owed from the collector and give it to the seller."""
    expected = Counter({model.collector: -model.owed_minor, model.seller: model.owed_minor})
    for member in coop.members.values():
        report = member.call("treasury.statement", period=month)
        rows = (row for currency in report["currencies"] for row in currency["members"])
        shown = Counter({row["member_name"]: row["outstanding"]["minor"] for row in rows})
        assert shown == expected, f"{member} shows {shown} as outstanding instead of {expected}"
        assert not report["discrepancies"], f"{member} reports {report['discrepancies']}"


def read_minutes(member: Machine) -> str:
    """Return the minutes without the signers, since each node may hold the signatures of a different quorum."""
    return json.dumps([block | {"signed_by": None} for block in member.cli("minutes")["blocks"]])
