"""Warnings for the proposer and the voters about an unfinished proposal.

They are derived whenever the proposal is shown. So they also cover later proposals, later changes to the charter, and
proposals from software that does not apply `proposal_checks`.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Mapping
from typing import Any

from coopnode.common.i18n import _
from coopnode.governance import labels
from coopnode.governance.schemas import VotingRuleSchema
from coopnode.protocol.governance.parameters import CRITERION_PREFIX, PARAMETERS
from coopnode.protocol.governance.statements import SignedStatement


def iter_warnings(
    proposal: SignedStatement,
    rule: VotingRuleSchema | None,
    unfinished: Iterable[SignedStatement],
    get_name: labels.NameResolver,
) -> Iterator[str]:
    """Yield translated reasons why a proposal may not do what it says. `rule` holds its actual voting period."""
    effect, requested_ms = proposal.fields["effect"], proposal.fields["window_ms"]
    if rule is not None and requested_ms not in (0, rule.window_ms):
        yield _(
            "The charter does not allow the requested voting period ({requested}). The voting period is {actual}.",
            requested=labels.format_duration(requested_ms),
            actual=labels.format_duration(rule.window_ms),
        )
    name = effect.get("name")
    if name is not None and name not in PARAMETERS and not name.startswith(CRITERION_PREFIX):
        yield _("'{name}' is not a built-in parameter. Its value is recorded but has no automatic effect.", name=name)
    if (subject := _get_subject(effect)) is None:
        return
    for other in unfinished:
        if other.statement_id != proposal.statement_id and _get_subject(other.fields["effect"]) == subject:
            yield _(
                "This conflicts with the proposal '{title}' ({id}), which {effect}. If both pass, one can override "
                "the other.",
                title=other.fields["title"],
                id=other.statement_id.hex()[:8],
                effect=labels.serialize_effect(other.fields["effect"], get_name).text,
            )


def _get_subject(effect: Mapping[str, Any]) -> Hashable:
    """Return a key for the part of the co-op state that an effect changes, or None if it changes nothing."""
    match effect["kind"]:
        case "set_parameter" | "set_by_median":
            return "parameter", effect["name"]
        case "set_rule":
            return "rule", effect["decision"]
        case "elect" | "recall":
            return "office", effect["office"], effect.get("member")
        case "suspend" | "expel" | "reinstate" | "rekey":
            return "member", effect["member"]
        case "admit":
            return "application", effect["application"]
        case "appeal":
            return "poll", effect["poll"]
        case _other:
            return None
