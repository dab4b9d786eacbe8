"""Read a seller's listings, stock and terms for pricing.

Quotes and cart estimates both use this, so they agree whenever both nodes have the same records.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import cached_property, partial
from typing import Any, cast

import msgspec

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.node.catalog import shipping_terms
from coopnode.node.catalog.holidays import HOLIDAY_KIND, ShopHoliday, parse_holidays
from coopnode.node.catalog.shipping_terms import ShippingTerms
from coopnode.node.catalog.visibility import CatalogVisibility, load_visibility
from coopnode.node.p2p import remote_catalogs
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import INVOICE_SETTINGS_KEY
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import discounts, records
from coopnode.protocol.catalog.discounts import DISCOUNT, MAX_DISCOUNT_RULES, DiscountBuyer, DiscountRule
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.listings import ListingDetails, ListingRecord
from coopnode.protocol.catalog.records import LISTING, POLICY, PROFILE, PROFILE_KEY, STOCK, try_decode_record
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_MEMBERS, STREAM_PUBLIC
from coopnode.protocol.orders import commissions
from coopnode.protocol.orders.bodies import QuoteLine
from coopnode.protocol.orders.commissions import LICENSE, StorefrontOperator
from coopnode.shop.orders.customer_accounts import CustomerContract, get_accounts
from coopnode.shop.shipping.pickup_places import MAX_PICKUP_PLACES, PICKUP_PLACE_KIND, parse_pickup_places
from coopnode.shop.shipping.rpc_schemas import PickupPlace
from coopnode.shop.taxes.decision import VAT_POLICY_KIND, VatOptions, follows_eu_rules
from coopnode.shop.taxes.models import TAX_RATE_KIND, TaxOrigin
from coopnode.shop.taxes.places import find_origin
from coopnode.shop.taxes.table import DEFAULT_TAX_KIND, EXEMPT_KIND, ORIGIN_KIND, TaxTable


class SellerTerms:
    """Reads one seller's catalog records from a database snapshot, including our own unpublished changes.

    The profile, policies and stock are read once, so create a new instance after publishing.
    """

    def __init__(self, tx: Transaction, context: NodeContext, member_id: bytes) -> None:
        self._tx = tx
        self._context = context
        self.member_id = member_id
        self.is_own = member_id == context.member_id
        self.now_ms = context.env.now_ms()
        self.buyer_site = context.member_id
        """The member through whose node the buyer comes. A company has contract prices only on its home node."""
        self.is_for_staff = False
        """Whether the seller's staff enter the order.

        They need no coordinates, and can always hand goods over.
        """
        self._operators: dict[bytes, StorefrontOperator] = {}
        self._stock: dict[str, dict[str, Any]] = {}
        self._contracts: dict[bytes, CustomerContract] = {}

    def prefetch(self, skus: Iterable[str]) -> None:
        """Fetch listings with one request if they are stored on another node. Call it before reading many."""
        if remote_catalogs.get_lookups() is not None:
            remote_catalogs.prefetch_listings(self._tx, ((self.member_id, sku) for sku in skus))

    def get_listing(self, sku: str) -> ListingRecord | None:
        """Return a listing record, or None if it does not exist or this site does not show it."""
        try:
            key = records.make_listing_key(sku)
        except ProtocolError:  # not a valid SKU
            return None
        if (remote := remote_catalogs.read_listing(self._tx, self.member_id, sku)) is None:
            record = self.read_record(LISTING, key)
        else:
            record = try_decode_record(LISTING, key, remote.listing.value)
        if record and "tax_bp" in record and self.charges_no_tax:
            record = {name: value for name, value in record.items() if name not in ("tax_bp", "tax_category")}
        record = record and record | self.get_default_tax(record)
        listing = cast("ListingRecord | None", record)
        return listing if self.visibility.shows_listing(self.member_id, sku, listing) else None

    @cached_property
    def charges_no_tax(self) -> bool:
        """Whether the shop is exempt, so that the rates which its products and its table still have must not apply."""
        settings = self._tx.meta.get(INVOICE_SETTINGS_KEY) if self.is_own else None
        if settings is None:  # Also our own after a recovery that has brought back only the catalog.
            return self.has_published_exemption
        return bool(msgspec.json.decode(settings).get("exemption_reason"))

    @property
    def has_published_exemption(self) -> bool:
        """Whether the shop has told other sites that it is exempt."""
        return EXEMPT_KIND.encode() in self._policies

    @cached_property
    def visibility(self) -> CatalogVisibility:
        """What this site shows."""
        return load_visibility(self._tx, self._context)

    def get_stock(self, sku: str) -> dict[str, Any]:
        """Return the stock record for the default location, or {}."""
        if sku not in self._stock:
            key = records.make_stock_key(sku)
            remote = remote_catalogs.read_listing(self._tx, self.member_id, sku)
            record = (
                self.read_record(STOCK, key) if remote is None else try_decode_record(STOCK, key, remote.stock.value)
            )
            self._stock[sku] = record or {}
        return self._stock[sku]

    def get_profile(self) -> dict[str, Any]:
        """Return the seller's profile, or {}."""
        return self._profile

    @cached_property
    def _profile(self) -> dict[str, Any]:
        return self.read_record(PROFILE, PROFILE_KEY) or {}

    def value_for_shipping(self, line: QuoteLine) -> QuoteLine:
        """Return a line with the price at which it counts toward a shipping method's thresholds."""
        return line

    def list_shipping_methods(self) -> tuple[ShippingTerms, ...]:
        """Return the seller's shipping methods."""
        if not self.is_own:
            return shipping_terms.list_shipping_terms(self._tx, self.member_id)
        parsed = (
            shipping_terms.parse_shipping_terms(key, records.decode_record(POLICY, key, value))
            for key, value in self._policies.items()
        )
        return tuple(method for method in parsed if method is not None)

    @property
    def offers_pickup(self) -> bool:
        """Whether the buyer may collect the goods at the shop."""
        return self.is_for_staff or shipping_terms.NO_PICKUP_KEY not in self._policies

    @cached_property
    def pickup_places(self) -> list[PickupPlace]:
        """The seller's other pickup places, including those that are not offered."""
        policies = self.list_policies(PICKUP_PLACE_KIND)[:MAX_PICKUP_PLACES]
        return list(parse_pickup_places(policies, self.tax_table)) if policies else []

    @property
    def offered_places(self) -> list[PickupPlace]:
        """The other pickup places that buyers can choose."""
        return [place for place in self.pickup_places if place.is_offered]

    @cached_property
    def holidays(self) -> list[ShopHoliday]:
        """The seller's holidays, earliest first. Some may be over."""
        key = HOLIDAY_KIND.encode()
        return parse_holidays(try_decode_record(POLICY, key, self._policies.get(key)))

    @property
    def remaining_holidays(self) -> list[ShopHoliday]:
        """The current and coming holidays."""
        return [holiday for holiday in self.holidays if self.now_ms < holiday.until_ms]

    @property
    def holiday(self) -> ShopHoliday | None:
        """The current holiday, or else the next."""
        return next(iter(self.remaining_holidays), None)

    @property
    def is_on_holiday(self) -> bool:
        """Whether the shop is closed now."""
        return self.holiday is not None and self.holiday.includes(self.now_ms)

    @property
    def has_discount_codes(self) -> bool:
        """Whether the seller has any discount code."""
        return bool(self._read_collection(STREAM_PUBLIC, discounts.DISCOUNT_CODE))

    def list_discounts(self, customer: bytes) -> list[DiscountRule]:
        """Return the discounts that a member or company may get, except those in `get_contract` for single listings."""
        general = self.get_contract(customer).list_general_rules()
        if len(customer) != MEMBER_ID_BYTES:  # published discounts are for members only
            return general
        return [*self.list_published_discounts(), *general]

    def get_contract(self, customer: bytes) -> CustomerContract:
        """Return the seller's price lists for a member or company."""
        if customer not in self._contracts:
            contracts = get_accounts(self._tx).list_contracts(self._context, customer, self.buyer_site)
            self._contracts[customer] = contracts.get(self.member_id, CustomerContract())
        return self._contracts[customer]

    def list_published_discounts(self) -> list[DiscountRule]:
        """Return the discounts that the seller offers to members."""
        limited = sorted(self._read_collection(STREAM_MEMBERS, DISCOUNT).items())[:MAX_DISCOUNT_RULES]
        return [value for key, row in limited if (value := try_decode_record(DISCOUNT, key, row)) is not None]

    def get_commission_bp(self, operator_id: bytes, sku: str, listing: ListingDetails) -> int | None:
        """Return a storefront's commission rate for a listing, or None if it has no license."""
        if operator_id == self.member_id:
            return 0
        if not self._context.require_state().is_member(operator_id) or not self.visibility.shows_member(operator_id):
            return None
        return commissions.get_commission_bp(self._licenses, self._get_operator(operator_id), sku, listing, self.now_ms)

    def list_licenses_for(self, operator_id: bytes) -> list[dict[str, Any]]:
        """Return the unexpired licenses that let a member show this seller's listings in a storefront."""
        return [
            record
            for record in self._licenses
            if operator_id in record.get("members", (operator_id,))
            and self.now_ms <= record.get("until_ms", self.now_ms)
        ]

    def list_policies(self, kind: str) -> list[dict[str, Any]]:
        """Return the seller's valid `policy` records of one kind, in key order."""
        parsed = (try_decode_record(POLICY, key, row) for key, row in sorted(self._policies.items()))
        return [record for record in parsed if record is not None and record["kind"] == kind]

    def get_default_tax(self, listing: Mapping[str, object]) -> dict[str, Any]:
        """Return the rate that a listing without its own takes: the default or, in the EU, its class's at the shop."""
        if listing.keys() & {"tax_bp", "tax_category"}:
            return {}
        if "tax_class" not in listing:
            return self._default_tax
        if not follows_eu_rules(self.tax_origin):
            return {}
        fields = self.tax_table.find_tax_fields(cast("ListingRecord", listing), self.tax_origin.to_destination())
        return dict(fields or {})

    @cached_property
    def _default_tax(self) -> dict[str, Any]:
        key = DEFAULT_TAX_KIND.encode()
        policy = (key in self._policies and try_decode_record(POLICY, key, self._policies[key])) or {}
        rate_bp = policy.get("tax_bp")
        if rate_bp is None and not follows_eu_rules(self.tax_origin):
            rate_bp = self.tax_table.find_home_rate()
        return {} if rate_bp is None else {"tax_bp": rate_bp}

    @cached_property
    def tax_origin(self) -> TaxOrigin:
        """The seller's place of business: as published from their invoice settings, or else as in their profile."""
        key = ORIGIN_KIND.encode()
        try:
            return msgspec.convert(try_decode_record(POLICY, key, self._policies.get(key)), TaxOrigin)
        except msgspec.ValidationError:
            return find_origin(self._profile)

    @cached_property
    def vat_options(self) -> VatOptions:
        """When the seller sells without tax."""
        key = VAT_POLICY_KIND.encode()
        try:
            return msgspec.convert(try_decode_record(POLICY, key, self._policies.get(key)) or {}, VatOptions)
        except msgspec.ValidationError:
            return VatOptions()

    @cached_property
    def tax_table(self) -> TaxTable:
        """The tax rates by destination that the seller charges, which are none while they are exempt."""
        return TaxTable((), self.tax_origin, self.now_ms) if self.charges_no_tax else self.saved_tax_table

    @cached_property
    def saved_tax_table(self) -> TaxTable:
        """All rates that the seller has entered, for editing them and for the records of earlier sales."""
        read_page = partial(self._read_value, records.LOCAL_TAX)
        return TaxTable(self.list_policies(TAX_RATE_KIND), self.tax_origin, self.now_ms, read_page)

    @cached_property
    def _licenses(self) -> list[dict[str, Any]]:
        return self.list_policies(LICENSE)

    def _get_operator(self, member_id: bytes) -> StorefrontOperator:
        if member_id not in self._operators:
            profile = SellerTerms(self._tx, self._context, member_id).get_profile()
            self._operators[member_id] = StorefrontOperator(member_id, profile.get("country", ""))
        return self._operators[member_id]

    def get_discount_buyer(self, member_id: bytes) -> DiscountBuyer | None:
        """Return the buyer data that discount rules match against; None for the seller itself or a non-member.

        *member_id* may also be the key of a company, which gets only its contract prices.
        """
        state = self._context.require_state()
        if len(member_id) != MEMBER_ID_BYTES:
            return DiscountBuyer(member_id, lambda _: False, 0, state.rules_version)
        now_ms = self.now_ms
        if member_id == self.member_id or not state.is_member(member_id):
            return None
        reciprocal_bp = discounts.get_storewide_discount_bp(
            SellerTerms(self._tx, self._context, member_id).list_discounts(self.member_id),
            self.member_id,
            lambda criterion: state.meets_criterion(self.member_id, criterion, now_ms),
            now_ms,
        )
        return DiscountBuyer(
            member_id,
            lambda criterion: state.meets_criterion(member_id, criterion, now_ms),
            reciprocal_bp,
            state.rules_version,
        )

    @cached_property
    def _policies(self) -> dict[bytes, bytes]:
        return self._read_collection(STREAM_PUBLIC, POLICY)

    def _read_collection(self, stream: int, collection: str) -> dict[bytes, bytes]:
        if self.is_own:
            return own_records.get_own_records(self._tx, self._context, collection)
        return dict(self._tx.catalogs.list_bounded(StreamId(self.member_id, stream), collection))

    def read_record(self, collection: str, key: bytes) -> dict[str, Any] | None:
        """Return one of the seller's public records, or None if it is missing or invalid."""
        return try_decode_record(collection, key, self._read_value(collection, key))

    def _read_value(self, collection: str, key: bytes) -> bytes | None:
        if self.is_own:
            return own_records.get_own_record(self._tx, self._context, collection, key)
        return self._tx.catalogs.get(StreamId(self.member_id, STREAM_PUBLIC), collection, key)


def require_orderable(tx: Transaction, context: NodeContext, seller_id: bytes, skus: Iterable[str]) -> None:
    """Raise NotFoundError if a seller may not sell here, or one of the listings is hidden or on hold.

    Raises NodeError (409, seller_away) if the seller has been away for too long.
    """
    visibility = load_visibility(tx, context)
    if not context.is_seller(seller_id) or not visibility.shows_member(seller_id):
        raise NotFoundError("This shop does not exist or is not currently selling.")
    if not visibility.takes_orders(seller_id):
        raise NodeError(
            "{name} is away and takes no orders at the moment.",
            name=context.get_trading_names(tx).get_name(seller_id),
            status=409,
            code="seller_away",
        )
    if not all(visibility.shows_stored(tx, seller_id, sku) for sku in skus):
        raise NotFoundError("This product is no longer available.")
