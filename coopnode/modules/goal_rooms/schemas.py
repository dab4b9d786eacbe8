"""Schemas of a goal room, shared by the guest API, the RPC operations and the web pages.

The input fields of actions are strings, so that the node parses API requests and HTML forms in the same way.
"""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, field

from coopnode.common.schemas import ApiRequest, ApiResponse, HexHash, MemberId, TimestampMs, describe_field
from coopnode.node.catalog.schemas import PriceSchema, UnitLabel

RoomItemKey = Annotated[str, Meta(pattern="^[0-9a-f]{16}$", description="Key of an item in the room.")]
RoomId = Annotated[str, Meta(pattern="^[0-9a-f]{32}$", description="Room ID.")]
DecimalText = Annotated[str, describe_field("A decimal string: 12.5.")]
RoomRoleName = Literal["buyer", "seller", "colleague", "expert", "partner"]
ShortText = Annotated[str, Meta(max_length=200)]
FormFields = dict[str, str | tuple[str | dict[str, str], ...]]
"""Form values: a string or a list."""


# Requests


class OpenRoomRequest(ApiRequest, frozen=True, kw_only=True):
    """Opens a goal room for a guest buyer."""

    name: Annotated[str, Meta(min_length=1, max_length=100, description="Your display name.")]
    title: Annotated[str, Meta(min_length=1, max_length=200, description="A short title.")]
    invite: Annotated[tuple[ShortText, ...], Meta(max_length=10, description="Members to invite, by name or ID.")] = ()
    template: Annotated[
        ShortText, describe_field("`onboarding` adds tasks; `sales` and `purchase` are the default.")
    ] = ""
    goal: Annotated[
        FormFields | None, describe_field("The fields of the `propose` action; null to agree on a goal later.")
    ] = None
    email: Annotated[ShortText, describe_field("Email address for notifications.")] = ""


class RoomActionRequest(ApiRequest, frozen=True, kw_only=True):
    """An action in a goal room."""

    action: Annotated[
        str, Meta(min_length=1, max_length=32, description="Action name, such as `comment`, `agree` or `save_task`.")
    ]
    data: Annotated[FormFields, describe_field("The action's fields, as they would be entered in a form.")] = field(
        default_factory=dict
    )


# Responses


class RoomParticipantSchema(ApiResponse, frozen=True, kw_only=True):
    """A current or former participant."""

    party: str
    name: str
    role: RoomRoleName
    is_active: bool
    is_me: bool
    leave_reason: Annotated[str, describe_field("Why the participant is no longer in the room.")]
    member: MemberId
    member_name: Annotated[str, describe_field("For a guest, the member whose node hosts them.")]
    is_guest: bool
    side: Annotated[str, describe_field("The party of the buyer or seller to whose side they belong.")]


class GoalMetricSchema(ApiResponse, frozen=True, kw_only=True):
    """A metric that shows whether the goal is reached."""

    name: str
    unit: str
    baseline: DecimalText | None
    target: DecimalText
    due_ms: TimestampMs | None
    method: str


class TermsSignatureSchema(ApiResponse, frozen=True, kw_only=True):
    """Who signed a proposed goal, and when."""

    name: str
    at_ms: TimestampMs


class TermsDeclineSchema(ApiResponse, frozen=True, kw_only=True):
    """Who declined a proposed goal, and why."""

    name: str
    reason: str


class RoomTermsSchema(ApiResponse, frozen=True, kw_only=True):
    """A proposed or agreed goal with its metrics."""

    proposal: HexHash
    author: str
    at_ms: TimestampMs
    reason: str
    goal: str
    problem: str
    constraints: str
    budget: PriceSchema | None
    metrics: tuple[GoalMetricSchema, ...]
    signatures: tuple[TermsSignatureSchema, ...]
    pending_signers: Annotated[tuple[str, ...], describe_field("Participants who have not responded yet.")]
    declines: tuple[TermsDeclineSchema, ...]
    needs_my_response: bool


class RoomItemView(ApiResponse, frozen=True, kw_only=True):
    """Fields common to tasks, offers and all other items in a room."""

    key: RoomItemKey
    author: str
    at_ms: TimestampMs
    assignee: Annotated[str, describe_field("The assignee; empty if unassigned.")]
    is_mine: bool
    can_edit: bool


class ScenarioRowSchema(ApiResponse, frozen=True, kw_only=True):
    """One row of a what-if table."""

    name: str
    source: Annotated[str, describe_field("The input as entered.")]
    error_message: Annotated[str, describe_field("Why the row could not be evaluated.")]
    low: DecimalText | None
    likely: DecimalText | None
    high: DecimalText | None
    is_outer_bound: Annotated[bool, describe_field("Whether the true range may be narrower than `low` to `high`.")]


class GoalComparisonSchema(ApiResponse, frozen=True, kw_only=True):
    """How a scenario's row compares with the target of the metric of the same name."""

    metric: str
    target: DecimalText
    row: ScenarioRowSchema | None
    verdict: Annotated[
        Literal["certain", "likely", "possible", "missed", "unknown"],
        describe_field("Whether the target is reached in the worst, the likely, the best or no case."),
    ]


class RoomScenarioSchema(RoomItemView, frozen=True, kw_only=True):
    """A what-if scenario in a goal room: a possible course of action with its estimates."""

    name: str
    text: str | None
    reason: Annotated[str | None, describe_field("Why it was chosen.")]
    chosen: bool
    rows: tuple[ScenarioRowSchema, ...]
    comparisons: tuple[GoalComparisonSchema, ...]


class RoomTaskSchema(RoomItemView, frozen=True, kw_only=True):
    """A task in the plan."""

    title: str
    text: str | None
    due_ms: TimestampMs | None
    status: Literal["open", "in_progress", "done", "canceled"]
    is_overdue: bool


class RoomCommitmentSchema(RoomItemView, frozen=True, kw_only=True):
    """A deliverable promised in a goal room, and who is responsible for it."""

    text: str
    due_ms: TimestampMs | None
    response: Annotated[Literal["accepted", "declined"] | None, describe_field("Whether the assignee has accepted it.")]
    reason: str


class MetricReadingSchema(RoomItemView, frozen=True, kw_only=True):
    """One measurement of a metric."""

    metric: str
    value: DecimalText
    date_ms: TimestampMs
    text: str | None


class TrackedMetricSchema(GoalMetricSchema, frozen=True, kw_only=True):
    """A metric of a goal room's agreed goal, with all its measurements."""

    readings: tuple[MetricReadingSchema, ...]
    current: DecimalText | None
    is_reached: bool


class OfferLineSchema(ApiResponse, frozen=True, kw_only=True):
    """One line of an offer."""

    title: str
    quantity: DecimalText
    unit_label: UnitLabel
    total: PriceSchema
    weight_tolerance_bp: Annotated[int, describe_field("By how much the billed weight may exceed the quantity.")]


class RoomOfferSchema(RoomItemView, frozen=True, kw_only=True):
    """A binding quote that the buyer can accept."""

    seller: MemberId
    text: str
    lines: Annotated[tuple[OfferLineSchema, ...], describe_field("Amounts include tax.")]
    shipping: Annotated[PriceSchema | None, describe_field("Null if nothing is shipped.")]
    total: PriceSchema
    tax: PriceSchema
    payment_terms: str
    fingerprint: Annotated[str, describe_field("Send it with `accept_offer`, which fails if the offer has changed.")]
    delivery_date: Annotated[str, describe_field("YYYY-MM-DD; empty unless the seller promises a day.")]
    version: Annotated[int, describe_field("Above 1, it has replaced an earlier offer.")]
    expires_ms: TimestampMs
    is_expired: bool
    order_number: str
    order_status: Annotated[str, describe_field("Empty unless the offer has been accepted.")]
    order_path: Annotated[str, describe_field("For the buyer, the page of their order.")]
    is_pickup: Annotated[bool, describe_field("Whether the buyer collects the goods.")]
    is_awaiting_payment: Annotated[bool, describe_field("For the buyer, whether they have yet to pay in advance.")]


class RoomFileSchema(RoomItemView, frozen=True, kw_only=True):
    """An attached file."""

    name: str
    size: Annotated[int, describe_field("In bytes.")]


class PromiseSchema(ApiResponse, frozen=True, kw_only=True):
    """A commitment as it stood at a hand-over."""

    text: str
    due_ms: TimestampMs | None


class RoomHandoverSchema(ApiResponse, frozen=True, kw_only=True):
    """A hand-over from sales to after-sales."""

    author: str
    recipient: str
    at_ms: TimestampMs
    goal: str
    metrics: tuple[GoalMetricSchema, ...]
    promises: tuple[PromiseSchema, ...]
    text: str
    acknowledged_ms: TimestampMs | None
    needs_my_response: bool


class RoomMessageSchema(ApiResponse, frozen=True, kw_only=True):
    """A chat message."""

    author: str
    is_me: bool
    text: str
    at_ms: TimestampMs


class GoalOutcomeSchema(ApiResponse, frozen=True, kw_only=True):
    """The outcome of a goal, as stated by the buyer."""

    goal: str
    result: Literal["reached", "partly", "not_reached"]
    reason: str
    at_ms: TimestampMs


class EarlierGoalSchema(GoalOutcomeSchema, frozen=True, kw_only=True):
    """A goal that a next one has followed, with what belongs to it."""

    scenarios: tuple[RoomScenarioSchema, ...]
    tasks: tuple[RoomTaskSchema, ...]
    commitments: tuple[RoomCommitmentSchema, ...]
    metrics: tuple[TrackedMetricSchema, ...]
    offers: tuple[RoomOfferSchema, ...]
    handovers: tuple[RoomHandoverSchema, ...]


class RoomStepSchema(ApiResponse, frozen=True, kw_only=True):
    """A step toward the current goal. It follows from the room's state, and cannot be edited."""

    kind: Annotated[str, describe_field("goal, scenario, offer, order, handover or results.")]
    title: str
    is_done: bool
    waiting_for: Annotated[tuple[str, ...], describe_field("Who can take it now.")]
    is_mine: bool


class RejectedRoomActionSchema(ApiResponse, frozen=True, kw_only=True):
    """An action in a goal room that broke the room's rules and had no effect."""

    author: str
    at_ms: TimestampMs
    reason: str
    commitment: Annotated[str, describe_field("Its text, if it was a commitment.")]


class RoomRevisionSchema(ApiResponse, frozen=True, kw_only=True):
    """An edit or deletion of an item, such as a commitment."""

    key: RoomItemKey
    kind: str
    label: Annotated[str, describe_field("The start of the item's latest text.")]
    author: Annotated[str, describe_field("Who changed it.")]
    at_ms: TimestampMs
    is_deletion: bool
    previous: Annotated[dict[str, str | int | None], describe_field("The earlier values by field.")]


class RoomResponse(ApiResponse, frozen=True, kw_only=True):
    """One participant's view of a goal room."""

    room: RoomId
    title: str
    created_ms: TimestampMs
    rfq: Annotated[str | None, describe_field("The buyer's request for quotation that the room is about.")]
    viewer_name: str
    role: RoomRoleName
    is_active: bool
    is_buyer: bool
    status: Literal["open", "closed", "left"]
    pending_actions: Annotated[tuple[str, ...], describe_field("Actions awaiting you: sign, commitment, handover.")]
    due_ms: Annotated[TimestampMs | None, describe_field("The next due date among your assignments.")]
    steps: tuple[RoomStepSchema, ...]
    participants: tuple[RoomParticipantSchema, ...]
    terms: Annotated[RoomTermsSchema | None, describe_field("The terms that everyone has signed.")]
    proposals: tuple[RoomTermsSchema, ...]
    declined_proposals: tuple[RoomTermsSchema, ...]
    scenarios: tuple[RoomScenarioSchema, ...]
    tasks: tuple[RoomTaskSchema, ...]
    commitments: tuple[RoomCommitmentSchema, ...]
    metrics: tuple[TrackedMetricSchema, ...]
    offers: tuple[RoomOfferSchema, ...]
    files: tuple[RoomFileSchema, ...]
    handovers: tuple[RoomHandoverSchema, ...]
    messages: tuple[RoomMessageSchema, ...]
    outcome: GoalOutcomeSchema | None
    earlier_outcomes: tuple[EarlierGoalSchema, ...]
    revisions: tuple[RoomRevisionSchema, ...]
    rejected_changes: tuple[RejectedRoomActionSchema, ...]
    unreachable_members: Annotated[tuple[str, ...], describe_field("Members whose nodes are not yet up to date.")] = ()


class RoomActionResponse(RoomResponse, frozen=True, kw_only=True):
    """A goal room's state after an action was performed in it."""

    key: Annotated[RoomItemKey | None, describe_field("The item that was added or changed.")]
    needs_confirmation: Annotated[bool, describe_field("Whether the order waits for the link that was emailed to you.")]


class OpenRoomResponse(RoomResponse, frozen=True, kw_only=True):
    """A new room with the guest's access link."""

    access_token: Annotated[
        str, describe_field("Access token from the private link. Anyone who has it can act as you.")
    ]
    url: Annotated[str, describe_field("URL of the room's web page.")]
