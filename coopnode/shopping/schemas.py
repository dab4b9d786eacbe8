"""API schemas for shopping list matching and trip planning.

Requests use a JSON body so that list contents stay out of access logs.
"""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, field

from coopnode.catalog.product_schemas import ProductNumber
from coopnode.catalog.schemas import CoverageSchema, PriceSchema
from coopnode.common.schemas import ApiRequest, ApiResponse, Count, MemberId, describe_field

MAX_LIST_CHARS = 50_000
MAX_SOLVER_S = 30
LatLonText = Annotated[
    str,
    Meta(
        pattern=r"^(-?[0-9]{1,2}(\.[0-9]{1,7})?,-?[0-9]{1,3}(\.[0-9]{1,7})?)?$",
        description="In degrees north and east: 52.52,13.405.",
    ),
]
LocalTimeText = Annotated[str, describe_field("As the clocks at the start show it: 2027-03-14T09:30.")]
ProductNumbers = Annotated[tuple[ProductNumber, ...], Meta(max_length=50)]


class ListChoiceInput(ApiRequest, frozen=True, kw_only=True):
    """The buyer's product choices for one line."""

    only: Annotated[
        ProductNumbers, describe_field("Products: one is always taken, of several any. Empty: whatever fits.")
    ] = ()
    never: Annotated[ProductNumbers, describe_field("Products that are not wanted.")] = ()


class ListMatchRequest(ApiRequest, frozen=True, kw_only=True):
    """A shopping list. The node does not store it."""

    text: Annotated[
        str,
        Meta(min_length=1, max_length=MAX_LIST_CHARS, description="As people write lists: a thing a line, a recipe."),
    ]
    choices: Annotated[dict[str, ListChoiceInput], describe_field("By the `key` of a line in an earlier answer.")] = (
        field(default_factory=dict)
    )
    near: LatLonText = ""
    criteria: Annotated[
        tuple[Annotated[str, Meta(max_length=100)], ...],
        Meta(max_length=20, description="Voted criteria that the sellers must meet."),
    ] = ()


TripModeName = Literal["best", "cheapest", "shortest", "fewest_stops", "delivered"]


class TripPlanRequest(ListMatchRequest, frozen=True, kw_only=True):
    """A shopping list with trip constraints. The trip starts at `near`, or else at the first shop."""

    end: Annotated[LatLonText, describe_field("Where it ends. Empty: where it began.")] = ""
    leave: Annotated[
        str,
        Meta(
            pattern=r"^([0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2})?$",
            description="2027-03-14T09:30. Empty: when most shops are open.",
        ),
    ] = ""
    by: Literal["car", "bike", "foot"] = "car"
    mode: Annotated[
        TripModeName, describe_field("What is thought about longest; plans by the other modes come along.")
    ] = "best"
    stops: Annotated[int, Meta(ge=1, le=50, description="At most so many.")] | None = None
    metres: Annotated[int, Meta(ge=1, le=10**7, description="At most so far.")] | None = None
    minutes: Annotated[int, Meta(ge=1, le=1_440, description="At most so long.")] | None = None
    budget_minor: Annotated[int, Meta(ge=1, le=10**15, description="At most for goods and delivery.")] | None = None
    prove_s: Annotated[
        int,
        Meta(
            ge=0, le=MAX_SOLVER_S, description="So many seconds are spent on proving that no plan by `mode` is better."
        ),
    ] = 0


class ListOfferSchema(ApiResponse, frozen=True, kw_only=True):
    """One seller's offer for a list item."""

    member: MemberId
    member_name: str
    sku: str
    title: str
    packs: Annotated[int, describe_field("How many bring home what is wanted.")]
    buy: Annotated[str, describe_field("The same for people: 2 ×, 1.5 kg.")]
    cost: Annotated[PriceSchema | None, describe_field("For all of them; null: on request.")]
    in_stock: bool
    distance_m: int | None


class ListCandidateSchema(ApiResponse, frozen=True, kw_only=True):
    """A candidate product for a line."""

    number: ProductNumber
    will_do: Annotated[
        bool, describe_field("Whether a plan may take it; else it is a substitute, for the buyer to choose.")
    ]
    confidence: Annotated[
        int, describe_field("In percent: of a hundred matches like this one, so many are what people mean.")
    ]
    why: Annotated[tuple[str, ...], describe_field("For people.")]
    lacks: Annotated[tuple[str, ...], describe_field("Words of the line that nothing in it is like.")]
    sellers: Count
    offers: Annotated[tuple[ListOfferSchema, ...], describe_field("The cheapest ones, the best first.")]


class ListLineSchema(ApiResponse, frozen=True, kw_only=True):
    """A shopping list line with its matches."""

    raw: Annotated[str, describe_field("As it was written.")]
    key: Annotated[str, describe_field("Names the line for `choices`.")]
    wanted: Annotated[str, describe_field("How much, for people: 1.5 kg. Empty: one of whatever size.")]
    found: bool
    stale: Annotated[bool, describe_field("Nobody has what was chosen, so something else stands in for it.")]
    things: tuple[ListCandidateSchema, ...]


class ListMatchResponse(ApiResponse, frozen=True, kw_only=True):
    """Matches for a shopping list."""

    lines: tuple[ListLineSchema, ...]
    found: Count
    coverage: CoverageSchema
    note: Annotated[str, describe_field("For people: whether this node keeps only a part.")]


class TripPurchaseSchema(ApiResponse, frozen=True, kw_only=True):
    """An item to buy."""

    line: Annotated[str, describe_field("As it was written.")]
    sku: str
    title: str
    packs: int
    buy: str
    cost: PriceSchema


class TripStopSchema(ApiResponse, frozen=True, kw_only=True):
    """A shop to visit."""

    member: MemberId
    member_name: str
    lat_e7: int
    lon_e7: int
    arrive: LocalTimeText
    leave: LocalTimeText
    metres: Annotated[int, describe_field("From the place before.")]
    things: tuple[TripPurchaseSchema, ...]


class TripShipmentSchema(ApiResponse, frozen=True, kw_only=True):
    """An order that a shop ships."""

    member: MemberId
    member_name: str
    way: str
    fee: PriceSchema
    things: tuple[TripPurchaseSchema, ...]


class TripMissingItemSchema(ApiResponse, frozen=True, kw_only=True):
    """An item that the plan does not cover."""

    line: str
    why: Literal["nobody", "sold_out", "out_of_reach", "too_dear"]
    part: Annotated[bool, describe_field("Some of it comes home.")]
    text: str


class OptimalityGapSchema(ApiResponse, frozen=True, kw_only=True):
    """How close a plan is to the optimum."""

    known: Annotated[
        Literal["best", "bounded", "open", "no_solver"],
        describe_field(
            "`best`: no plan is better. `bounded`: another could save `saves` at most. `open`: the time was too short "
            "to say. `no_solver`: this node can only search."
        ),
    ]
    saves: PriceSchema | None
    text: Annotated[str, describe_field("For people.")]


class TripPlanSchema(ApiResponse, frozen=True, kw_only=True):
    """A trip plan."""

    mode: TripModeName
    goods: PriceSchema | None
    delivery: PriceSchema | None
    metres: Count
    seconds: Count
    leave: LocalTimeText
    home: LocalTimeText
    stops: tuple[TripStopSchema, ...]
    parcels: tuple[TripShipmentSchema, ...]
    missing: tuple[TripMissingItemSchema, ...]
    assurance: Annotated[OptimalityGapSchema | None, describe_field("Only where `prove_s` has asked for it.")]


class TripPlanResponse(ApiResponse, frozen=True, kw_only=True):
    """One plan per mode, the requested mode first."""

    plans: tuple[TripPlanSchema, ...]
    note: str
