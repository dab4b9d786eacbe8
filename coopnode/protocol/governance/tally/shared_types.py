"""Types shared by all voting methods.

Options are identified by their zero-based index in the proposal. Results hold only integers and strings, so they can be
encoded, signed and compared byte for byte. See protocol/spec/voting.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from fractions import Fraction
from typing import NamedTuple

from coopnode.protocol.errors import ProtocolError, RejectionReason

ABSTAIN = "abstain"

BallotChoice = str | int | list[int] | tuple[int, ...]
"""Decoded content of a ballot: a string, an integer or a list of integers."""


class CountRound(NamedTuple):
    """One round of a count. protocol/spec/voting.md defines the contents for each method."""

    kind: str
    affected: tuple[int, ...] = ()
    """The options that the round is about, such as one whose votes are transferred."""
    chosen: tuple[int, ...] = ()
    figures: tuple[int, ...] = ()
    """The numbers counted, such as the votes for each option."""


MethodResult = tuple[bool, tuple[int, ...], tuple[CountRound, ...]]
"""What a voting method returns: (passed, chosen options, rounds), as in `CountResult`."""


@dataclass(frozen=True, slots=True)
class PollQuestion:
    """The parameters for counting a poll's ballots. Each voting method uses only the fields that it needs."""

    method: str
    option_count: int
    """Number of options; 0 for yes/no and numeric polls."""
    seats: int
    """Number of winners; 1 for most methods."""
    tie_break_order: tuple[int, ...]
    """All option indexes in an order published in advance. The earlier option wins a remaining tie."""
    threshold: Fraction
    """For yes_no: required share of yes among yes and no. One half must be exceeded; higher shares reached."""
    low: int
    """For number: the lowest allowed value."""
    high: int
    """For number: the highest allowed value."""
    min_yes: int = 1
    """The fewest yes votes that can carry a motion. Other methods need as many ballots that do not abstain."""
    accepted: frozenset[int] | None = None
    """For an election: the candidates who have accepted their nomination. None for any other poll."""
    baseline: int | None = None
    """For number: the value in force, if there is one."""


@dataclass(frozen=True, slots=True)
class CountResult:
    """Result of counting ballots, regardless of quorum."""

    voters: int
    """Number of ballots, including abstentions."""
    abstain: int
    passed: bool
    """For yes_no, whether the threshold was met; otherwise whether there is a winner."""
    chosen: tuple[int, ...]
    """Indexes of the winning options in order of election, or the median for number."""
    rounds: tuple[CountRound, ...]


def invalid_choice_error(detail: str) -> ProtocolError:
    """Return the error for an invalid ballot choice."""
    return ProtocolError(RejectionReason.WRONG_CHOICE, detail)


def parse_choice_list(choice: BallotChoice) -> tuple[int, ...]:
    """Return a ballot's choice as a tuple. Raises ProtocolError (wrong_choice) unless it is a list of integers."""
    if not isinstance(choice, list | tuple) or any(type(element) is not int for element in choice):
        raise invalid_choice_error("a ballot on this question must be a list of whole numbers, or abstain")
    return tuple(choice)
