"""Localized descriptions of proposals, decision rules and tallies."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from functools import reduce
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common import i18n
from coopnode.common.branding import BRANDING_PARAMETER, read_branding
from coopnode.common.confusables import clean_name
from coopnode.common.features import find_parameter_owner
from coopnode.common.i18n import Message
from coopnode.common.money import format_minor
from coopnode.node.catalog.categories.tree import Category, parse_parameter
from coopnode.node.governance.schemas import ProposalEffectSchema, TallySchema, TieSchema, VotingRuleSchema
from coopnode.protocol.catalog.office_records import EDITOR, STEWARD
from coopnode.protocol.crypto import signing
from coopnode.protocol.durations import DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.charter import VotingRule, parse_rule
from coopnode.protocol.governance.effect_types import Effect, get_parameter_name
from coopnode.protocol.governance.effects import TELLERS_OFFICE
from coopnode.protocol.governance.parameters import (
    CATEGORY_PREFIX,
    CRITERION_PREFIX,
    PARAMETERS,
    SECRECY_PREFIX,
    PolicyValue,
)
from coopnode.protocol.governance.polls import PollTally
from coopnode.protocol.governance.tally import CountResult
from coopnode.protocol.governance.tally.majority import HALF
from coopnode.protocol.governance.tally.support import SUPPORT_ROUND
from coopnode.protocol.governance.tally.ties import CountTie
from coopnode.protocol.treasury.journal import TREASURER_OFFICE

_ = i18n._
ngettext = i18n.ngettext
NameResolver = Callable[[bytes], str]
Phrase = Callable[[NameResolver], Message]
"""A message whose member names are filled in when it is displayed, because names can change."""

OFFICE_LABELS = {
    TREASURER_OFFICE: Message("treasurer"),
    STEWARD: Message("steward"),
    EDITOR: Message("editor"),
    TELLERS_OFFICE: Message("tellers"),
}
"""The offices that carry powers, by the name under which they are recorded."""

RANKED_BALLOT_WEIGHT = 100_000
"""Initial weight of a ranked ballot; see protocol/spec/voting.md."""


def make_phrase(text: str, /, **values: str | bytes | int | Callable[[NameResolver], str | Message]) -> Phrase:
    """Return a translatable message that is filled in on display.

    `text` is the gettext message ID. A bytes value is a member ID and is shown as that member's name; a callable is
    evaluated on display.
    """

    def build_message(get_name: NameResolver) -> Message:
        resolved = {name: _resolve_value(value, get_name) for name, value in values.items()}
        return Message(text, **resolved)

    return build_message


def _resolve_value(value: Any, get_name: NameResolver) -> Any:
    if isinstance(value, bytes):
        return get_name(value)
    if callable(value):
        return value(get_name)
    return value


class PhraseRenderer(Struct, frozen=True):
    """Renders translatable messages (`Phrase`), replacing member IDs with current names."""

    get_name: NameResolver
    format_message: Callable[[Message], str] = Message.translate

    def render(self, phrase: Phrase) -> str:
        """Return the phrase as text."""
        return self.format_message(phrase(self.get_name))

    def get_sorted_names(self, members: Iterable[bytes]) -> tuple[str, ...]:
        """Return the members' names in alphabetical order."""
        return tuple(sorted(map(self.get_name, members), key=str.casefold))


def join_members(members: Sequence[bytes]) -> Callable[[NameResolver], str]:
    """Return a `make_phrase` argument that displays these members as "Anna, Bert, Carl"."""
    return lambda get_name: ", ".join(map(get_name, members))


def get_office_label(office: str) -> str:
    """Return the translated name of an office, or the name that the members gave to one of their own."""
    return OFFICE_LABELS[office].translate() if office in OFFICE_LABELS else office


def _name_office(office: str) -> Callable[[NameResolver], str | Message]:
    return lambda _get_name: OFFICE_LABELS.get(office, office)


def get_parameter_label(name: str) -> str:
    """Return the label of a policy parameter, falling back to its description or else its name, in quotes."""
    labels = {
        "fee_bp": _("the fee on members' sales"),
        "central_billing": _("whether members pay each other through the monthly statement"),
        "refund_basis": _("how the annual surplus is shared among the members"),
        "reserve_bp": _("the share of the surplus that stays in the treasury"),
        "share_price": _("the price of the one share that each member owns"),
        "branding": _("the logo and colors of the co-op's web pages"),
        "show_sponsors": _("whether web pages name donors to the treasury"),
        "publicity": _("who sees named ballots, discussion and proposals about a person in later votes"),
        "admission": _("who admits new members"),
        "seconders": _("the number of seconders a proposal needs"),
        "attesters": _("how many members must confirm that an applicant meets each criterion"),
        "founding_ms": _("the founding period"),
        "leave_ms": _("the notice period for leaving"),
        "wait_ms": _("the waiting period before new members can vote"),
        "poll_extension_ms": _("the extra voting time after a last-minute change of result"),
        "dormant_ms": _("the period of inactivity before a member becomes dormant"),
        "hold_ms": _("how long a steward's hold lasts unless a vote confirms it"),
        "rules_version": _("the version of the protocol rules"),
        "max_proxies": _("the number of proxies that one member can hold"),
        "recuse_payee": _("the recusal of a payee from the vote on their payment"),
        "recuse_subject": _("the recusal of a member from the vote on their suspension, expulsion or recall"),
        "teller_seats": _("the number of members who record decisions"),
        "teller_silence_ms": _("how long a node can be offline before decisions are recorded without it"),
        "member_silence_ms": _("how long a node can be offline before its member becomes dormant"),
        "reconvene_majority_ms": _("how long a majority waits for absent members before going on"),
        "reconvene_ms": _("how long the co-op waits for absent members before going on"),
        "trustee_step_ms": _("the time for each step of making the key for a secret vote"),
        "decryption_ms": _("the time for decrypting a secret vote before it is held again"),
        "ballot_grace_ms": _("the grace period for ballots after closing"),
    }
    if name.startswith(CATEGORY_PREFIX):
        return _("the name of the category {category}", category=parse_parameter(name, "").id)
    if name not in PARAMETERS and (module := find_parameter_owner(name)):
        return str(module.load("parameters:get_label")(name))
    if name in PARAMETERS and name.startswith(SECRECY_PREFIX):
        return _("secret ballots for '{decision}' decisions", decision=name.removeprefix(SECRECY_PREFIX))
    fallback = _(PARAMETERS[name].description) if name in PARAMETERS else name.removeprefix(CRITERION_PREFIX)
    return labels.get(name, quote_text(fallback))


def quote_text(text: str) -> str:
    """Enclose text in the current language's quotation marks."""
    return _("'{text}'", text=text)


def join_clauses(*clauses: str) -> str:
    """Join clauses with semicolons, which French precedes with a space."""
    return reduce(lambda first, second: _("{first}; {second}", first=first, second=second), clauses)


def ensure_period(text: str) -> str:
    """Append a period unless the text already ends a sentence."""
    return text if text.endswith((".", "?", "!")) else f"{text}."


def format_duration(ms: int) -> str:
    """Format a duration, such as "14 days" or "36 hours"."""
    if ms >= DAY_MS and ms % DAY_MS == 0:
        return ngettext("{number} day", "{number} days", ms // DAY_MS)
    if ms >= HOUR_MS and ms % HOUR_MS == 0:
        return ngettext("{number} hour", "{number} hours", ms // HOUR_MS)
    if ms >= MINUTE_MS and ms % MINUTE_MS == 0:
        return ngettext("{number} minute", "{number} minutes", ms // MINUTE_MS)
    if ms >= SECOND_MS and ms % SECOND_MS == 0:
        return ngettext("{number} second", "{number} seconds", ms // SECOND_MS)
    return f"{ms} ms" if ms else _("0 seconds")


def format_percent(share_bp: int) -> str:
    """Format basis points, such as "50 %" or "1.25 %"."""
    return f"{i18n.format_scaled(share_bp, 2)} %"


def format_share(share: Fraction) -> str:
    """Format a quorum or threshold without rounding: "75 %", or "2/3" if two decimals are not enough."""
    share_bp = share * 10_000
    return format_percent(share_bp.numerator) if share_bp.denominator == 1 else str(share)


def format_policy_value(name: str, value: PolicyValue) -> str:
    """Format a policy parameter's value in the unit that its name ends with, such as `_bp` or `_ms`."""
    if name == BRANDING_PARAMETER:
        branding = read_branding(value)
        colors = [f"#{color}" for color in (branding.accent, branding.banner) if color]
        logo = [_("logo {hash}", hash=branding.logo[-8:])] if branding.logo else []
        return ", ".join(colors + logo) or _("the default design")
    if isinstance(value, str):
        return value or _("nothing")
    if name.endswith("_bp"):
        return format_percent(value)
    if name.endswith("_ms"):
        return format_duration(value)
    return i18n.format_integer(value)


def serialize_rule(rule: VotingRule, *, is_yes_no: bool = True) -> VotingRuleSchema:
    """Return one of the charter's voting rules. Its description names the majority only for a yes/no vote."""
    window = _("at least {duration} to vote", duration=format_duration(rule.window_ms))
    # Even with a quorum of 0, a poll needs one ballot; see `VotingRule.count_quorum`.
    quorum = _("{share} quorum", share=format_share(rule.quorum)) if rule.quorum else _format_quorum(1)
    return _serialize_rule(rule, window, quorum, is_yes_no=is_yes_no)


def serialize_poll_rule(rule: VotingRule, proposal: Mapping[str, Any], eligible_count: int) -> VotingRuleSchema:
    """Return a voting rule as it applies to one proposal: with its actual voting period and its quorum in ballots."""
    rule = replace(rule, window_ms=rule.get_window_ms(proposal["window_ms"]))
    window = _("{duration} to vote", duration=format_duration(rule.window_ms))
    quorum = _format_quorum(rule.count_quorum(eligible_count))
    return _serialize_rule(rule, window, quorum, is_yes_no=proposal["method"] == "yes_no")


def _format_quorum(ballot_count: int) -> str:
    return ngettext("quorum of {number} ballot", "quorum of {number} ballots", ballot_count)


def _serialize_rule(rule: VotingRule, window: str, quorum: str, *, is_yes_no: bool) -> VotingRuleSchema:
    threshold = (
        _("more than half of the yes and no votes")
        if rule.threshold == HALF
        else _("at least {share} of the yes and no votes", share=format_share(rule.threshold))
    )
    parts = [
        _("{duration} for discussion", duration=format_duration(rule.notice_ms))
        if rule.notice_ms
        else _("no discussion period"),
        window,
        quorum,
        *([threshold] if is_yes_no else []),
        _("takes effect after {duration}", duration=format_duration(rule.timelock_ms))
        if rule.timelock_ms
        else _("takes effect immediately"),
    ]
    return VotingRuleSchema(
        notice_ms=rule.notice_ms,
        window_ms=rule.window_ms,
        quorum=rule.quorum.as_integer_ratio(),
        threshold=rule.threshold.as_integer_ratio(),
        timelock_ms=rule.timelock_ms,
        text=join_clauses(*parts),
    )


def serialize_effect(effect: Effect, get_name: NameResolver) -> ProposalEffectSchema:
    """Return the kind and description of a proposal's effect (what happens if it passes)."""
    text = describe_effect(effect)(get_name).translate()
    value = effect["value"] if effect["kind"] == "set_parameter" else None
    return ProposalEffectSchema(
        kind=effect["kind"], text=text, parameter=get_parameter_name(effect) or None, value=value
    )


def _describe_category_change(category: Category) -> Phrase:
    if not category.labels[0]:
        return make_phrase("removes the category {category} and its subcategories", category=category.id)
    labels = " / ".join(filter(None, category.labels))
    return make_phrase("gives the category {category} the name {name}", category=category.id, name=labels)


def _describe_payment(money: str, payee_id: bytes, purpose: str) -> Phrase:
    """Describe a payment to a member, without a purpose that only repeats their name."""

    def build_message(get_name: NameResolver) -> Message:
        member = get_name(payee_id)
        if member.casefold() == purpose.casefold():
            return Message("pays {money} to {member}", money=money, member=member)
        return Message("pays {money} to {member} ({purpose})", money=money, member=member, purpose=purpose)

    return build_message


def describe_effect(effect: Effect) -> Phrase:
    """Return a translatable description of what a proposal does if it passes."""
    match effect["kind"]:
        case "resolve":
            return make_phrase("adopts a resolution")
        case "set_parameter" if str(effect["name"]).startswith(CRITERION_PREFIX):
            criterion = effect["name"].removeprefix(CRITERION_PREFIX)
            question = effect["value"]
            if question:
                return make_phrase(
                    "requires members to be '{criterion}': {question}", criterion=criterion, question=question
                )
            return make_phrase("removes the seller criterion '{criterion}'", criterion=criterion)
        case "set_parameter" if str(effect["name"]).startswith(CATEGORY_PREFIX):
            return _describe_category_change(parse_parameter(effect["name"], str(effect["value"])))
        case "set_parameter":
            value = format_policy_value(effect["name"], effect["value"])
            return make_phrase("sets {name} to {value}", name=get_parameter_label(effect["name"]), value=value)
        case "set_by_median":
            return make_phrase("sets {name} to the median of all ballots", name=get_parameter_label(effect["name"]))
        case "set_rule":
            text = serialize_rule(parse_rule(effect["rule"])).text
            return make_phrase(
                "changes the rule for '{decision}' decisions: {rule}",
                decision=effect["decision"],
                rule=text,
            )
        case "elect":
            candidates = join_members(effect["candidates"])
            if effect.get("replace"):
                return make_phrase(
                    "elects: {office}, replacing the current holders (candidates: {members})",
                    office=_name_office(effect["office"]),
                    members=candidates,
                )
            return make_phrase(
                "elects: {office} (candidates: {members})", office=_name_office(effect["office"]), members=candidates
            )
        case "recall":
            return make_phrase(
                "removes {member} from office ({office})",
                member=effect["member"],
                office=_name_office(effect["office"]),
            )
        case "spend":
            money = format_minor(effect["amount_minor"], effect["currency"])
            if "payee" in effect:
                return _describe_payment(money, effect["payee"], effect["to"])
            return make_phrase("spends {money} on {purpose}", money=money, purpose=effect["to"])
        case "admit":
            return make_phrase("admits {name}", name=get_applicant_name(effect["application"]))
        case "suspend":
            return make_phrase(
                "suspends {member} for {duration}", member=effect["member"], duration=format_duration(effect["for_ms"])
            )
        case "hold" if "sku" in effect:
            return make_phrase(
                "keeps the listing {sku} of {member} off every site for {duration}",
                sku=quote_text(effect["sku"]),
                member=effect["member"],
                duration=format_duration(effect["for_ms"]),
            )
        case "hold":
            return make_phrase(
                "keeps all listings of {member} off every site for {duration}",
                member=effect["member"],
                duration=format_duration(effect["for_ms"]),
            )
        case "expel":
            return make_phrase("expels {member}", member=effect["member"])
        case "grant_vote":
            return make_phrase("gives the new member {member} a vote", member=effect["member"])
        case "reinstate":
            return make_phrase("makes {member} a full member", member=effect["member"])
        case "appeal":
            return make_phrase("overturns an expulsion")
        case "rekey":
            fingerprint = format_key_fingerprint(effect["statement"])
            return make_phrase(
                "gives {member} a new key with fingerprint {fingerprint}",
                member=effect["member"],
                fingerprint=fingerprint,
            )
        case unknown:
            return make_phrase("has an effect that this version does not support: {kind}", kind=unknown)  # type: ignore[unreachable]


def format_key_fingerprint(statement: bytes) -> str:
    """Return the fingerprint of a new key, such as "3f2a 9c1b 77aa 01de"."""
    digits = signing.parse_signed_object(statement, len(statement)).object_id.hex()[:16]
    return " ".join(digits[start : start + 4] for start in range(0, len(digits), 4))


def get_applicant_name(application: bytes) -> str:
    """Return the name given in a membership application."""
    return clean_name(statements.decode_statement_as(application, statements.APPLICATION).fields["name"])


def with_candidate_names(fields: Mapping[str, Any], get_name: NameResolver) -> Mapping[str, Any]:
    """Return a proposal's fields. For an election, `options` is replaced with the candidates' real names.

    Otherwise the proposer could label an option with the name of someone other than the actual candidate.
    """
    effect: Effect = fields["effect"]
    if effect["kind"] != "elect":
        return fields
    return {**fields, "options": [get_name(member_id) for member_id in effect["candidates"]]}


def format_choice(choice: Any, proposal: Mapping[str, Any]) -> str:
    """Format a ballot for display."""
    if isinstance(choice, int):
        return format_policy_value(get_parameter_name(proposal["effect"]), choice)
    if not isinstance(choice, list):
        return {"yes": _("yes"), "no": _("no"), "abstain": _("abstain")}.get(choice) or str(choice)
    options: Sequence[str] = proposal["options"]
    if proposal["method"] in ("score", "star"):
        return ", ".join(f"{option}: {score}" for option, score in zip(options, choice, strict=False))
    separator = " > " if proposal["method"] == "ranked" else ", "
    names = separator.join(options[index] for index in choice if index < len(options))
    if not names:
        return _("against all candidates")
    return _("{names}, and against the others", names=names) if len(options) in choice else names


def format_result(tally: PollTally, proposal: Mapping[str, Any]) -> str:
    """Format a result with its ties, such as "7 yes, 2 no, 1 abstained"."""
    options: Sequence[str] = proposal["options"]
    count = tally.count
    parts = []
    if count.voters > count.abstain and not count.rounds:
        return _("the secret ballots were not decrypted")
    if count.rounds:
        kind, _target, chosen, totals = count.rounds[0]
        if kind == "votes":
            parts.append(_("{yes} yes, {no} no", yes=i18n.format_integer(totals[0]), no=i18n.format_integer(totals[1])))
        elif kind == "median":
            below, same, above = totals
            median = format_policy_value(get_parameter_name(proposal["effect"]), chosen[0])
            text = ngettext(
                "median {median}: {number} ballot below, {same} equal, {above} above",
                "median {median}: {number} ballots below, {same} equal, {above} above",
                below,
                median=median,
                same=i18n.format_integer(same),
                above=i18n.format_integer(above),
            )
            parts.append(text)
        else:
            # Ranked ballots have fractional weights, but all are whole in the first round.
            unit = RANKED_BALLOT_WEIGHT if kind == "first" else 1
            ranked = sorted(_iter_counted_totals(count, options), key=lambda item: -item[0])
            listing = ", ".join(f"{option} {i18n.format_integer(votes // unit)}" for votes, option in ranked)
            labels = {"approvals": _("approvals"), "scores": _("points"), "first": _("first choices")}
            parts.append(f"{labels.get(kind, kind)}: {listing}" if listing else _("nobody is elected"))
    if count.abstain:
        parts.append(ngettext("{number} abstained", "{number} abstained", count.abstain))
    text = ", ".join(parts) or _("no ballots")
    if options and count.chosen:
        text += _("; selected: {names}", names=", ".join(options[item] for item in count.chosen))
    ties = (_format_tie(_serialize_tie(tie, options)) for tie in tally.ties)
    return join_clauses(text, *ties, *_iter_reasons_for_losing(tally.count, options))


def _iter_counted_totals(count: CountResult, options: Sequence[str]) -> Iterator[tuple[int, str]]:
    """Yield the first round's total and the name of each option that took part in it.

    A ranked count skips the candidates who cannot be elected, so their total is zero even if ballots rank them first.
    """
    first = count.rounds[0]
    last = count.rounds[-1]
    for option, entry in enumerate(zip(first.figures, options, strict=False)):
        if first.kind != "first" or last.kind != SUPPORT_ROUND or option in last.chosen:
            yield entry


def _iter_reasons_for_losing(count: CountResult, options: Sequence[str]) -> Iterator[str]:
    """Yield why candidates could not be elected, or why a motion without opposition failed."""
    for kind, unaccepted, electable, votes in count.rounds:
        if kind == "votes" and votes == (1, 0) and not count.passed:
            yield _("two yes votes are needed")
        elif kind in ("median", SUPPORT_ROUND) and electable and not count.passed:
            yield _("two members must support the result themselves")
        for option, name in enumerate(options if kind == SUPPORT_ROUND else ()):
            if option in unaccepted:
                yield _("{name} has not accepted the nomination", name=name)
            elif option not in electable:
                votes_for = votes[option]
                against = votes[len(options) + option]
                yield _("{name} lacks support: {yes} for, {no} against", name=name, yes=votes_for, no=against)


def _serialize_tie(tie: CountTie, options: Sequence[str]) -> TieSchema:
    tied, picked = (tuple(options[index] for index in indexes) for indexes in (tie.options, tie.picked))
    return TieSchema(stage=tie.stage, rule=tie.rule, options=tied, picked=picked)


def _format_tie(tie: TieSchema) -> str:
    if tie.rule == "no_majority":
        return _("a tie, which is not a majority")
    if tie.rule == "lower_value":
        return _("a tie between the two middle values, decided for the lower one")
    rule = {
        "lot": _("by lot"),
        "head_to_head": _("by head-to-head comparison"),
        "top_scores": _("by the number of top scores"),
        "total_score": _("by total points"),
        "earlier_round": _("by the votes in an earlier round"),
        "unknown": _("by the first of these that differs: head-to-head comparison, number of top scores, lot"),
    }[tie.rule]
    values = {"options": ", ".join(tie.options), "picked": ", ".join(tie.picked), "rule": rule}
    return {
        "result": _("a tie ({options}), decided {rule}", **values),
        "finalists": _("a tie for a place in the runoff ({options}), decided for {picked} {rule}", **values),
        "runoff": _("a tie in the runoff ({options}), decided {rule}", **values),
        "exclusion": _("a tie for last place ({options}), decided against {picked} {rule}", **values),
        "surplus": _("a tie for the largest surplus ({options}), decided for {picked} {rule}", **values),
    }[tie.stage]


def format_turnout(voters: int, eligible: int, quorum: int, *, needs_quorum: bool = True) -> str:
    """Describe the turnout and whether the quorum is reached."""
    number = i18n.format_integer
    voted = _("{voters} of {eligible} voted", voters=number(voters), eligible=number(eligible))
    if not needs_quorum:
        return voted
    if voters >= quorum:
        return join_clauses(voted, _("quorum of {quorum} reached", quorum=number(quorum)))
    more = _("{number} more needed for the quorum of {quorum}", number=number(quorum - voters), quorum=number(quorum))
    return join_clauses(voted, more)


def serialize_tally(tally: PollTally, proposal: Mapping[str, Any], *, needs_quorum: bool = True) -> TallySchema:
    """Return a tally with its turnout, leading options and counting rounds."""
    count = tally.count
    options = proposal["options"]
    return TallySchema(
        eligible=tally.eligible_count,
        voters=count.voters,
        abstentions=count.abstain,
        quorum=tally.quorum,
        has_quorum=tally.has_quorum,
        passed=tally.is_passed,
        conflicting_ballots=tally.equivocator_count,
        chosen=tuple(options[item] if options else item for item in count.chosen),
        rounds=count.rounds,
        ties=tuple(_serialize_tie(tie, options) for tie in tally.ties),
        text=format_result(tally, proposal),
        turnout=format_turnout(count.voters, tally.eligible_count, tally.quorum, needs_quorum=needs_quorum),
    )
