"""Incrementally assigns each shopping list item to the cheapest of the sellers that the plan uses.

`savings` holds, per seller, the cost saved by adding it to the plan or incurred by removing it. Adding or removing a
seller updates only the affected items, so this scales to hundreds of sellers.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from coopnode.modules.shopping.planner.item_sourcing import DemandSourcing, SourcingSolver, build_sourcing_solvers
from coopnode.modules.shopping.planner.objective_weights import PlanningObjective
from coopnode.modules.shopping.planner.order_thresholds import enumerate_top_ups


class AllocationSnapshot(NamedTuple):
    """The saved state of a `PurchaseAllocation`."""

    bits: list[int]
    sourcings: list[DemandSourcing]
    savings: list[int]
    sales: list[int]
    cost: int


class PurchaseAllocation:
    """The cheapest assignment of purchases to the open sellers, meaning those that the plan currently uses."""

    def __init__(self, objective: PlanningObjective, penalties: Sequence[int]) -> None:
        self.solvers: list[SourcingSolver] = build_sourcing_solvers(objective, penalties)
        self._demand_bits: list[list[tuple[int, int]]] = [[] for _ in objective.sellers]
        for demand, solver in enumerate(self.solvers):
            for index, seller in enumerate(solver.sellers):
                self._demand_bits[seller].append((demand, 1 << index))
        self._objective = objective
        self._penalties = penalties
        self._top_ups: dict[int, dict[int, list[DemandSourcing]]] = {}
        self._alternatives: dict[tuple[int, int, int], list[DemandSourcing]] = {}
        self._bits = [0] * len(self.solvers)
        self.sourcings = [solver.solve(0) for solver in self.solvers]
        self.savings = [0] * len(objective.sellers)
        """For each seller, how much using it lowers the cost, in objective units."""
        self.sales = [0] * len(objective.sellers)
        """Each seller's sales in minor units, actual or if opened. Maintained only if some seller delivers."""
        self._tracks_sales = any(seller.deliveries for seller in objective.sellers)
        self.cost = sum(sourcing.cost for sourcing in self.sourcings)
        """Cost of goods plus penalties for unmet demand, in objective units."""
        for sourcing in self.sourcings:
            for seller, saved in sourcing.savings:
                self.savings[seller] += saved
            for seller, sold in sourcing.sales:
                self.sales[seller] += sold

    def toggle_sellers(self, *sellers: int) -> None:
        """Add each of *sellers* to the sellers that the plan uses, or remove it if it is among them."""
        bits = self._bits
        sourcings = self.sourcings
        savings = self.savings
        solvers = self.solvers
        cost = self.cost
        affected = set()
        for seller in sellers:
            for demand, bit in self._demand_bits[seller]:
                bits[demand] ^= bit
                if bit <= sourcings[demand].highest_bit:
                    affected.add(demand)
        for demand in affected:
            old = sourcings[demand]
            new = solvers[demand].solve(bits[demand])
            if new is old:
                continue
            sourcings[demand] = new
            cost += new.cost - old.cost
            for other, saved in old.savings:
                savings[other] -= saved
            for other, saved in new.savings:
                savings[other] += saved
            if self._tracks_sales:
                for other, sold in old.sales:
                    self.sales[other] -= sold
                for other, sold in new.sales:
                    self.sales[other] += sold
        self.cost = cost

    def get_alternatives(self, seller: int) -> list[tuple[int, list[DemandSourcing]]]:
        """For each shopping list item that *seller* can supply, return (item index, ways to buy it using *seller*)."""
        if seller not in self._top_ups:
            self._top_ups[seller] = {
                demand: enumerate_top_ups(self._objective, demand, seller, self._penalties[demand])
                for demand, supply in enumerate(self._objective.offers_by_demand)
                if any(other == seller for other, _ in supply)
            }
        result = list(self._top_ups[seller].items())
        for demand, bit in self._demand_bits[seller]:
            key = (demand, self._bits[demand], bit)
            alternatives = self._alternatives.get(key)
            if alternatives is None:
                alternatives = self._alternatives[key] = self.solvers[demand].get_alternatives(
                    self._bits[demand], bit.bit_length() - 1
                )
            result.append((demand, alternatives))
        return result

    def snapshot(self) -> AllocationSnapshot:
        """Return the current state for `restore`."""
        return AllocationSnapshot(self._bits[:], self.sourcings[:], self.savings[:], self.sales[:], self.cost)

    def restore(self, snapshot: AllocationSnapshot) -> None:
        """Reset the allocation to a state saved by `snapshot`. The same snapshot can be restored again."""
        self._bits = snapshot.bits[:]
        self.sourcings = snapshot.sourcings[:]
        self.cost = snapshot.cost
        self.savings = snapshot.savings[:]
        self.sales = snapshot.sales[:]
