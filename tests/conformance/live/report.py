"""The result for each requirement of the core."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from enum import StrEnum

from tests.conformance.spec import list_requirements


class Outcome(StrEnum):
    """Of several outcomes for one requirement, the first in this order counts."""

    FAILED = "FAILED"
    NOT_CHECKED = "not checked"
    PASSED = "passed"
    NOT_APPLICABLE = "not applicable"
    SEE_VECTORS = "see the vectors"
    NOT_OBSERVABLE = "not observable"


WITHOUT_CHECK = {
    Outcome.SEE_VECTORS: {
        "encoding.json": "2.1.3 2.2.1",
        "keys.json": "2.3.1 2.3.3",
        "signing.json": "2.4.2",
        "identity.json": "3.1.2 3.2.1 3.2.2 3.2.3 3.3.1 3.3.2",
        "statements.json": "3.4.1 3.4.2 3.5.1",
        "applications.json": "3.5.2",
        "proofs.json": "4.2.1 4.2.2 4.2.3",
        "chain.json": "5.1.2 5.1.3 5.2.2 5.3.1",
        "state_proofs.json": "5.4.1 5.4.3 5.4.4 5.4.5 5.5.1 5.5.2 5.5.3 5.5.4",
        "roster_proofs.json": "5.6.2",
        "channel.json": "6.1.3",
        "invitations.json": "7.1.1 7.1.2",
        "direct_messages.json": "10.6.1",
        "orders.json": "11.2.2 11.3.1 11.4.1 11.4.2 11.4.4 11.4.5 11.4.6 11.4.7",
    },
    Outcome.NOT_OBSERVABLE: {
        "a canonical value has only one encoding": "2.1.4",
        "only the node's users see this": "8.1.4 12.1.2 12.2.5",
    },
    Outcome.NOT_CHECKED: {
        "a recommendation": "5.6.7 8.2.5 11.5.2 11.5.3 11.5.4",
    },
}
"""The requirements that no check covers, with where to look or why."""


class Report:
    def __init__(self) -> None:
        self._notes: defaultdict[str, dict[Outcome, list[str]]] = defaultdict(dict)
        for outcome, groups in WITHOUT_CHECK.items():
            for note, numbers in groups.items():
                self.add(numbers.split(), outcome, note)

    def add(self, requirements: Iterable[str], outcome: Outcome, note: str) -> None:
        for number in requirements:
            self._notes[number].setdefault(outcome, []).append(note)

    def get_outcome(self, number: str) -> Outcome:
        return min(self._notes[number], key=list(Outcome).index)

    def list_numbers(self, outcome: Outcome) -> list[str]:
        return [number for number in list_requirements() if self.get_outcome(number) is outcome]

    def format(self) -> str:
        """Return a line for each requirement, the text of the failed ones, and the totals."""
        requirements = list_requirements()
        lines = []
        for number in requirements:
            outcome = self.get_outcome(number)
            notes = dict.fromkeys(note.removesuffix(".") for note in self._notes[number][outcome])
            lines.append(f"§{number:7} {outcome:16} {'; '.join(notes)}")
        lines += [f"\nFailed §{number}: {requirements[number]}" for number in self.list_numbers(Outcome.FAILED)]
        counts = Counter(map(self.get_outcome, requirements))
        totals = ", ".join(f"{counts[outcome]} {outcome.lower()}" for outcome in Outcome)
        return "\n".join([*lines, "", f"{len(requirements)} requirements: {totals}"])
