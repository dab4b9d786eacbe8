"""The fields of each proposal effect (protocol/spec/voting.md). `effects` validates and enacts them.

Test `effect["kind"]`, or a key with `in`, and mypy knows the other fields.
"""

from collections.abc import Sequence
from typing import Literal, NotRequired, TypedDict, final


@final
class Resolution(TypedDict):
    """Records the members' decision and changes nothing."""

    kind: Literal["resolve"]


@final
class ParameterChange(TypedDict):
    """Sets a policy parameter."""

    kind: Literal["set_parameter"]
    name: str
    value: int | str


@final
class MedianChange(TypedDict):
    """Sets a policy parameter to the median of the ballots."""

    kind: Literal["set_by_median"]
    name: str


@final
class RuleChange(TypedDict):
    """Replaces the voting rule for a class of decision."""

    kind: Literal["set_rule"]
    decision: str
    rule: list[int | list[int]]


@final
class OfficeElection(TypedDict):
    """Fills an office. There is one candidate for each option of the poll."""

    kind: Literal["elect"]
    office: str
    candidates: list[bytes]
    term_ms: int
    replace: NotRequired[bool]
    """Whether the winners replace the office's holders instead of joining them. Since rules version 2."""


@final
class OfficeRecall(TypedDict):
    """Ends an office holder's term."""

    kind: Literal["recall"]
    office: str
    member: bytes


@final
class Spending(TypedDict):
    """Authorizes an expense. `payee` is the member who receives it, if any."""

    kind: Literal["spend"]
    amount_minor: int
    currency: str
    to: str
    payee: NotRequired[bytes]


@final
class Admission(TypedDict):
    """Admits the author of a signed application."""

    kind: Literal["admit"]
    application: bytes


@final
class Suspension(TypedDict):
    """Suspends a member."""

    kind: Literal["suspend"]
    member: bytes
    for_ms: int


@final
class ListingHold(TypedDict):
    """Takes a listing, or without `sku` all of a member's, off every site."""

    kind: Literal["hold"]
    member: bytes
    for_ms: int
    interim: bool
    sku: NotRequired[str]
    fingerprints: NotRequired[Sequence[bytes]]


@final
class Expulsion(TypedDict):
    """Expels a member."""

    kind: Literal["expel"]
    member: bytes


@final
class Appeal(TypedDict):
    """Overturns the expulsion that a poll has decided."""

    kind: Literal["appeal"]
    poll: bytes


@final
class VoteGrant(TypedDict):
    """Lets an invited newcomer become a voter. Proposing it is an objection to their doing so without a poll."""

    kind: Literal["grant_vote"]
    member: bytes


class Reinstatement(TypedDict):
    """Restores a member's rights."""

    kind: Literal["reinstate"]
    member: bytes


@final
class KeyReplacement(TypedDict):
    """Approves a signed key change."""

    kind: Literal["rekey"]
    member: bytes
    statement: bytes


Effect = (
    Resolution
    | ParameterChange
    | MedianChange
    | RuleChange
    | OfficeElection
    | OfficeRecall
    | Spending
    | Admission
    | Suspension
    | ListingHold
    | Expulsion
    | Appeal
    | Reinstatement
    | VoteGrant
    | KeyReplacement
)


def get_parameter_name(effect: Effect) -> str:
    """Return the policy parameter that an effect sets, or ""."""
    return effect["name"] if effect["kind"] in ("set_parameter", "set_by_median") else ""


def list_candidates(effect: Effect) -> list[bytes]:
    """Return the member IDs of an election's candidates; none for any other effect."""
    return effect["candidates"] if effect["kind"] == "elect" else []
