"""Warnings for the proposer and the voters about an unfinished proposal.

They are derived whenever the proposal is shown. So they also cover later proposals, later changes to the charter, and
proposals from software that does not apply `proposal_checks`.
"""

from __future__ import annotations

import re
from collections.abc import Hashable, Iterable, Iterator, Mapping

from coopnode.common.features import find_parameter_owner
from coopnode.common.i18n import _, format_datetime
from coopnode.node.governance import labels
from coopnode.node.governance.procedure.schedule import format_moment
from coopnode.node.governance.schemas import VotingRuleSchema
from coopnode.node.state.trading_names import TradingNames
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.effect_types import Effect, get_parameter_name, list_candidates
from coopnode.protocol.governance.parameters import CATEGORY_PREFIX, CRITERION_PREFIX, PARAMETERS
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement


def iter_warnings(
    proposal: SignedStatement,
    rule: VotingRuleSchema | None,
    unfinished: Iterable[SignedStatement],
    get_name: labels.NameResolver,
) -> Iterator[str]:
    """Yield translated reasons why a proposal may not do what it says. `rule` holds its actual voting period."""
    effect = proposal.effect
    requested_ms = proposal.fields["window_ms"]
    if rule is not None and requested_ms not in (0, rule.window_ms):
        yield _(
            "The charter does not allow the requested voting period ({requested}). The voting period is {actual}.",
            requested=labels.format_duration(requested_ms),
            actual=labels.format_duration(rule.window_ms),
        )
    name = get_parameter_name(effect)
    is_known = name in PARAMETERS or name.startswith((CATEGORY_PREFIX, CRITERION_PREFIX)) or find_parameter_owner(name)
    if name and not is_known:
        yield _("'{name}' is not a built-in parameter. Its value is recorded but has no automatic effect.", name=name)
    if (subject := _get_subject(effect)) is None:
        return
    for other in unfinished:
        if other.statement_id != proposal.statement_id and _get_subject(other.effect) == subject:
            yield _(
                "This conflicts with the proposal '{title}' ({id}), which {effect}. Whichever takes effect later can "
                "override the other.",
                title=other.fields["title"],
                id=other.statement_id.hex()[:8],
                effect=labels.serialize_effect(other.effect, get_name).text,
            )


def iter_name_warnings(proposal: SignedStatement, names: TradingNames) -> Iterator[str]:
    """Yield a warning for each member whose name resembles that of the applicant whom a proposal would admit."""
    effect = proposal.effect
    if effect["kind"] != "admit":
        return
    try:
        application = statements.decode_statement_as(effect["application"], statements.APPLICATION)
    except ProtocolError:
        return  # No block will open a poll for this proposal.
    for member_id in names.find_similar(application.fields["name"], application.member_id):
        yield _("The applicant's name resembles that of the member '{name}'.", name=names.get_name(member_id))


def iter_applicant_warnings(proposal: SignedStatement, tx: Transaction) -> Iterator[str]:
    """Yield a warning for each waiting applicant if a proposal would let invitations admit them."""
    effect = proposal.effect
    if effect["kind"] != "set_parameter" or (effect["name"], effect["value"]) != ("admission", "invitation"):
        return
    applications = tx.gossip_items.list_statements(statements.APPLICATION.encode())
    for name in sorted({labels.get_applicant_name(application.signed.to_bytes()) for application in applications}):
        yield _("This also admits the applicant '{name}', unless their invitation is revoked first.", name=name)


def iter_office_warnings(effect: Effect, state: CoopState, now_ms: int, get_name: labels.NameResolver) -> Iterator[str]:
    """Yield what an election means for each current holder: they stay beside the winners, or are replaced.

    Tellers are always replaced, and `state.offices` omits them.
    """
    if effect["kind"] != "elect":
        return
    for member_id, until_ms in state.offices.get(effect["office"], ()):
        is_only_candidate = list_candidates(effect) == [member_id]
        if until_ms <= now_ms or is_only_candidate:
            continue
        if effect.get("replace"):
            yield _("{name} leaves this office when the winners take it, unless reelected.", name=get_name(member_id))
        else:
            yield _(
                "{name} keeps this office until {time}, also after the election: to replace them sooner, ask them to "
                "resign or propose a recall.",
                name=get_name(member_id),
                time=format_datetime(until_ms),
            )


def iter_poll_warnings(poll: PollState, member_names: Mapping[bytes, str]) -> Iterator[str]:
    """Yield warnings about dates that have moved, and about a member who seems to be a payee but is not recused."""
    fields = poll.proposal.fields
    effect = poll.effect
    actual = {"opens_ms": poll.opens_at_ms, "closes_ms": poll.closes_at_ms}
    if not poll.count_index and any(fields.get(name, time_ms) != time_ms for name, time_ms in actual.items()):
        opens, closes = (format_moment(time_ms, fields.get("time_zone")) for time_ms in actual.values())
        yield _(
            "The requested dates have moved so that members get the charter's full notice and voting period: voting "
            "runs from {opens} to {closes}.",
            opens=opens,
            closes=closes,
        )
    if effect["kind"] != "spend":
        return
    for member_id, name in member_names.items():
        if member_id != effect.get("payee") and re.search(rf"(?<!\w){re.escape(name)}(?!\w)", effect["to"], re.I):
            yield _("The recipient mentions {name}, who is not named as the payee and is not recused.", name=name)


def _get_subject(effect: Effect) -> Hashable:
    """Return a key for the part of the co-op state that an effect changes, or None if it changes nothing."""
    match effect["kind"]:
        case "set_parameter" | "set_by_median":
            return "parameter", effect["name"]
        case "set_rule":
            return "rule", effect["decision"]
        case "elect":
            return "office", effect["office"]
        case "recall":
            return "office", effect["office"], effect["member"]
        case "suspend" | "expel" | "reinstate" | "rekey":
            return "member", effect["member"]
        case "admit":
            return "application", effect["application"]
        case "appeal":
            return "poll", effect["poll"]
        case _other:
            return None
