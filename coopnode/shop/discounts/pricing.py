"""Apply member discounts and contract prices to the listings shown to a signed-in member or company.

Guests, API clients and other nodes always see published prices, because their `CatalogReader` is created without
`CustomerPrices`.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from itertools import pairwise
from math import ceil
from typing import cast

from coopnode.node.catalog.listing_views import ListingView, ProductCard, to_priced_record
from coopnode.node.catalog.models import ProductCode
from coopnode.node.catalog.queries import CatalogCache, CatalogReader
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.catalog.unit_prices import format_listing_price, get_compared_offer_price
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import discounts
from coopnode.protocol.catalog.discounts import DiscountBuyer, DiscountedPrice, DiscountRule
from coopnode.protocol.decimals import ExactNumber
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders.customer_accounts import CustomerContract, get_accounts

_SellerRules = tuple[Sequence[DiscountRule], DiscountBuyer, CustomerContract]


def open_catalog(
    tx: Transaction, context: NodeContext, cache: CatalogCache | None, customer_id: bytes | None
) -> CatalogReader:
    """Return the catalog with a member's or company's prices, or with public prices if *customer_id* is None."""
    return CatalogReader(tx, context, cache, None if customer_id is None else CustomerPrices(tx, context, customer_id))


def include_contract_offers(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, search: SearchService, cards: Sequence[ProductCard]
) -> None:
    """Lower the `lowest_price_minor` of product cards to the customer's price for other offers with the same GTIN.

    The index knows only public prices, so the offer that represents a product need not be the customer's cheapest.
    """
    compared = [card for card in cards if card["offer_count"] > 1 and "gtin" in card and card["lowest_price_minor"]]
    if catalog.customer_id is None or not compared:
        return
    suppliers = get_accounts(tx).list_contracts(context, catalog.customer_id)
    if not suppliers:
        return
    matches = search.find_by_codes(tx, [ProductCode(card["gtin"], True, None) for card in compared])
    # All offers, or a partial replica would reveal to the node that it asks who the customer's suppliers are.
    catalog.prefetch_listings(key for keys in matches for key in keys)
    for card, keys in zip(compared, matches, strict=True):
        for offer in (catalog.get_listing(*key) for key in keys if key[0] in suppliers):
            if offer is not None and "list_price" in offer and _get_price_basis(offer) == _get_price_basis(card):
                assert card["lowest_price_minor"] is not None, "only priced cards are compared"
                card["lowest_price_minor"] = min(card["lowest_price_minor"], get_compared_offer_price(offer))


def _get_price_basis(listing: ListingView) -> tuple[object, ...]:
    currency = listing["price"] and listing["price"]["currency"]
    return currency, *map(listing.get, ("pack_milli", "base_quantity"))


class CustomerPrices:
    """Applies one customer's prices, loading each seller's rules once per snapshot."""

    def __init__(self, tx: Transaction, context: NodeContext, customer_id: bytes) -> None:
        self.customer_id = customer_id
        self._now_ms = context.env.now_ms()
        self._cache: dict[str, _SellerRules | None] = {}
        self._get_terms = cache(lambda member: SellerTerms(tx, context, bytes.fromhex(member)))
        self._list_discounting_sellers = cache(lambda: tx.catalogs.get_collection_roots(discounts.DISCOUNT).keys())

    def apply(self, listing: ListingView) -> ListingView:
        """Return the listing with the customer's price and tiers, or unchanged if no discount applies.

        If the base price is discounted, `list_price` is the public price and `discount_name` names the discount. A
        discount can leave a fraction of a minor unit. Prices are rounded up, and the product page shows the exact
        ones from `exact_price_minor` and `exact_price_tiers`. `part_number` is the customer's own.
        """
        list_price = listing["price"]
        seller_rules = self._get_rules(listing["member"])
        if list_price is None or seller_rules is None:
            return listing
        rules, buyer, contract = seller_rules
        listing_rules, part_number = contract.look_up(listing["sku"], listing)
        if listing_rules and (tax := self._get_terms(listing["member"]).get_default_tax(listing)):
            listing = listing | cast("ListingView", tax)  # converts between net and gross, as the quote will
            listing_rules = contract.look_up(listing["sku"], listing)[0]
        if part_number:
            listing = listing | {"part_number": part_number}
        if not (rules := [*rules, *listing_rules]):
            return listing
        record = to_priced_record(listing)
        tier_starts = {1, *(quantity for quantity, _ in listing.get("price_tiers", ()))}
        tier_starts.update(quantity for quantity, _ in listing.get("before_sale", ()))
        tier_starts.update(rule.get("min_quantity", 1) for rule in rules)
        prices = [
            (quantity, discounts.calculate_price(rules, buyer, listing["sku"], record, quantity, self._now_ms))
            for quantity in sorted(tier_starts)
        ]
        if not any(price.rule_name for _, price in prices):
            return listing
        base_price = prices[0][1]
        exact_minor = base_price.unit_price_minor
        tiers = _build_price_tiers(prices)
        discounted = listing | {
            "price": format_listing_price(record | {"price_minor": ceil(exact_minor)}),
            "exact_price_minor": exact_minor,
            "price_tiers": [[quantity, ceil(minor)] for quantity, minor in tiers],
            "exact_price_tiers": tiers,
        }
        if name := base_price.rule_name:
            is_contract = name in contract.names
            discounted |= {"list_price": list_price, "discount_name": name, "is_contract_price": is_contract}
        return discounted

    def _get_rules(self, member: str) -> _SellerRules | None:
        if member not in self._cache:
            terms = self._get_terms(member)
            contract = terms.get_contract(self.customer_id)
            may_discount = terms.is_own or contract.names or terms.member_id in self._list_discounting_sellers()
            rules = terms.list_discounts(self.customer_id) if may_discount else []
            buyer = terms.get_discount_buyer(self.customer_id) if rules or contract.names else None
            self._cache[member] = None if buyer is None else (rules, buyer, contract)
        return self._cache[member]


def _build_price_tiers(prices: Sequence[tuple[int, DiscountedPrice]]) -> list[tuple[int, ExactNumber]]:
    """Return price tiers as (minimum quantity, unit price), one for each quantity at which the price changes."""
    tiers = []
    for (_, previous), (quantity, price) in pairwise(prices):
        if price.unit_price_minor != previous.unit_price_minor:
            tiers.append((quantity, price.unit_price_minor))
    return tiers
