"""API schemas for shopping list matching and trip planning.

Requests use a JSON body so that list contents stay out of access logs.
"""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, field

from coopnode.common.schemas import ApiRequest, ApiResponse, Count, LatLonText, MemberId, describe_field
from coopnode.node.catalog.product_api_schemas import ProductId
from coopnode.node.catalog.schemas import CoverageSchema, PriceSchema
from coopnode.shop.cart.schemas import SellerCartSchema

MAX_LIST_CHARS = 50_000
MAX_SOLVER_S = 30
LocalTimeText = Annotated[str, describe_field("Local time at the starting point: 2027-03-14T09:30.")]
ProductNumbers = Annotated[tuple[ProductId, ...], Meta(max_length=50)]


class LinePreferenceInput(ApiRequest, frozen=True, kw_only=True):
    """The products that the buyer wants or excludes for one shopping list line."""

    only: Annotated[
        ProductNumbers, describe_field("Restrict the line to any of these products. Empty: any match.")
    ] = ()
    exclude: Annotated[ProductNumbers, describe_field("Products to exclude.")] = ()


class ListMatchRequest(ApiRequest, frozen=True, kw_only=True):
    """A shopping list. The node does not store it."""

    text: Annotated[
        str,
        Meta(min_length=1, max_length=MAX_LIST_CHARS, description="Free text, such as one item per line or a recipe."),
    ]
    preferences: Annotated[
        dict[str, LinePreferenceInput], describe_field("Preferences by line `key` from an earlier response.")
    ] = field(default_factory=dict)
    near: LatLonText = ""
    criteria: Annotated[
        tuple[Annotated[str, Meta(max_length=100)], ...],
        Meta(max_length=20, description="Voted criteria that sellers must meet."),
    ] = ()
    ask_partners: Annotated[bool, describe_field("Whether to send the words of missing lines to partner co-ops.")] = (
        True
    )


TripModeName = Literal["best", "cheapest", "shortest", "fewest_stops", "delivered"]
VehicleName = Literal["car", "bike", "foot"]
MaxStops = Annotated[int, Meta(ge=1, le=50, description="Maximum number of stops.")]
MaxDistanceM = Annotated[int, Meta(ge=1, le=10**7, description="Maximum distance.")]
MaxMinutes = Annotated[int, Meta(ge=1, le=1_440, description="Maximum duration.")]
MaxBudgetMinor = Annotated[int, Meta(ge=1, le=10**15, description="Maximum cost of goods and shipping.")]


class TripPlanRequest(ListMatchRequest, frozen=True, kw_only=True):
    """A shopping list with trip constraints. The trip starts at `near`, or else at the first shop."""

    end: Annotated[LatLonText, describe_field("End point; empty for a round trip.")] = ""
    departure: Annotated[
        str,
        Meta(
            pattern=r"^([0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2})?$",
            description="Earliest departure: 2027-03-14T09:30. Empty: when most shops are open.",
        ),
    ] = ""
    vehicle: VehicleName = "car"
    mode: Annotated[
        TripModeName,
        describe_field("Primary objective. Plans for the other modes are included, with less search effort."),
    ] = "best"
    max_stops: MaxStops | None = None
    max_distance_m: MaxDistanceM | None = None
    max_minutes: MaxMinutes | None = None
    budget_minor: MaxBudgetMinor | None = None
    substitutes: Annotated[
        bool, describe_field("Ignored. A plan may change the seller or the pack, but never the product.")
    ] = False
    solver_time_s: Annotated[
        int,
        Meta(ge=0, le=MAX_SOLVER_S, description="Seconds to spend on proving that the plan for `mode` is optimal."),
    ] = 0


class ListOfferSchema(ApiResponse, frozen=True, kw_only=True):
    """One seller's offer for a list item."""

    member: MemberId
    member_name: str
    sku: str
    title: str
    quantity: Annotated[int, describe_field("Units needed to cover the requested amount.")]
    quantity_text: Annotated[str, describe_field("Formatted for display: 2 ×, 1.5 kg.")]
    cost: Annotated[PriceSchema | None, describe_field("Total for all units; null if the price is on request.")]
    deposit: Annotated[PriceSchema | None, describe_field("For all units, on top of `cost`.")] = None
    in_stock: bool
    distance_m: int | None


class ListCandidateSchema(ApiResponse, frozen=True, kw_only=True):
    """A product that may match a shopping list line."""

    number: ProductId
    is_acceptable: Annotated[
        bool, describe_field("Whether a plan may use it; otherwise it is a substitute that the buyer must choose.")
    ]
    confidence: Annotated[int, describe_field("Estimated probability that the match is correct, in percent.")]
    reasons: Annotated[tuple[str, ...], describe_field("Human-readable reasons.")]
    missing_words: Annotated[tuple[str, ...], describe_field("Words of the line that the product does not match.")]
    seller_count: Count
    offers: Annotated[tuple[ListOfferSchema, ...], describe_field("The cheapest offers, best first.")]


class PartnerListingSchema(ApiResponse, frozen=True, kw_only=True):
    """What a partner co-op sells for a missing line. It is ordered on the partner's site."""

    coop_name: str
    title: str
    path: Annotated[str, describe_field("Of its page on this site.")]


class ListLineSchema(ApiResponse, frozen=True, kw_only=True):
    """A shopping list line with its matches."""

    raw: Annotated[str, describe_field("The line as entered.")]
    key: Annotated[str, describe_field("Identifies the line in `preferences`.")]
    amount: Annotated[str, describe_field("Requested amount, formatted: 1.5 kg. Empty: one of any size.")]
    found: bool
    choices: Annotated[
        tuple[ProductId, ...], describe_field("If any, nothing is bought until `preferences` picks one.")
    ]
    is_stale: Annotated[bool, describe_field("The chosen product is unavailable, so another is substituted.")]
    products: Annotated[tuple[ListCandidateSchema, ...], describe_field("If `found`, the first is proposed.")]
    cart_item: Annotated[str, describe_field("The proposal, as member:quantity:sku. Show it before buying.")] = ""
    is_doubtful: Annotated[bool, describe_field("Whether the buyer should check the proposal or its quantity.")] = False
    alternatives: Annotated[tuple[ProductId, ...], describe_field("The `products` to offer instead, best first.")] = ()
    partner: PartnerListingSchema | None = None


class ListMatchResponse(ApiResponse, frozen=True, kw_only=True):
    """Matches for a shopping list."""

    lines: tuple[ListLineSchema, ...]
    found: Count
    seller_carts: Annotated[
        tuple[SellerCartSchema, ...], describe_field("The proposal as a cart, with shipping fees.")
    ] = ()
    totals: Annotated[tuple[PriceSchema, ...], describe_field("That cart's total in each currency.")] = ()
    coverage: CoverageSchema
    note: Annotated[str, describe_field("Human-readable note if this node holds only part of the catalog.")]


class TripPurchaseSchema(ApiResponse, frozen=True, kw_only=True):
    """A product to buy on a planned shopping trip."""

    line: Annotated[str, describe_field("The line as entered.")]
    sku: str
    title: str
    quantity: int
    quantity_text: str
    cost: PriceSchema
    replaces: Annotated[str | None, describe_field("For another pack, the title of the proposed one.")]
    is_doubtful: Annotated[bool, describe_field("Whether the buyer should check it.")] = False


class TripStopSchema(ApiResponse, frozen=True, kw_only=True):
    """A shop to visit."""

    member: MemberId
    member_name: str
    address: str
    lat_e7: int
    lon_e7: int
    arrival: LocalTimeText
    departure: LocalTimeText
    wait_s: Annotated[int, describe_field("Time spent waiting for the shop to open, before `arrival`.")]
    distance_m: Annotated[int, describe_field("Distance from the previous stop.")]
    items: tuple[TripPurchaseSchema, ...]


class TripShipmentSchema(ApiResponse, frozen=True, kw_only=True):
    """An order in a shopping plan that the shop ships to the buyer."""

    member: MemberId
    member_name: str
    shipping_method: str
    fee: PriceSchema
    items: tuple[TripPurchaseSchema, ...]


class TripMissingItemSchema(ApiResponse, frozen=True, kw_only=True):
    """A shopping list item that the trip plan does not buy."""

    line: str
    reason: Literal["no_offer", "sold_out", "out_of_reach", "too_expensive", "needs_choice"]
    key: Annotated[str, describe_field("Identifies the line in `preferences`.")]
    choices: Annotated[tuple[ListCandidateSchema, ...], describe_field("The products to pick from.")]
    is_partial: Annotated[bool, describe_field("Whether the item is partly covered.")]
    text: str
    partner: PartnerListingSchema | None = None


class OptimalityGapSchema(ApiResponse, frozen=True, kw_only=True):
    """How close a shopping plan is to the best possible one."""

    status: Annotated[
        Literal["optimal", "bounded", "unknown", "no_solver"],
        describe_field(
            "`optimal`: no better plan exists. `bounded`: another plan could save at most `max_saving`. "
            "`unknown`: the solver ran out "
            "of time. `no_solver`: this node has no exact solver."
        ),
    ]
    max_saving: PriceSchema | None
    text: Annotated[str, describe_field("Human-readable summary.")]


class TripPlanSchema(ApiResponse, frozen=True, kw_only=True):
    """A plan for buying a shopping list, with its pickup stops and deliveries."""

    mode: TripModeName
    subtotal: PriceSchema | None
    shipping: PriceSchema | None
    added_tax: Annotated[PriceSchema | None, describe_field("On net prices.")]
    deposit: PriceSchema | None = None
    total: Annotated[PriceSchema | None, describe_field("As the cart will show it.")] = None
    distance_m: Count
    duration_s: Count
    departure: LocalTimeText
    return_time: LocalTimeText
    stops: tuple[TripStopSchema, ...]
    shipments: tuple[TripShipmentSchema, ...]
    missing: tuple[TripMissingItemSchema, ...]
    optimality: Annotated[OptimalityGapSchema | None, describe_field("Present only if `solver_time_s` was set.")]


class TripPlanResponse(ApiResponse, frozen=True, kw_only=True):
    """One shopping trip plan per planning mode (such as cheapest or shortest), the requested mode first."""

    plans: tuple[TripPlanSchema, ...]
    note: str
