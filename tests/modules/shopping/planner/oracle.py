"""Brute-force reference implementation for validating plans and finding the optimal cost.

Written only from the documentation of the `problem` and `plan` modules.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from itertools import pairwise, permutations, product

from coopnode.common.distances import UNREACHABLE
from coopnode.modules.shopping.planner.plan import PurchasePlan
from coopnode.modules.shopping.planner.problem import PurchaserProblem, SupplyOffer


def line_price(offer: SupplyOffer, packs: int) -> int:
    return packs * [step.price_minor for step in offer.price_tiers if step.min_quantity <= packs][-1] if packs else 0


def simulate_route(problem: PurchaserProblem, order: tuple[int, ...]) -> tuple[int, int, int] | None:
    """Return (meters, seconds, direct meters from start to end), or None if the route is infeasible."""
    travel = problem.travel
    limits = problem.limits
    if not order:
        return 0, 0, 0
    places = [travel.start, *(problem.shops[shop].place for shop in order), travel.end]
    meters = now = 0
    for number, (a, b) in enumerate(pairwise(places)):
        if a is not None and b is not None:
            if UNREACHABLE in (travel.distances_m[a][b], travel.durations_s[a][b]):
                return None
            meters += travel.distances_m[a][b]
            now += travel.durations_s[a][b]
        if number < len(order):
            shop = problem.shops[order[number]]
            if shop.windows_s is not None:
                start_times = [
                    max(now, since) for since, until in shop.windows_s if max(now, since) + shop.service_time_s <= until
                ]
                if not start_times:
                    return None
                now = start_times[0]
            now += shop.service_time_s
    too_far = limits.max_distance_m is not None and meters > limits.max_distance_m
    too_long = limits.max_duration_s is not None and now > limits.max_duration_s
    if too_far or too_long or (limits.max_stops is not None and len(order) > limits.max_stops):
        return None
    ends = travel.start, travel.end
    direct_m = 0 if ends[0] is None or ends[1] is None else travel.distances_m[ends[0]][ends[1]]
    return meters, now, direct_m


def objective(
    problem: PurchaserProblem, order: tuple[int, ...], paid: int, substitution_minor: int, missing: list[int]
) -> Fraction:
    """Return the objective of mode BEST, in minor units."""
    times = simulate_route(problem, order)
    assert times is not None
    meters, seconds, straight = times
    ends = (problem.travel.start, problem.travel.end)
    costs = problem.costs
    straight_s = 0
    if order and ends[0] is not None and ends[1] is not None:
        straight_s = problem.travel.durations_s[ends[0]][ends[1]]
    travel_cost = Fraction(costs.per_km_minor * (meters - straight), 1000)
    travel_cost += Fraction(costs.per_hour_minor * (seconds - straight_s), 3600) + costs.per_stop_minor * len(order)
    missing_cost = sum(
        Fraction(need.penalty_minor * remaining, need.amount)
        for need, remaining in zip(problem.demands, missing, strict=True)
    )
    return paid + substitution_minor + travel_cost + missing_cost


def assert_valid_plan(problem: PurchaserProblem, plan: PurchasePlan) -> None:
    """Assert that a plan respects limits, opening hours and stock, and that its totals are correct."""
    order = tuple(stop.shop for stop in plan.stops)
    assert len(set(order)) == len(order)
    times = simulate_route(problem, order)
    assert times is not None
    assert times[:2] == (plan.distance_m, plan.duration_s)
    shipped = {item.shop: item for item in plan.orders}
    goods = dict.fromkeys(shipped, 0)
    remaining = [need.amount for need in problem.demands]
    for purchase in plan.purchases:
        offer = problem.offers[purchase.offer]
        assert purchase.quantity >= offer.min_quantity
        assert offer.stock_quantity is None or purchase.quantity <= offer.stock_quantity
        assert purchase.price_minor == line_price(offer, purchase.quantity)
        assert offer.shop in (shipped if purchase.delivered else order)
        if purchase.delivered:
            goods[offer.shop] += purchase.price_minor
        remaining[offer.demand] -= purchase.quantity * offer.pack_size
    for shop, item in shipped.items():
        method = problem.shops[shop].deliveries[item.method]
        assert item.goods_minor == goods[shop] >= method.minimum_minor
        free = method.free_from_minor is not None and item.goods_minor >= method.free_from_minor
        assert item.fee_minor == (0 if free else method.fee_minor)
    assert {item.demand: item.amount for item in plan.shortfalls} == {
        need: amount for need, amount in enumerate(remaining) if amount > 0
    }
    assert plan.goods_minor == sum(item.price_minor for item in plan.purchases)
    assert plan.delivery_minor == sum(item.fee_minor for item in plan.orders)
    budget = problem.limits.budget_minor
    assert budget is None or plan.goods_minor + plan.delivery_minor <= budget
    assert plan.bound_minor is None or plan.bound_minor <= plan.cost_minor


def plan_cost(problem: PurchaserProblem, plan: PurchasePlan) -> Fraction:
    """Recompute a plan's objective in mode BEST."""
    remaining = [need.amount for need in problem.demands]
    substitution_minor = 0
    for purchase in plan.purchases:
        offer = problem.offers[purchase.offer]
        remaining[offer.demand] -= purchase.quantity * offer.pack_size
        substitution_minor += purchase.quantity * offer.substitution_cost_minor
    order = tuple(stop.shop for stop in plan.stops)
    return objective(
        problem,
        order,
        plan.goods_minor + plan.delivery_minor,
        substitution_minor,
        [max(amount, 0) for amount in remaining],
    )


# Exhaustive search


def optimal_cost(problem: PurchaserProblem) -> Fraction:
    """Return the lowest possible cost in mode BEST."""
    shops = range(len(problem.shops))
    totals = []
    for choices in product(("shut", "go", "send"), repeat=len(problem.shops)):
        visited = [shop for shop in shops if choices[shop] == "go"]
        shipped = [shop for shop in shops if choices[shop] == "send"]
        if any(problem.shops[shop].place is None for shop in visited):
            continue
        if any(not problem.shops[shop].deliveries for shop in shipped):
            continue
        trips = [order for order in permutations(visited) if simulate_route(problem, order) is not None]
        if trips:
            travel_cost = min(objective(problem, order, 0, 0, [0] * len(problem.demands)) for order in trips)
            totals += [travel_cost + goods for goods in _purchase_costs(problem, {*visited, *shipped}, shipped)]
    return min(totals)


def _purchase_costs(problem: PurchaserProblem, available_shops: set[int], shipped: list[int]) -> Iterator[Fraction]:
    """Yield the total of goods, fees and missing-item penalties for every feasible set of purchases."""
    sums: dict[tuple[int, ...], Fraction] = {(0,) * (len(shipped) + 1): Fraction(0)}
    for number in range(len(problem.demands)):
        options = list(_purchase_options(problem, number, available_shops, shipped))
        extended: dict[tuple[int, ...], Fraction] = {}
        for before, subtotal in sums.items():
            for more, added in options:
                key = tuple(a + b for a, b in zip(before, more, strict=True))
                if key not in extended or subtotal + added < extended[key]:
                    extended[key] = subtotal + added
        sums = extended
    budget = problem.limits.budget_minor
    for (paid, *sold), subtotal in sums.items():
        fees = [_shipping_fee(problem, shop, goods) for shop, goods in zip(shipped, sold, strict=True)]
        if None not in fees and (budget is None or paid + sum(fee or 0 for fee in fees) <= budget):
            yield subtotal + sum(fee or 0 for fee in fees)


def _shipping_fee(problem: PurchaserProblem, shop: int, goods: int) -> int | None:
    fees = [
        0 if method.free_from_minor is not None and goods >= method.free_from_minor else method.fee_minor
        for method in problem.shops[shop].deliveries
        if goods >= method.minimum_minor
    ]
    return min(fees, default=None)


def _purchase_options(
    problem: PurchaserProblem, number: int, available_shops: set[int], shipped: list[int]
) -> Iterator[tuple[tuple[int, ...], Fraction]]:
    """Yield ((total paid, *amount per shipping shop), cost) for each way to cover one demand."""
    need = problem.demands[number]
    offers = [
        replace(offer, stock_quantity=_max_packs(offer, need.amount))
        for offer in problem.offers
        if offer.demand == number and offer.shop in available_shops
    ]
    counts = [[0, *range(offer.min_quantity, (offer.stock_quantity or 0) + 1)] for offer in offers]
    for packs in product(*counts):
        paid = [line_price(offer, count) for offer, count in zip(offers, packs, strict=True)]
        substitution_minor = sum(
            offer.substitution_cost_minor * count for offer, count in zip(offers, packs, strict=True)
        )
        supplied = sum(offer.pack_size * count for offer, count in zip(offers, packs, strict=True))
        if any(
            count and len(offer.price_tiers) == 1 and supplied - offer.pack_size * offer.min_quantity >= need.amount
            for offer, count in zip(offers, packs, strict=True)
        ):
            continue  # Never buy surplus packs, even to reach an order threshold.
        remaining = max(need.amount - supplied, 0)
        sold = [sum(p for p, offer in zip(paid, offers, strict=True) if offer.shop == shop) for shop in shipped]
        yield (sum(paid), *sold), sum(paid) + substitution_minor + Fraction(need.penalty_minor * remaining, need.amount)


def _max_packs(offer: SupplyOffer, wanted: int) -> int:
    """Return the packs needed, or more if a price tier lowers the total, capped by stock."""
    needed = max(-(-wanted // offer.pack_size), offer.min_quantity)
    cheaper_tiers = [
        step.min_quantity
        for step in offer.price_tiers
        if line_price(offer, step.min_quantity) < line_price(offer, needed)
    ]
    limit = max([needed, *cheaper_tiers])
    return limit if offer.stock_quantity is None else min(limit, offer.stock_quantity)
