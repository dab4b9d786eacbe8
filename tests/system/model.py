"""What must be true, worked out from what the test did and never from what a node reports."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from itertools import combinations
from typing import NamedTuple

BOX_SKU = "box"
CAKE_SKU = "cake"
INITIAL_STOCK = 1_000
PRICE_MINOR = 535
NET_PRICE_MINOR = 500
BACKUP_DELAY_S = 60
"""How long a node that is in contact with another member may take to hand a change to a holder."""


class ContactModel:
    """Who can reach whom. Members are given by name."""

    def __init__(self, reachable: Iterable[str]) -> None:
        self._reachable = frozenset(reachable)
        self._uninformed: dict[str, set[str]] = {name: set() for name in self._reachable}
        """For each reachable member, those who do not know their current address."""

    def record_move(self, name: str, members: Iterable[str]) -> None:
        self._uninformed[name] = set(members) - {name}

    def record_link(self, sender: str, recipient: str) -> None:
        self._uninformed[sender].discard(recipient)

    def exchange_addresses(self, running: Collection[str]) -> list[frozenset[str]]:
        """Let the running members tell each other the addresses that they know, and return the groups that result."""
        while True:
            groups = self._list_groups(running)
            lessons = [
                (uninformed, group)
                for uninformed in self._uninformed.values()
                for group in groups
                if group & uninformed and group - uninformed
            ]
            if not lessons:
                return groups
            for uninformed, group in lessons:
                uninformed -= group

    def _list_groups(self, running: Collection[str]) -> list[frozenset[str]]:
        groups = {name: frozenset([name]) for name in running}
        for callee in self._reachable.intersection(running):
            for caller in set(running) - self._uninformed[callee]:
                joined = groups[callee] | groups[caller]
                groups.update(dict.fromkeys(joined, joined))
        return list(dict.fromkeys(groups.values()))


@dataclass
class Order:
    """An order of boxes, from a guest or at the counter."""

    customer: str
    """Unique, so that it identifies the order even if the buyer never got an answer."""
    seller: str
    site: str
    """The member whose node took the order."""
    quantity: int
    placed_s: float
    """Monotonic."""
    numbers: tuple[str, ...] = ()
    """Of the order and its invoice. Set once it is paid."""
    is_on_fork: bool = False
    """Whether a copy of the node took it before it could know of the other. Its numbers may then be used twice."""
    payment_entry_count: int = 0
    """How often staff have entered its part payment: twice if they redid it after a restore."""
    is_confirmed: bool = False
    """Whether its site has answered before it would have given up waiting for a holder."""
    may_be_lost: bool = False
    is_lost: bool = False
    """Whether it was allowed to be lost, and was."""
    is_exposed: bool = False
    """Whether a thief can answer it in the seller's name."""
    refused_id: str = ""
    """Its ID if a thief has refused it."""
    refunded_minor: int = 0
    """For boxes that `quantity` no longer includes."""

    @property
    def is_open(self) -> bool:
        return not (self.numbers or self.is_lost or self.refused_id)


def may_be_lost(order: Order, victim: str, lost_s: float, *, waits_for_holder: bool) -> bool:
    """The rule for what a member's lost data may cost: no confirmed order, while a holder is connected.

    The victim has been in contact with a holder for BACKUP_DELAY_S. An order from another member's site is kept there.
    """
    is_recent = order.placed_s > lost_s - BACKUP_DELAY_S
    return order.site == victim and is_recent and not (waits_for_holder and order.is_confirmed)


class EditedStock(NamedTuple):
    """The stock that each edit of a catalog changes."""

    special: int
    """Of the product that the latest edit added."""
    cakes: int
    """Of a product that every other edit marks as sold out."""


class SalesModel:
    """The books of all members."""

    def __init__(self) -> None:
        self.orders: list[Order] = []
        self.edit_counts = Counter[str]()
        """How often each member has edited their catalog."""

    def get_edited_stock(self, seller: str) -> EditedStock:
        count = self.edit_counts[seller]
        return EditedStock(special=1, cakes=count if count % 2 else 0)

    def record_data_loss(self, victim: str, lost_s: float, *, waits_for_holder: bool) -> None:
        for order in self.orders:
            order.may_be_lost |= may_be_lost(order, victim, lost_s, waits_for_holder=waits_for_holder)

    def record_theft(self, victim: str, sites: Collection[str]) -> None:
        """Until the keys are replaced, the other members' *sites* cannot tell a thief's answer from the seller's."""
        for order in self.orders:
            order.is_exposed = order.is_open and order.seller == victim and order.site in sites

    def list_sales(self, seller: str) -> list[Order]:
        """Return the paid orders that must be in a member's books."""
        return [order for order in self.orders if order.seller == seller and order.numbers and not order.is_lost]

    def get_stock(self, seller: str) -> int:
        return INITIAL_STOCK - sum(order.quantity for order in self.list_sales(seller))

    def list_possible_revenues(self, seller: str) -> set[int]:
        """Return the net revenues that the treasury may show. A lost order may have been reported before."""
        lost = [order.quantity for order in self.orders if order.seller == seller and order.is_lost]
        extras = {sum(subset) for size in range(len(lost) + 1) for subset in combinations(lost, size)}
        return {(INITIAL_STOCK - self.get_stock(seller) + extra) * NET_PRICE_MINOR for extra in extras}


@dataclass
class JointCart:
    """A guest's orders from several members, which they pay at once to the member who runs the site."""

    orders: list[Order]
    reference: str = ""
    paid_minor: int = 0
    """Less refunds."""

    @property
    def due_minor(self) -> int:
        """Negative if a refund is due."""
        return sum(order.quantity for order in self.orders) * PRICE_MINOR - self.paid_minor


@dataclass
class CollectingModel:
    """The money that one member collects for another. Buyers pay all or nothing."""

    collector: str
    seller: str
    carts: list[JointCart] = field(default_factory=list)
    passed_on_minor: int = 0
    """Directly or through the treasury."""

    @property
    def owed_minor(self) -> int:
        """By the collector to the seller."""
        return self._sum_sales(cart for cart in self.carts if cart.paid_minor) - self.passed_on_minor

    @property
    def unpaid_minor(self) -> int:
        """By buyers, for the seller's goods."""
        return self._sum_sales(cart for cart in self.carts if not cart.paid_minor)

    def _sum_sales(self, carts: Iterable[JointCart]) -> int:
        return (
            sum(order.quantity for cart in carts for order in cart.orders if order.seller == self.seller) * PRICE_MINOR
        )


@dataclass
class Ballot:
    choice: str
    holders: set[str]
    """The members whose nodes have had it while the poll was open. Empty if a change of keys has voided it."""


@dataclass
class Poll:
    """A yes-or-no proposal and its ballots."""

    title: str
    proposal_id: str
    """Until the poll opens, it changes with the proposer's key."""
    informed: set[str]
    """The members whose nodes must know of it."""
    ballots: dict[str, Ballot] = field(default_factory=dict)
    is_decided: bool = False

    def spread_ballots(self, group: Collection[str]) -> None:
        for ballot in self.ballots.values():
            if not ballot.holders.isdisjoint(group):
                ballot.holders.update(group)

    def list_certain_voters(self, member_count: int) -> set[str]:
        """Return whose ballots must count, whoever the tellers are: those that reached over two thirds in time."""
        return {name for name, ballot in self.ballots.items() if 3 * len(ballot.holders) > 2 * member_count}
