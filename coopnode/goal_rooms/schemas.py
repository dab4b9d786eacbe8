"""API schemas for guest access to goal rooms.

Action fields are strings, as in the HTML forms. The node parses dates, numbers and names the same way for both.
"""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Meta, field

from coopnode.catalog.schemas import PriceSchema
from coopnode.common.schemas import ApiRequest, ApiResponse, HexHash, MemberId, TimestampMs, describe_field

RoomItemKey = Annotated[str, Meta(pattern="^[0-9a-f]{16}$", description="Key of an item in the room.")]
RoomId = Annotated[str, Meta(pattern="^[0-9a-f]{32}$", description="Room ID.")]
DecimalText = Annotated[str, describe_field("A decimal string: 12.5.")]
ShortText = Annotated[str, Meta(max_length=200)]
LongText = Annotated[str, Meta(max_length=20_000)]
FormFields = dict[str, str | tuple[str | dict[str, str], ...]]
"""Form values: a string or a list."""


# Requests


class OpenRoomRequest(ApiRequest, frozen=True, kw_only=True):
    """Opens a goal room for a guest buyer."""

    name: Annotated[str, Meta(min_length=1, max_length=100, description="Your display name.")]
    title: Annotated[str, Meta(min_length=1, max_length=200, description="A short title.")]
    invite: Annotated[tuple[ShortText, ...], Meta(max_length=10, description="Members to invite, by name or ID.")] = ()
    goal: Annotated[
        FormFields | None, describe_field("The fields of the `propose` action; null to agree on a goal later.")
    ] = None
    email: Annotated[ShortText, describe_field("Email address for notifications.")] = ""


class RoomActionRequest(ApiRequest, frozen=True, kw_only=True):
    """An action in a goal room."""

    act: Annotated[str, Meta(min_length=1, max_length=32, description="Action name, such as `say`, `agree` or `task`.")]
    data: Annotated[FormFields, describe_field("The action's fields, as they would be entered in a form.")] = field(
        default_factory=dict
    )


# Responses


class RoomParticipantSchema(ApiResponse, frozen=True, kw_only=True):
    """A current or former participant."""

    party: str
    name: str
    role: Literal["buyer", "seller", "expert", "partner"]
    is_in: bool
    is_me: bool
    why: Annotated[str, describe_field("Why the participant is no longer in the room.")]
    member: MemberId
    member_name: Annotated[str, describe_field("For a guest, the member whose node hosts them.")]
    is_guest: bool
    sees_talk_before: bool
    must_sign: bool


class GoalMetricSchema(ApiResponse, frozen=True, kw_only=True, rename={"begins": "from"}):
    """A metric that shows whether the goal is reached."""

    name: str
    unit: str
    begins: DecimalText | None
    to: DecimalText
    by_ms: TimestampMs | None
    how: str


class TermsSignatureSchema(ApiResponse, frozen=True, kw_only=True):
    """Who signed the terms, and when."""

    who: str
    at_ms: TimestampMs


class TermsDeclineSchema(ApiResponse, frozen=True, kw_only=True):
    """Who declined the terms, and why."""

    who: str
    why: str


class RoomTermsSchema(ApiResponse, frozen=True, kw_only=True):
    """A proposed or agreed goal with its metrics."""

    proposal: HexHash
    who: str
    at_ms: TimestampMs
    why: str
    goal: str
    problem: str
    constraints: str
    budget: PriceSchema | None
    measures: tuple[GoalMetricSchema, ...]
    signed: tuple[TermsSignatureSchema, ...]
    missing: Annotated[tuple[str, ...], describe_field("Participants who have not responded yet.")]
    declined: tuple[TermsDeclineSchema, ...]
    waits_for_me: bool


class ConflictingEditSchema(ApiResponse, frozen=True, kw_only=True):
    """The losing value of two concurrent edits to one field."""

    field: str
    who: str
    at_ms: TimestampMs
    value: Any


class RoomItemView(ApiResponse, frozen=True, kw_only=True):
    """Fields common to all room items."""

    key: RoomItemKey
    author: str
    at_ms: TimestampMs
    who: Annotated[str, describe_field("The assignee; empty if unassigned.")]
    is_mine: bool
    beside: tuple[ConflictingEditSchema, ...]


class ScenarioRowSchema(ApiResponse, frozen=True, kw_only=True):
    """One row of a what-if table."""

    name: str
    said: Annotated[str, describe_field("The input as entered.")]
    is_formula: bool
    error_message: Annotated[str, describe_field("Why the row could not be evaluated.")]
    low: DecimalText | None
    likely: DecimalText | None
    high: DecimalText | None


class RoomScenarioSchema(RoomItemView, frozen=True, kw_only=True):
    """A possible course of action."""

    name: str | None
    text: str | None
    why: Annotated[str | None, describe_field("Why it was chosen.")]
    chosen: bool
    rows: tuple[ScenarioRowSchema, ...]


class TaskDependencySchema(ApiResponse, frozen=True, kw_only=True):
    """A prerequisite task."""

    key: RoomItemKey
    title: str | None


class RoomTaskSchema(RoomItemView, frozen=True, kw_only=True):
    """A task in the plan."""

    title: str | None
    text: str | None
    due_ms: TimestampMs | None
    needs: Annotated[str | None, describe_field("Lines of a shopping list.")]
    state: Literal["open", "doing", "done", "dropped"]
    milestone: bool
    evidence: tuple[str, ...]
    after: tuple[TaskDependencySchema, ...]
    waits: Annotated[bool, describe_field("Whether the task is blocked by an unfinished prerequisite.")]
    is_late: bool
    orders: Annotated[tuple[RoomItemKey, ...], describe_field("Orders placed for this task.")]


class RoomCommitmentSchema(RoomItemView, frozen=True, kw_only=True):
    """A pre-sale commitment and who is responsible for it."""

    text: str | None
    due_ms: TimestampMs | None
    taken: Annotated[Literal["yes", "no"] | None, describe_field("Whether the assignee has accepted it.")]
    why: str


class MetricReadingSchema(RoomItemView, frozen=True, kw_only=True):
    """One measurement of a metric."""

    value: DecimalText
    on_ms: TimestampMs | None
    text: str | None


class TrackedMetricSchema(GoalMetricSchema, frozen=True, kw_only=True):
    """An agreed metric with all its measurements."""

    readings: tuple[MetricReadingSchema, ...]
    now: DecimalText | None


class RoomIssueSchema(RoomItemView, frozen=True, kw_only=True):
    """A reported problem."""

    text: str | None
    state: Literal["open", "solved"] | None
    answer: str | None
    due_ms: TimestampMs | None


class RoomOrderSchema(RoomItemView, frozen=True, kw_only=True):
    """An order linked to the plan, as reported by the participant who placed it."""

    title: str | None
    number: str | None
    status: str | None
    owner: Annotated[str, describe_field("The seller.")]
    total: PriceSchema | None
    task: RoomItemKey | None


class RoomListingRefSchema(ApiResponse, frozen=True, kw_only=True):
    """A reference to a listing."""

    member: MemberId
    sku: str


class RoomOfferSchema(RoomItemView, frozen=True, kw_only=True):
    """A participant's offer."""

    text: str | None
    price: Annotated[str | None, describe_field("Free text.")]
    until_ms: TimestampMs | None
    goods: tuple[RoomListingRefSchema, ...]


class RoomRenewalSchema(RoomItemView, frozen=True, kw_only=True):
    """A contract, license or warranty that expires."""

    title: str | None
    text: str | None
    ends_ms: Annotated[TimestampMs | None, describe_field("Last day of validity.")]
    days: Annotated[int, describe_field("How many days before expiry the buyer is asked to decide.")]
    answer: Annotated[
        Literal["renew", "next", "end"] | None, describe_field("The buyer's decision for this expiry date.")
    ]
    why: str
    is_asked: Annotated[bool, describe_field("Whether the buyer's decision is due.")]


class RoomTimeEntrySchema(RoomItemView, frozen=True, kw_only=True):
    """Time logged by a participant."""

    minutes: int
    on_ms: TimestampMs | None
    text: str | None


class RoomMessageSchema(ApiResponse, frozen=True, kw_only=True):
    """A chat message."""

    who: str
    is_me: bool
    text: str
    at_ms: TimestampMs
    about: RoomItemKey | None


class GoalOutcomeSchema(ApiResponse, frozen=True, kw_only=True):
    """The outcome of a goal, as stated by the buyer."""

    result: Literal["reached", "partly", "not_reached"]
    why: str
    at_ms: TimestampMs
    title: str
    goal: str


class RejectedRoomActionSchema(ApiResponse, frozen=True, kw_only=True):
    """An action that broke the rules and had no effect."""

    who: str
    at_ms: TimestampMs
    why: str


class RoomResponse(ApiResponse, frozen=True, kw_only=True):
    """One participant's view of a goal room."""

    room: RoomId
    title: str
    begun_ms: TimestampMs
    wanted: Annotated[str | None, describe_field("The buyer's request for quotation that the room is about.")]
    me: str
    role: Literal["buyer", "seller", "expert", "partner"]
    is_in: bool
    is_buyer: bool
    state: Literal["open", "closed", "left"]
    waits_for: Annotated[tuple[str, ...], describe_field("Actions awaiting you: sign, promise, renewal.")]
    due_ms: Annotated[TimestampMs | None, describe_field("The next due date among your assignments.")]
    people: tuple[RoomParticipantSchema, ...]
    terms: Annotated[RoomTermsSchema | None, describe_field("The terms that everyone has signed.")]
    proposals: tuple[RoomTermsSchema, ...]
    scenarios: tuple[RoomScenarioSchema, ...]
    tasks: tuple[RoomTaskSchema, ...]
    promises: tuple[RoomCommitmentSchema, ...]
    measures: tuple[TrackedMetricSchema, ...]
    issues: tuple[RoomIssueSchema, ...]
    orders: tuple[RoomOrderSchema, ...]
    offers: tuple[RoomOfferSchema, ...]
    renewals: Annotated[tuple[RoomRenewalSchema, ...], describe_field("Items that expire after the purchase.")]
    hours: tuple[RoomTimeEntrySchema, ...]
    talk: tuple[RoomMessageSchema, ...]
    closing: GoalOutcomeSchema | None
    before: tuple[GoalOutcomeSchema, ...]
    references: Annotated[
        dict[str, int], describe_field("Number of public testimonials signed by the buyer, by party.")
    ]
    refused: tuple[RejectedRoomActionSchema, ...]
    not_reached: Annotated[tuple[str, ...], describe_field("Members whose nodes are not yet up to date.")]


class OpenRoomResponse(RoomResponse, frozen=True, kw_only=True):
    """A new room with the guest's access link."""

    link: Annotated[str, describe_field("Access token from the private link. Anyone who has it can act as you.")]
    page: Annotated[str, describe_field("URL of the room's web page.")]
