"""Finds the cheapest way to buy one shopping list item from a given set of sellers.

The item's required amount is a *demand*, and the purchases that cover it are its *sourcing*. A seller is *open* if the
plan uses it. Sets of sellers are bitmasks, and results are cached by mask. Each result also says how much adding or
removing each seller would change the cost.

Results are optimal, except that only some quantities are tried above a dozen packs of mixed sizes.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from coopnode.modules.shopping.planner.objective_weights import PlanningObjective, compute_price_minor
from coopnode.modules.shopping.planner.problem import PurchaserProblem, SupplyOffer

QUANTITY_SAMPLES = 12
"""Up to this many packs of an offer, every quantity is tried; above it, they are sampled."""
ALL_SELLERS_BIT = 1 << 10_000
"""A bit above every seller's bit in a seller bitmask. As `highest_bit`, it means that all sellers matter."""


class PurchaseLot(NamedTuple):
    """A quantity of packs from one offer."""

    seller: int
    offer: int
    quantity: int
    price_minor: int


@dataclass(frozen=True, slots=True, eq=False)
class DemandSourcing:
    """The purchases that cover one shopping list item. Costs are in the units of the planner's cost function."""

    cost: int
    """Cost of the lots plus the penalty for unmet demand."""
    lots: tuple[PurchaseLot, ...]
    savings: list[tuple[int, int]]
    """(seller, cost saved by using it rather than not), for the sellers that affect this item."""
    sales: list[tuple[int, int]]
    """(seller, what it sells of this item if used, in minor units). May be empty if no seller delivers."""
    highest_bit: int = ALL_SELLERS_BIT
    """The highest bit of the seller bitmask that matters. Adding or removing a seller above it changes nothing."""


def compute_shortfalls(problem: PurchaserProblem, lots: Iterable[PurchaseLot]) -> list[int]:
    """Return, for each list item, the amount that the purchases in *lots* leave uncovered."""
    remaining = [demand.amount for demand in problem.demands]
    for lot in lots:
        offer = problem.offers[lot.offer]
        remaining[offer.demand] -= offer.pack_size * lot.quantity
    return [max(amount, 0) for amount in remaining]


def compute_lot_cost(objective: PlanningObjective, lot: PurchaseLot) -> int:
    """Return the price and substitution cost of a lot in objective units, without the budget surcharge."""
    substitution_minor = objective.problem.offers[lot.offer].substitution_cost_minor * lot.quantity
    return objective.money_weight * (lot.price_minor + substitution_minor)


def sample_quantities(offer: SupplyOffer, required: int) -> set[int]:
    """Return numbers of packs from the minimum order up to the required amount, as far as they are in stock."""
    full = max(-(-required // offer.pack_size), offer.min_quantity)
    span = (full if offer.stock_quantity is None else min(full, offer.stock_quantity)) - offer.min_quantity
    steps = min(span, QUANTITY_SAMPLES)
    return {offer.min_quantity + span * step // (steps or 1) for step in range(steps + 1)}


class SourcingSolver(Protocol):
    """Finds the cheapest way to buy one shopping list item from a set of sellers."""

    sellers: list[int]
    """The seller that each bit of a seller bitmask stands for, starting with the lowest bit."""

    def solve(self, open_bits: int) -> DemandSourcing:
        """Return the cheapest purchases from the sellers in the bitmask *open_bits*."""

    def get_alternatives(self, open_bits: int, index: int) -> list[DemandSourcing]:
        """Return the cheapest way to buy the list item for each amount taken from the seller at *index*."""


class PurchaseOption(NamedTuple):
    """A purchasable quantity with its cost."""

    amount: int
    cost: int
    lot: PurchaseLot


def build_sourcing_solvers(objective: PlanningObjective, penalties: Sequence[int]) -> list[SourcingSolver]:
    """Return the simplest applicable `SourcingSolver` for each list item.

    *penalties* is each item's cost per unit not bought.
    """
    solvers: list[SourcingSolver] = []
    has_delivery = any(seller.deliveries for seller in objective.sellers)
    for demand, supply in enumerate(objective.offers_by_demand):
        required = objective.problem.demands[demand].amount
        penalty = penalties[demand]
        offers = [(seller, offer_index, objective.problem.offers[offer_index]) for seller, offer_index in supply]
        remainders = _list_remainders([offer for _, _, offer in offers], required)
        options = [
            _enumerate_options(objective, seller, offer_index, required, remainders) for seller, offer_index in supply
        ]
        is_uniform = len({offer.pack_size for _, _, offer in offers}) == 1 and all(
            len(offer.price_tiers) == offer.min_quantity == 1 and required % offer.pack_size == 0
            for _, _, offer in offers
        )
        largest = [offer_options[-1] for offer_options in options]
        has_enough = all(option.amount >= required for option in largest)
        if has_enough and (is_uniform or all(len(offer_options) == 1 for offer_options in options)):
            solvers.append(SingleSourceSolver(largest, required * penalty, has_delivery))
        elif is_uniform and len({seller for seller, _ in supply}) == len(supply):
            solvers.append(GreedySourcingSolver(largest, required, penalty))
        else:
            solvers.append(KnapsackSourcingSolver(options, required, penalty))
    return solvers


def _list_remainders(offers: Iterable[SupplyOffer], required: int) -> set[int]:
    """Return the amounts that remain after buying as many whole packs as fit from the cheapest offers.

    The offers are taken singly, and one after the other. Sampled quantities alone would overshoot these amounts.
    """
    by_price = sorted(offers, key=lambda offer: offer.price_tiers[-1].price_minor / offer.pack_size)
    remainders = set()
    remaining = required
    for offer in by_price[:QUANTITY_SAMPLES]:
        remaining -= _count_fitting_packs(offer, remaining) * offer.pack_size
        remainders |= {remaining, required - _count_fitting_packs(offer, required) * offer.pack_size}
    return remainders - {0}


def _count_fitting_packs(offer: SupplyOffer, amount: int) -> int:
    """Return the most packs that can be ordered without exceeding *amount*."""
    count = amount // offer.pack_size
    if offer.stock_quantity is not None:
        count = min(count, offer.stock_quantity)
    return count if count >= offer.min_quantity else 0


def _enumerate_options(
    objective: PlanningObjective, seller: int, offer_index: int, required: int, remainders: set[int]
) -> list[PurchaseOption]:
    """Return the numbers of packs worth buying from an offer, with their costs, in ascending order.

    More packs than needed are included only if a price tier makes them cheaper in total.
    """
    offer = objective.problem.offers[offer_index]
    exact = {tier.min_quantity for tier in offer.price_tiers}
    for amount in (required, *remainders):
        exact |= {amount // offer.pack_size, -(-amount // offer.pack_size)}
    counts = sample_quantities(offer, required) | {
        count
        for count in exact
        if count >= offer.min_quantity and (offer.stock_quantity is None or count <= offer.stock_quantity)
    }
    best: list[PurchaseOption] = []
    for quantity in sorted(counts, reverse=True):
        lot = PurchaseLot(seller, offer_index, quantity, compute_price_minor(offer, quantity))
        cost = compute_lot_cost(objective, lot) + objective.surcharge * lot.price_minor
        if not best or cost < best[-1].cost:
            best.append(PurchaseOption(min(quantity * offer.pack_size, required), cost, lot))
    best.reverse()
    # Of the quantities that cover the demand, only the first (the cheapest) matters.
    covering = next((index for index, option in enumerate(best) if option.amount >= required), len(best) - 1)
    return best[: covering + 1]


class SingleSourceSolver:
    """Solver for a list item that any one seller can supply in full and where splitting is never cheaper."""

    def __init__(self, options: list[PurchaseOption], penalty: int, has_delivery: bool) -> None:
        self._has_delivery = has_delivery
        best: dict[int, PurchaseOption] = {}
        for option in sorted(options, key=lambda option: option[1:]):
            best.setdefault(option.lot.seller, option)
        self._options = [option for option in best.values() if option.cost < penalty]
        self.sellers = [option.lot.seller for option in self._options]
        self._penalty = penalty
        self._cache: dict[int, DemandSourcing] = {}

    def solve(self, open_bits: int) -> DemandSourcing:
        """Return the cheapest way to buy the item from one of the sellers in the bitmask *open_bits*."""
        first = open_bits & -open_bits
        rest = open_bits ^ first
        key = first | (rest & -rest)
        sourcing = self._cache.get(key)
        if sourcing is None:
            sourcing = self._cache[key] = self._compute(first.bit_length() - 1, (rest & -rest).bit_length() - 1)
        return sourcing

    def _compute(self, first: int, second: int) -> DemandSourcing:
        cost = self._options[first].cost if first >= 0 else self._penalty
        cheaper = self._options[:first] if first >= 0 else self._options
        savings = [(option.lot.seller, cost - option.cost) for option in cheaper if option.cost < cost]
        sales = [(option.lot.seller, option.lot.price_minor) for option in cheaper] if self._has_delivery else []
        lots: tuple[PurchaseLot, ...] = ()
        if first >= 0:
            lots = (self._options[first].lot,)
            without = self._options[second].cost if second >= 0 else self._penalty
            savings.append((lots[0].seller, without - cost))
            sales.append((lots[0].seller, lots[0].price_minor))
        return DemandSourcing(cost, lots, savings, sales, 1 << second if second >= 0 else ALL_SELLERS_BIT)

    def get_alternatives(self, open_bits: int, index: int) -> list[DemandSourcing]:
        """Return the only way to buy the item that uses the seller at *index*: buying all of it there."""
        option = self._options[index]
        return [DemandSourcing(option.cost, (option.lot,), [], [])]


class GreedySourcingSolver:
    """Solver for identical packs with limited stock, which buys the cheapest first."""

    def __init__(self, options: list[PurchaseOption], required: int, penalty: int) -> None:
        pack = options[0].amount // options[0].lot.quantity
        self._required = required // pack
        self._penalty = penalty * pack
        supply = sorted(
            (cost // stock, PurchaseLot(seller, offer, 1, price // stock), stock)
            for _, cost, (seller, offer, stock, price) in options
        )
        self._supply = [(cost, stock) for cost, _, stock in supply if cost < self._penalty]
        self._lots = [lot for cost, lot, _ in supply if cost < self._penalty]
        self.sellers = [lot.seller for lot in self._lots]
        self._max_stock = max((stock for _, stock in self._supply), default=0)
        self._cache: dict[int, DemandSourcing] = {}
        self._cache_by_prefix: dict[int, DemandSourcing] = {}

    def solve(self, open_bits: int) -> DemandSourcing:
        """Return the cheapest purchases of the list item from the sellers in the bitmask *open_bits*."""
        sourcing = self._cache.get(open_bits)
        if sourcing is None:
            remaining = self._required + self._max_stock
            rest = open_bits
            while rest and remaining > 0:
                bit = rest & -rest
                rest ^= bit
                remaining -= self._supply[bit.bit_length() - 1][1]
            key = open_bits ^ rest
            sourcing = self._cache_by_prefix.get(key)
            if sourcing is None:
                sourcing = self._cache_by_prefix[key] = self._compute(
                    key, ALL_SELLERS_BIT if remaining > 0 else 1 << key.bit_length() - 1
                )
            self._cache[open_bits] = sourcing
        return sourcing

    def _fill_greedily(self, open_bits: int) -> tuple[list[tuple[int, int, int]], int]:
        """Buy the cheapest packs first. Return [(unit cost, quantity, seller index)] and the shortfall in packs."""
        taken = []
        remaining = self._required
        while open_bits and remaining:
            bit = open_bits & -open_bits
            open_bits ^= bit
            index = bit.bit_length() - 1
            cost, quantity = self._supply[index]
            quantity = min(quantity, remaining)
            taken.append((cost, quantity, index))
            remaining -= quantity
        return taken, remaining

    def get_alternatives(self, open_bits: int, index: int) -> list[DemandSourcing]:
        """Return ways to buy the item that take various quantities, up to its stock, from the seller at *index*."""
        cost, stock = self._supply[index]
        seller, offer, _, price = self._lots[index]
        others, _ = self._fill_greedily(open_bits & ~(1 << index))
        alternatives = []
        for quantity in sorted({stock - stock * part // QUANTITY_SAMPLES for part in range(QUANTITY_SAMPLES)}):
            remaining = self._required - quantity
            total = quantity * cost
            lots = [PurchaseLot(seller, offer, quantity, quantity * price)]
            for unit_cost, available, other in others:
                taken = min(available, remaining)
                if taken:
                    remaining -= taken
                    total += taken * unit_cost
                    other_seller, other_offer, _, paid = self._lots[other]
                    lots.append(PurchaseLot(other_seller, other_offer, taken, taken * paid))
            alternatives.append(DemandSourcing(total + remaining * self._penalty, tuple(lots), [], []))
        return alternatives

    def _get_spare_supply(self, open_bits: int, taken: list[tuple[int, int, int]]) -> list[tuple[int, int, int]]:
        """Return the cheapest stock not yet bought in *taken*, as (unit cost, quantity, seller index) tuples.

        Enough stock is returned to replace the purchases from any one seller.
        """
        if not taken:
            return []
        _, quantity, last = taken[-1]
        cost, stock = self._supply[last]
        spare = [(cost, stock - quantity, last)]
        remaining = self._max_stock
        rest = open_bits >> (last + 1) << (last + 1)
        while rest and remaining > 0:
            bit = rest & -rest
            rest ^= bit
            index = bit.bit_length() - 1
            spare.append((*self._supply[index], index))
            remaining -= self._supply[index][1]
        return spare

    def _get_replacement_cost(self, cost: int, quantity: int, index: int, spare: list[tuple[int, int, int]]) -> int:
        """Return the extra cost of replacing one seller's packs with other sellers' *spare* stock.

        Packs that cannot be replaced incur the penalty for not buying them.
        """
        extra_cost = -cost * quantity
        for unit_cost, available, other in spare:
            if other != index:
                replaced = min(available, quantity)
                extra_cost += replaced * unit_cost
                quantity -= replaced
                if not quantity:
                    return extra_cost
        return extra_cost + quantity * self._penalty

    def _compute(self, open_bits: int, last: int) -> DemandSourcing:
        taken, remaining = self._fill_greedily(open_bits)
        total = sum(cost * quantity for cost, quantity, _ in taken) + remaining * self._penalty
        costliest_first = [(cost, quantity) for cost, quantity, _ in reversed(taken)]
        if remaining:
            costliest_first.insert(0, (self._penalty, remaining))
        savings = []
        sales = []
        lots = []
        for index, (cost, stock) in enumerate(self._supply):
            if cost >= costliest_first[0][0]:
                break
            if open_bits >> index & 1:
                continue
            saved = 0
            free = stock
            for other, quantity in costliest_first:
                if other <= cost or not free:
                    break
                quantity = min(quantity, free)
                saved += quantity * (other - cost)
                free -= quantity
            if saved:
                savings.append((self.sellers[index], saved))
                sales.append((self.sellers[index], (stock - free) * self._lots[index].price_minor))
        spare = self._get_spare_supply(open_bits, taken)
        for cost, quantity, index in taken:
            seller, offer, _, price = self._lots[index]
            lots.append(PurchaseLot(seller, offer, quantity, quantity * price))
            sales.append((seller, quantity * price))
            if extra_cost := self._get_replacement_cost(cost, quantity, index, spare):
                savings.append((seller, extra_cost))
        return DemandSourcing(total, tuple(lots), savings, sales, last)


class _PartialSourcing(NamedTuple):
    """Purchases that cover part of the required amount of a shopping list item."""

    remaining: int
    """The amount still unmet."""
    cost: int
    lots: tuple[PurchaseLot, ...]


class _ParetoFront:
    """The Pareto-optimal ways to buy a shopping list item from a set of sellers, trading shortfall against cost."""

    __slots__ = ("bits", "gains", "parts", "sales")

    def __init__(self, parts: list[_PartialSourcing], bits: int) -> None:
        self.parts = parts
        self.bits = bits
        """The bitmask of the sellers that affect `parts`."""
        self.gains: list[tuple[int, int]] | None = None
        """(seller, saving if opened), computed lazily."""
        self.sales: list[tuple[int, int]] = []


class KnapsackSourcingSolver:
    """Solver for a list item sold in mixed pack sizes, with price tiers or minimum quantities.

    Uses dynamic programming: it adds one seller at a time and caches the Pareto-optimal purchases for each set of
    sellers.
    """

    def __init__(self, options: list[list[PurchaseOption]], required: int, penalty: int) -> None:
        self._required = required
        self._penalty = penalty
        empty = _ParetoFront([_PartialSourcing(required, 0, ())], 0)
        parts: dict[int, list[_PartialSourcing]] = {}
        for group in options:
            seller = group[0].lot.seller
            own = [_PartialSourcing(option.amount, option.cost, (option.lot,)) for option in group]
            combined = self._extend_front(parts.get(seller, empty.parts), own)
            parts[seller] = combined
        # Order by cost-effectiveness, so that later sellers rarely change a front.
        ranked = sorted(
            (min(part.cost + part.remaining * penalty for part in group), seller) for seller, group in parts.items()
        )
        self.sellers = [seller for _, seller in ranked if parts[seller] != empty.parts]
        self._supplies = [
            [_PartialSourcing(required - part.remaining, part.cost, part.lots) for part in parts[seller] if part.lots]
            for seller in self.sellers
        ]
        self._fronts = {0: empty}
        self._cache: dict[int, DemandSourcing] = {}

    def solve(self, open_bits: int) -> DemandSourcing:
        """Return the cheapest combination of packs from the sellers in the bitmask *open_bits*."""
        sourcing = self._cache.get(open_bits)
        if sourcing is None:
            sourcing = self._cache[open_bits] = self._compute(open_bits)
        return sourcing

    def get_alternatives(self, open_bits: int, index: int) -> list[DemandSourcing]:
        """Return one way to buy the list item for each combination of packs that the seller at *index* can supply.

        The rest of the required amount is bought as cheaply as possible from the other sellers in *open_bits*.
        """
        # Skip parts that already cover the demand, so that nothing is bought twice.
        others = [part for part in self._get_front(open_bits & ~(1 << index)).parts if part.remaining]
        others = others or self._fronts[0].parts  # Free goods have displaced buying nothing.
        alternatives = []
        for amount, cost, lots in self._supplies[index]:
            rest, best = min(
                [
                    (part.cost + max(part.remaining - amount, 0) * self._penalty, position)
                    for position, part in enumerate(others)
                ]
            )
            alternatives.append(DemandSourcing(cost + rest, lots + others[best].lots, [], []))
        return alternatives

    def _extend_front(self, parts: list[_PartialSourcing], supplies: list[_PartialSourcing]) -> list[_PartialSourcing]:
        """Extend each partial purchase in *parts* by at most one of *supplies*, and return the Pareto-optimal results.

        In *parts*, the first field is the amount still missing. In *supplies*, it is the amount provided.
        """
        candidates = parts + [
            _PartialSourcing(remaining - amount if remaining > amount else 0, cost + extra_cost, lots + lot)
            for remaining, cost, lots in parts
            if remaining
            for amount, extra_cost, lot in supplies
        ]
        candidates.sort()
        cheaper: list[_PartialSourcing] = []
        for part in candidates:
            if not cheaper or part[1] < cheaper[-1][1]:
                cheaper.append(part)
        front: list[_PartialSourcing] = []
        best_cost = 1 << 200
        penalty = self._penalty
        for part in reversed(cheaper):
            # Buying less and paying the penalty may be cheaper.
            if (cost := part[1] + part[0] * penalty) < best_cost:
                front.append(part)
                best_cost = cost
        front.reverse()
        return front

    def _get_front(self, open_bits: int) -> _ParetoFront:
        front = self._fronts.get(open_bits)
        if front is None:
            index = open_bits.bit_length() - 1
            front = self._get_front(open_bits ^ (1 << index))
            parts = self._extend_front(front.parts, self._supplies[index])
            if parts != front.parts:
                front = _ParetoFront(parts, front.bits | 1 << index)
            self._fronts[open_bits] = front
        return front

    def _compute(self, open_bits: int) -> DemandSourcing:
        front = self._get_front(open_bits)
        # The first part is best: it was kept only if it beats the penalty of the others.
        remaining, cost, lots = front.parts[0]
        total = cost + remaining * self._penalty
        if front.gains is None:
            front.gains = self._compute_gains(front, total)
        sold: dict[int, int] = {}
        for lot in lots:
            sold[lot.seller] = sold.get(lot.seller, 0) + lot.price_minor
        savings = list(front.gains)
        for seller in sold:
            without = self._get_front(open_bits ^ (1 << self.sellers.index(seller))).parts[0]
            savings.append((seller, without.cost + without.remaining * self._penalty - total))
        return DemandSourcing(total, lots, savings, front.sales + list(sold.items()))

    def _compute_gains(self, front: _ParetoFront, total: int) -> list[tuple[int, int]]:
        gains: list[tuple[int, int]] = []
        completion_costs: dict[int, int] = {}
        for index, seller in enumerate(self.sellers):
            if front.bits >> index & 1:
                continue
            saved = 0
            sales = 0
            for amount, cost, lots in self._supplies[index]:
                rest = completion_costs.get(amount)
                if rest is None:
                    rest = completion_costs[amount] = min(
                        [part.cost + max(part.remaining - amount, 0) * self._penalty for part in front.parts]
                    )
                if total - cost - rest > saved:
                    saved = total - cost - rest
                    sales = sum([lot.price_minor for lot in lots])
            if saved:
                gains.append((seller, saved))
                front.sales.append((seller, sales))
        return gains
