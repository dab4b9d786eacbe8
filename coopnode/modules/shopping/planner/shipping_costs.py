"""Applies shipping fees, minimum orders, free shipping thresholds and the budget to a shopping plan.

Purchases are first assigned to sellers by the cost of goods alone. This module then moves purchases between sellers
where that saves more in fees than it costs, and drops purchases that exceed the budget.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from coopnode.modules.shopping.planner import item_sourcing
from coopnode.modules.shopping.planner.item_sourcing import QUANTITY_SAMPLES, DemandSourcing, PurchaseLot
from coopnode.modules.shopping.planner.objective_weights import PlanningObjective, compute_price_minor
from coopnode.modules.shopping.planner.problem import DeliveryRate
from coopnode.modules.shopping.planner.seller_assignment import PurchaseAllocation

MAX_KNAPSACK_STATES = 200
"""Beam width when searching for a way to reach a threshold."""
MAX_TURNS = 6
"""How often purchases may be moved back to one seller while balancing orders between sellers."""

# Penalty for moving purchases away from a seller that needs them to reach a shipping threshold. It starts at a tenth of
# their price and grows each time, so that goods do not move between two sellers forever.
INITIAL_SHADOW_PRICE = 0.1
SHADOW_PRICE_GROWTH = 1.5


class AllocationCost(NamedTuple):
    """The total cost of an assignment of purchases to sellers."""

    cost: int
    """Goods, penalties and fees, in objective units."""
    sourcings: Sequence[DemandSourcing]
    """The purchases for each list item, after moving some between sellers to save shipping fees."""
    below_minimum: int | None = None
    """A seller whose order is below its minimum. If set, the other fields are meaningless."""


def find_cheapest_shipping(methods: Sequence[DeliveryRate], goods_minor: int) -> tuple[int, int] | None:
    """Return (fee in minor units, method index) for an order value, or None if it is below all minimums."""
    fees = [
        (0 if method.free_from_minor is not None and goods_minor >= method.free_from_minor else method.fee_minor, index)
        for index, method in enumerate(methods)
        if goods_minor >= method.minimum_minor
    ]
    return min(fees, default=None)


def estimate_best_fee(methods: Sequence[DeliveryRate], goods_minor: int) -> int:
    """Estimate a seller's lowest shipping fee, plus the cost of enlarging the order to qualify for that fee.

    Enlarging the order is assumed to cost a tenth of the value added.
    """
    return min(
        fee + int(max(threshold - goods_minor, 0) * INITIAL_SHADOW_PRICE)
        for method in methods
        for fee, threshold in ((method.fee_minor, method.minimum_minor), (0, method.free_from_minor))
        if threshold is not None
    )


class SourcingChange(NamedTuple):
    """An alternative way to buy one list item, which raises a seller's order value."""

    moved: int
    """The increase in the seller's order value, in minor units. At least 1."""
    cost: int
    demand: int
    sourcing: DemandSourcing


def select_cheapest_changes(
    changes: Iterable[SourcingChange], gap: int, cost_limit: int
) -> list[SourcingChange] | None:
    """Return the cheapest purchase changes that raise an order's value by at least *gap*.

    Return None if they cost *cost_limit* or more. Solves a multiple-choice knapsack problem over at most
    `MAX_KNAPSACK_STATES` non-dominated states.
    """
    states: list[tuple[int, int, tuple[SourcingChange, ...]]] = [(0, 0, ())]
    by_demand: dict[int, list[SourcingChange]] = {}
    for change in changes:
        by_demand.setdefault(change.demand, []).append(change)
    for group in by_demand.values():
        candidates = states + [
            (moved + change.moved if moved + change.moved < gap else gap, cost + change.cost, (*taken, change))
            for moved, cost, taken in states
            if moved < gap
            for change in group
            if cost + change.cost < cost_limit
        ]
        candidates.sort(key=lambda state: (-state[0], state[1]))
        states = []
        for state in candidates:
            if not states or state[1] < states[-1][1]:
                states.append(state)
        if len(states) > MAX_KNAPSACK_STATES:
            # Keep the furthest state and an even sample of the others.
            states = [states[0], *states[1 :: len(states) // MAX_KNAPSACK_STATES + 1]]
    moved, cost, taken = states[0]
    return list(taken) if moved >= gap and cost < cost_limit else None


class AllocationEvaluator:
    """Computes the total cost of an assignment of purchases to sellers, including shipping."""

    def __init__(self, objective: PlanningObjective) -> None:
        self._objective = objective
        self._budget = objective.problem.limits.budget_minor
        self._cache: dict[tuple[frozenset[int], frozenset[int]], AllocationCost | None] = {}

    def estimate_cost(self, allocation: PurchaseAllocation, shippers: Sequence[int]) -> int:
        """Return a quick, optimistic estimate of the total cost, in the units of the planner's cost function."""
        fees = 0
        for seller in shippers:
            goods = allocation.sales[seller]
            min_fee = 1 << 62
            for method in self._objective.sellers[seller].deliveries:
                if goods >= method.minimum_minor:
                    min_fee = min(min_fee, method.fee_minor)
                if method.free_from_minor is not None:
                    min_fee = min(min_fee, int(max(method.free_from_minor - goods, 0) * INITIAL_SHADOW_PRICE / 2))
            fees += min_fee if min_fee < 1 << 62 else 0
        # No plan exceeds the budget, which bounds the surcharge to remove.
        return (
            allocation.cost
            + fees * (self._objective.money_weight + self._objective.surcharge)
            - self._objective.surcharge * (self._budget or 0)
        )

    def evaluate(
        self, allocation: PurchaseAllocation, shippers: Sequence[int], stops: Iterable[int] = ()
    ) -> AllocationCost | None:
        """Return a plan's total cost including shipping, or None if the budget cannot be met.

        *shippers* are the sellers that deliver, and *stops* those that the buyer visits.
        """
        if not shippers and self._budget is None:
            return AllocationCost(allocation.cost, allocation.sourcings)
        key = frozenset(stops), frozenset(shippers)
        if key not in self._cache:
            self._cache[key] = self._compute(allocation, sorted(shippers))
        return self._cache[key]

    def _compute(self, allocation: PurchaseAllocation, shippers: Sequence[int]) -> AllocationCost | None:
        sourcings = (
            _OrderBalancer(self._objective, allocation, shippers).balance() if shippers else list(allocation.sourcings)
        )
        if self._objective.surcharge:
            sourcings = [self._remove_surcharge(sourcing) for sourcing in sourcings]
        if self._budget is not None and not self._enforce_budget(sourcings, shippers):
            return None
        sold = _sum_sales(sourcings)
        fees = 0
        for seller in shippers:
            method = find_cheapest_shipping(self._objective.sellers[seller].deliveries, sold.get(seller, 0))
            if method is None or seller not in sold:
                return AllocationCost(0, sourcings, below_minimum=seller)
            fees += method[0]
        return AllocationCost(
            sum([sourcing.cost for sourcing in sourcings]) + fees * self._objective.money_weight, sourcings
        )

    def _remove_surcharge(self, sourcing: DemandSourcing) -> DemandSourcing:
        """Return an item's purchases at their true cost, without the artificial surcharge used to meet the budget."""
        surcharge = self._objective.surcharge * sum([lot.price_minor for lot in sourcing.lots])
        return DemandSourcing(sourcing.cost - surcharge, sourcing.lots, [], []) if surcharge else sourcing

    def _enforce_budget(self, sourcings: list[DemandSourcing], shippers: Sequence[int]) -> bool:
        """Drop the least valuable purchases until the budget is met, and return whether it is."""
        assert self._budget is not None
        for _ in range(4):
            sold = _sum_sales(sourcings)
            fees = [
                find_cheapest_shipping(self._objective.sellers[seller].deliveries, sold.get(seller, 0))
                for seller in shippers
            ]
            excess = sum(sold.values()) + sum(fee[0] for fee in fees if fee) - self._budget
            if excess <= 0:
                return True
            changes = select_cheapest_changes(self._iter_reductions(sourcings), excess, 1 << 200)
            if changes is None:
                return False
            for change in changes:
                sourcings[change.demand] = change.sourcing
        return False

    def _iter_reductions(self, sourcings: list[DemandSourcing]) -> Iterable[SourcingChange]:
        offers = self._objective.problem.offers
        for demand, current in enumerate(sourcings):
            required = self._objective.problem.demands[demand].amount
            for reduced_lots in self._iter_reduced_lots(current.lots):
                saved = sum(lot.price_minor for lot in current.lots) - sum(lot.price_minor for lot in reduced_lots)
                if saved > 0:
                    amount = sum(lot.quantity * offers[lot.offer].pack_size for lot in reduced_lots)
                    cost = max(required - amount, 0) * self._objective.penalties[demand]
                    cost += sum(item_sourcing.compute_lot_cost(self._objective, lot) for lot in reduced_lots)
                    yield SourcingChange(
                        saved, max(cost - current.cost, 0), demand, DemandSourcing(cost, reduced_lots, [], [])
                    )

    def _iter_reduced_lots(self, lots: tuple[PurchaseLot, ...]) -> Iterable[tuple[PurchaseLot, ...]]:
        """Yield cheaper variants of an item's purchases: all dropped, one dropped, or one with fewer packs."""
        if len(lots) > 1:
            yield ()
        for index, lot in enumerate(lots):
            offer = self._objective.problem.offers[lot.offer]
            for quantity in {0, *(lot.quantity * part // QUANTITY_SAMPLES for part in range(QUANTITY_SAMPLES))}:
                if not quantity or quantity >= offer.min_quantity:
                    fewer = lot._replace(quantity=quantity, price_minor=compute_price_minor(offer, quantity))
                    yield lots[:index] + ((fewer,) if quantity else ()) + lots[index + 1 :]


class _OrderBalancer:
    """Moves purchases between delivering sellers so that their orders reach shipping thresholds."""

    def __init__(self, objective: PlanningObjective, allocation: PurchaseAllocation, shippers: Sequence[int]) -> None:
        self._allocation = allocation
        self._shippers = shippers
        self._money = objective.money_weight + objective.surcharge
        self._methods = {seller: objective.sellers[seller].deliveries for seller in shippers}
        self._sourcings = list(allocation.sourcings)
        self._sold = _sum_sales(self._sourcings, self._shippers)
        self._targets = dict.fromkeys(shippers, 0)
        """The order value each seller needs to keep its current fee."""
        self._shadow_prices = dict.fromkeys(shippers, int(self._money * INITIAL_SHADOW_PRICE))
        """The cost of adding one minor unit to each seller's order."""

    def balance(self) -> list[DemandSourcing]:
        """Return the purchases for each list item that give the lowest total cost found, including fees."""
        best = self._sourcings[:]
        best_cost = self._get_total_cost()
        queue = list(self._shippers)
        turns = dict.fromkeys(self._shippers, MAX_TURNS)
        while queue:
            seller = queue.pop(0)
            turns[seller] -= 1
            if not self._reach_threshold(seller):
                continue
            if (total := self._get_total_cost()) < best_cost:
                best = self._sourcings[:]
                best_cost = total
            queue += [
                other
                for other in self._shippers
                if turns[other] and other not in queue and self._sold[other] < self._targets[other]
            ]
        return self._revert_needless_changes(best, best_cost)

    def _revert_needless_changes(self, sourcings: list[DemandSourcing], best_cost: int) -> list[DemandSourcing]:
        """Restore the original purchases for each shopping list item where that lowers the total cost."""
        for demand, original in enumerate(self._allocation.sourcings):
            current = sourcings[demand]
            if current is original:
                continue
            trial = [*sourcings[:demand], original, *sourcings[demand + 1 :]]
            self._sold = _sum_sales(trial, self._shippers)
            self._sourcings = trial
            if (total := self._get_total_cost()) < best_cost:
                sourcings = trial
                best_cost = total
        return sourcings

    def _get_total_cost(self) -> int:
        total = sum([sourcing.cost for sourcing in self._sourcings])
        for seller, methods in self._methods.items():
            method = find_cheapest_shipping(methods, self._sold[seller])
            # An order below its minimum is infeasible.
            total += self._money * method[0] if method else 1 << 100
        return total

    def _reach_threshold(self, seller: int) -> bool:
        """Move purchases to *seller* to reach its minimum order or a lower shipping fee, if that saves more than it
        costs.
        """
        methods = self._methods[seller]
        goods = self._sold[seller]
        current_fee = find_cheapest_shipping(methods, goods)
        best: tuple[int, int, list[SourcingChange]] | None = None
        moves: list[SourcingChange] | None = None
        for target in sorted(
            {threshold for method in methods for threshold in (method.minimum_minor, method.free_from_minor or 0)}
        ):
            if target <= goods:
                self._targets[seller] = target
                continue
            new_fee = find_cheapest_shipping(methods, target)
            if new_fee is None or (current_fee is not None and new_fee[0] >= current_fee[0]):
                continue
            # Reaching the minimum is worth the seller's marginal value.
            saved = (
                current_fee[0] - new_fee[0]
                if current_fee
                else self._allocation.savings[seller] // self._money - new_fee[0]
            )
            cost_limit = saved * self._money
            if moves is None:
                moves = list(self._iter_moves(seller))
            useful = [move for move in moves if move.cost < cost_limit]
            if sum([move.moved for move in useful]) < target - goods:
                continue
            changes = select_cheapest_changes(useful, target - goods, cost_limit)
            if changes is not None:
                cost = sum([change.cost for change in changes]) + new_fee[0] * self._money
                if best is None or cost < best[0]:
                    best = cost, target, changes
        if best is None:
            return False
        _, self._targets[seller], changes = best
        self._shadow_prices[seller] = max(
            int(self._shadow_prices[seller] * SHADOW_PRICE_GROWTH),
            *[selected.cost // selected.moved for selected in changes],
        )
        for change in changes:
            self._replace_sourcing(change.demand, change.sourcing)
        return True

    def _replace_sourcing(self, demand: int, sourcing: DemandSourcing) -> None:
        for lot in self._sourcings[demand].lots:
            if lot.seller in self._sold:
                self._sold[lot.seller] -= lot.price_minor
        for lot in sourcing.lots:
            if lot.seller in self._sold:
                self._sold[lot.seller] += lot.price_minor
        self._sourcings[demand] = sourcing

    def _iter_moves(self, seller: int) -> Iterable[SourcingChange]:
        """Yield ways to move purchases to *seller*.

        Each move's cost includes a penalty if it drops another seller's order below a shipping threshold.
        """
        sold = self._sold
        targets = self._targets
        shadow_prices = self._shadow_prices
        for demand, alternatives in self._allocation.get_alternatives(seller):
            current = self._sourcings[demand]
            current_sales = lost = 0
            for lot in current.lots:
                if lot.seller == seller:
                    current_sales += lot.price_minor
            for alternative in alternatives:
                moved = -current_sales
                cost = alternative.cost - current.cost
                other_sales = {}
                for lot in alternative.lots:
                    if lot.seller == seller:
                        moved += lot.price_minor
                    else:
                        other_sales[lot.seller] = lot.price_minor
                if moved <= 0:
                    continue
                for lot in current.lots:
                    other = lot.seller
                    if other in targets and other != seller:
                        lost = lot.price_minor - other_sales.get(other, 0)
                        if lost > 0 and (gap := targets[other] - sold[other] + lost) > 0:
                            cost += min(gap, lost) * shadow_prices[other]
                yield SourcingChange(moved, max(cost, 0), demand, alternative)


def _sum_sales(sourcings: Iterable[DemandSourcing], sellers: Iterable[int] = ()) -> dict[int, int]:
    """Return the value of the planned purchases from each seller, in minor units. *sellers* are always included."""
    sold = dict.fromkeys(sellers, 0)
    for sourcing in sourcings:
        for lot in sourcing.lots:
            sold[lot.seller] = sold.get(lot.seller, 0) + lot.price_minor
    return sold
