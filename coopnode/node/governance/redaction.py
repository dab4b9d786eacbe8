"""What outsiders see of proposals and minutes. See protocol/spec/consensus.md, section 13.1.

Everything here is an allow list: a field or a kind of entry that is not named stays with the members.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import cache
from string import ascii_uppercase
from types import NoneType
from typing import Annotated, Any, TypeVar, get_args, get_origin

from msgspec import Struct, structs

from coopnode.common.i18n import _
from coopnode.node.governance import labels
from coopnode.node.governance.block_summary import BlockChange
from coopnode.node.governance.labels import PhraseRenderer, make_phrase
from coopnode.node.governance.minutes import ChainSummary
from coopnode.node.governance.schemas import (
    LaterDecisionSchema,
    MinutesEntrySchema,
    ProposalEffectSchema,
    ProposalSchema,
    TallySchema,
)
from coopnode.protocol.governance.visibility import is_about_person

StructT = TypeVar("StructT", bound=Struct)
ProposalT = TypeVar("ProposalT", bound=ProposalSchema)

_PROGRESS_FIELDS = frozenset(
    {"id", "updated_at_ms", "method", "decision", "hidden", "state", "opens_ms", "closes_ms", "enact_ms", "block"}
    | {"enactment", "is_final", "seats", "rule", "required_seconders", "is_secret", "is_awaiting_key"}
)
_WORDING_FIELDS = frozenset(
    {"title", "proposer", "proposer_name", "effect", "review_ms", "text", "options", "allowed_range", "warnings"}
    | {"time_zone"}
)
_TURNOUT_FIELDS = frozenset({"eligible", "voters", "quorum", "turnout"})
_STATE_ENTRY_KINDS = frozenset(
    {
        "founded",
        "succession",
        "reconvened",
        "policy",
        "rule",
        "joined",
        "member",
        "fault",
        "office",
        "tellers",
        "attested",
    }
)
"""Kinds of entry in the minutes that only describe a change of the public state."""
_POLL_ENTRY_KINDS = frozenset({"opened", "enacted", "ended"})


def get_neutral_title(effect_kind: str) -> str:
    """Return what outsiders see instead of the title of a proposal about a person."""
    titles = {
        "elect": _("Election"),
        "recall": _("Recall from office"),
        "admit": _("Admission of a member"),
        "grant_vote": _("Voting rights of a new member"),
        "reinstate": _("Reinstatement of a member"),
        "rekey": _("Replacement of a member's key"),
        "suspend": _("Suspension of a member"),
        "hold": _("Hold on a member's listings"),
        "expel": _("Expulsion of a member"),
        "appeal": _("Appeal against an expulsion"),
    }
    return titles.get(effect_kind) or _("Decision about a person")


def redact_proposal(proposal: ProposalT, chain: ChainSummary) -> ProposalT:
    """Return the summary or the details of a proposal as outsiders see them."""
    successors = _redact_successors(proposal.superseded_by, chain)
    kind = proposal.effect.kind
    if proposal.is_public:
        # A warning can quote a conflicting proposal, which may be private.
        hidden = {"warnings"} if is_about_person(kind) else set()
        return _keep(proposal, set(proposal.__struct_fields__) - hidden, superseded_by=successors)
    count = chain.get_last_count(bytes.fromhex(proposal.id))
    # Two counts that differ by one ballot would reveal it, so only the count that ends the voting is public.
    if count is not None and count.is_decisive:
        tally = _serialize_totals(count)
    else:
        tally = None if proposal.tally is None else _keep(proposal.tally, _TURNOUT_FIELDS)
    if not is_about_person(kind):
        return _keep(proposal, _PROGRESS_FIELDS | _WORDING_FIELDS, tally=tally, superseded_by=successors)
    title = get_neutral_title(kind)
    effect = ProposalEffectSchema(kind=kind, text=_("makes a decision about a person"))
    return _keep(proposal, _PROGRESS_FIELDS, title=title, effect=effect, tally=tally, superseded_by=successors)


def redact_entry(
    entry: MinutesEntrySchema, change: BlockChange, chain: ChainSummary, renderer: PhraseRenderer
) -> MinutesEntrySchema | None:
    """Return the entry of the minutes for `change` as outsiders see it, or None if they do not."""
    poll = change.poll
    successors = _redact_successors(entry.superseded_by, chain)
    if poll is None:
        return _keep(entry, {"kind", "text"}) if change.kind in _STATE_ENTRY_KINDS else None
    if poll.poll_id in chain.public_polls:
        return structs.replace(entry, superseded_by=successors)
    if change.kind not in _POLL_ENTRY_KINDS and not change.is_decisive:
        return None
    fields = {"kind", "poll", "standing"}
    tally = _serialize_totals(change)
    if not is_about_person(poll.effect["kind"]):
        return _keep(entry, fields | {"text", "title", "wording"}, tally=tally, superseded_by=successors)
    title = get_neutral_title(poll.effect["kind"])
    text = renderer.render(_describe_neutrally(change.kind, title, tally))
    return _keep(entry, fields, text=text, title=title, tally=tally, superseded_by=successors)


def _describe_neutrally(kind: str, title: str, tally: TallySchema | None) -> labels.Phrase:
    if tally is not None:
        return make_phrase(
            "{title}: {result}. {turnout}. {consequence}",
            title=title,
            result=tally.text,
            turnout=tally.turnout,
            consequence=make_phrase("Passed.") if tally.passed else make_phrase("Not passed."),
        )
    return {
        "opened": make_phrase("Poll scheduled: {title}.", title=title),
        "enacted": make_phrase("Took effect: {title}.", title=title),
        "ended": make_phrase(
            "{title} passed but does not take effect: it was overturned or is no longer possible.", title=title
        ),
    }[kind]


def _serialize_totals(change: BlockChange) -> TallySchema | None:
    """Return the count that a change records, with candidates lettered instead of named."""
    if change.poll is None or change.tally is None:
        return None
    fields: Mapping[str, Any] = change.poll.proposal.fields
    if is_about_person(change.poll.effect["kind"]):
        numbers = range(len(fields["options"]))
        fields = {**fields, "options": [_("Candidate {letter}", letter=_format_letter(number)) for number in numbers]}
    return labels.serialize_tally(change.tally, fields)


def _format_letter(index: int) -> str:
    """Return A to Z, then AA, BB and so on. A number could be mistaken for the votes that follow it."""
    return ascii_uppercase[index % 26] * (index // 26 + 1)


def _redact_successors(
    successors: tuple[LaterDecisionSchema, ...], chain: ChainSummary
) -> tuple[LaterDecisionSchema, ...]:
    def redact(later: LaterDecisionSchema) -> LaterDecisionSchema:
        poll_id = bytes.fromhex(later.id)
        poll = chain.last_tallies[poll_id][1].poll
        kind = "" if poll is None else poll.effect["kind"]
        is_visible = poll_id in chain.public_polls or not is_about_person(kind)
        return later if is_visible else structs.replace(later, title=get_neutral_title(kind))

    return tuple(map(redact, successors))


def _keep(value: StructT, names: Collection[str], **replacements: Any) -> StructT:
    """Return a copy with the fields in `names` and `replacements`. All others are None, if allowed, or empty."""
    nullable = _list_nullable_fields(type(value))
    emptied = {
        name: None if name in nullable else _make_empty(item)
        for name, item in structs.asdict(value).items()
        if name not in names and name not in replacements
    }
    return structs.replace(value, **emptied, **replacements)


@cache
def _list_nullable_fields(struct_type: type[Struct]) -> frozenset[str]:
    fields = structs.fields(struct_type)
    types = {
        field.name: get_args(field.type)[0] if get_origin(field.type) is Annotated else field.type for field in fields
    }
    return frozenset(name for name, field_type in types.items() if NoneType in get_args(field_type))


def _make_empty(value: object) -> object:
    return _keep(value, ()) if isinstance(value, Struct) else type(value)()
