"""Read-only views of meeting procedure for this node's member."""

from __future__ import annotations

from collections.abc import Iterator
from typing import cast

from coopnode.common.i18n import _, format_datetime
from coopnode.node.catalog.visibility import get_holds_in_force
from coopnode.node.governance.procedure import history
from coopnode.node.governance.procedure.rpc_schemas import ProxyGrant, ProxyOverview
from coopnode.node.governance.rpc_schemas import (
    AdoptedAmendment,
    CandidateStatus,
    ElectionCandidate,
    PendingAmendment,
    ProposalProcedure,
)
from coopnode.node.governance.views import GovernanceView
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import parameters, proxies, revisions, statements
from coopnode.protocol.governance.actions import procedure
from coopnode.protocol.governance.effect_types import list_candidates
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.statements import SignedStatement


def list_pending(tx: Transaction, kind: str) -> list[SignedStatement]:
    """Return the statements of a procedural kind that no finalized block includes."""
    return tx.gossip_items.list_statements(kind.encode())


def serialize_procedure(
    tx: Transaction, context: NodeContext, governance: GovernanceView, proposal: SignedStatement
) -> ProposalProcedure:
    """Return a proposal's amendments, candidates and recusal, and what this member can do."""
    poll_id = proposal.statement_id
    member_id = context.member_id
    stage = governance.get_state(poll_id)
    poll = context.require_state().polls.get(poll_id)
    if poll is None and poll_id in governance.chain.last_tallies:
        poll = governance.chain.last_tallies[poll_id][1].poll
    # A secret poll can still be waiting for its key after the notice period.
    in_notice = poll if stage == "notice" and poll and context.env.now_ms() < poll.opens_at_ms else None
    is_controller = in_notice is not None and in_notice.is_controlled_by(member_id)
    is_voter = in_notice is not None and member_id in in_notice.electorate
    kind = proposal.effect["kind"]
    candidates = tuple(_iter_candidates(governance, poll))
    own_status = next((entry.status for entry in candidates if entry.member == member_id.hex()), None)
    notes = [] if poll is None else list(_iter_notes(governance, poll, member_id, stage in ("notice", "open")))
    if hold := get_holds_in_force(context).get(poll_id):
        notes.append(_("Not shown on any site until {time}.", time=format_datetime(hold.until_ms)))
    return ProposalProcedure(
        notes=tuple(notes),
        pending=() if in_notice is None else tuple(iter_pending_amendments(tx, governance, in_notice, member_id)),
        adopted=tuple(_iter_adopted_amendments(governance, poll_id)),
        candidates=candidates,
        can_withdraw=is_controller or (stage == "proposed" and proposal.member_id == member_id),
        can_refuse=poll is not None
        and stage in ("notice", "open")
        and poll.is_refusable_by(member_id, context.env.now_ms()),
        can_amend=(is_controller or is_voter) and kind not in ("appeal", "hold"),
        can_nominate=is_voter and kind == "elect",
        can_accept=stage in ("notice", "open") and own_status == revisions.NOMINATED,
        can_decline=stage in ("notice", "open") and own_status in (revisions.NOMINATED, revisions.ACCEPTED),
    )


def _iter_notes(governance: GovernanceView, poll: PollState, member_id: bytes, is_running: bool) -> Iterator[str]:
    if interest := history.describe_interest(poll):
        yield interest(governance.get_member_name).translate()
    elif poll.question.min_yes > 1 and poll.question.method != "yes_no":
        yield _("At least two members must support the result themselves.")
    elif poll.question.min_yes > 1:
        yield _("Passing needs at least two yes votes.")
    if poll.min_own_yes > 1 and poll.proxies and poll.question.method == "yes_no":
        yield _("Two members must vote yes themselves, not by proxy.")
    if not is_running:
        return
    if holder_id := dict(poll.proxies).get(member_id):
        name = governance.get_member_name(holder_id)
        yield _("{name} holds your proxy. Unless you vote yourself, their ballot also counts for you.", name=name)
    if givers := [governance.get_member_name(giver) for giver, holder in poll.proxies if holder == member_id]:
        yield _("Your ballot also counts for {names}, unless they vote themselves.", names=", ".join(givers))


def _iter_candidates(governance: GovernanceView, poll: PollState | None) -> Iterator[ElectionCandidate]:
    texts = {
        revisions.NOMINATED: _("has not accepted, and cannot be elected without accepting"),
        revisions.ACCEPTED: _("has accepted"),
        revisions.DECLINED: _("has declined, and cannot be elected"),
    }
    if poll is not None:
        for member_id in list_candidates(poll.effect):
            status = cast(CandidateStatus, poll.revisions.get_status(member_id))
            yield ElectionCandidate(member_id.hex(), governance.get_member_name(member_id), status, texts[status])


def iter_pending_amendments(
    tx: Transaction, governance: GovernanceView, poll: PollState, member_id: bytes
) -> Iterator[PendingAmendment]:
    """Yield a poll's amendments that are not adopted yet, as a member sees them."""
    get_name = governance.get_member_name
    endorsements = list_pending(tx, statements.ENDORSEMENT)
    for amendment in list_pending(tx, statements.AMENDMENT):
        if amendment.fields["proposal"] != poll.poll_id:
            continue
        supporters = procedure.get_supporters(amendment, poll).union(
            item.member_id for item in endorsements if item.fields["amendment"] == amendment.statement_id
        )
        values = {"names": ", ".join(sorted(map(get_name, supporters))), "needed": procedure.count_majority(poll)}
        support = (
            _("Supported by {names}. It is adopted once the proposer or {needed} voters support it.", **values)
            if poll.is_controlled_by(poll.proposal.member_id)
            else _("Supported by {names}. It is adopted once {needed} voters support it.", **values)
        )
        amended = revisions.revise_proposal(poll.proposal, amendment, dict(poll.revisions.nominations))
        yield PendingAmendment(
            amendment.statement_id.hex(),
            get_name(amendment.member_id),
            history.compare_wording(poll.proposal.fields, amended.fields, get_name),
            support,
            member_id not in supporters and (member_id in poll.electorate or poll.is_controlled_by(member_id)),
        )


def _iter_adopted_amendments(governance: GovernanceView, poll_id: bytes) -> Iterator[AdoptedAmendment]:
    get_name = governance.get_member_name
    for block in governance.chain.blocks:
        for change in block.changes:
            if change.poll is not None and change.amended is not None and change.poll.poll_id == poll_id:
                changes = history.compare_wording(change.poll.proposal.fields, change.amended.fields, get_name)
                yield AdoptedAmendment(block.slot, change.phrase(get_name).translate(), changes)


def serialize_proxies(tx: Transaction, context: NodeContext) -> ProxyOverview:
    """Return the proxies that this member has given or holds."""
    state = context.require_state()
    member_id = context.member_id
    get_name = GovernanceView(tx, context).get_member_name
    now_ms = context.env.now_ms()
    given = None
    held = []
    lines = []
    for giver_id, holder_id in proxies.get_valid_proxies(state).items():
        until_ms = state.proxies[giver_id].until_ms
        if until_ms <= now_ms:  # No block is made just because a proxy has expired.
            continue
        if giver_id == member_id:
            given = ProxyGrant(holder_id.hex(), get_name(holder_id), until_ms)
            lines.append(_("{name} holds your proxy until {time}.", name=given.name, time=format_datetime(until_ms)))
        elif holder_id == member_id:
            name = get_name(giver_id)
            held.append(ProxyGrant(giver_id.hex(), name, until_ms))
            lines.append(_("You hold the proxy of {name} until {time}.", name=name, time=format_datetime(until_ms)))
    entry = state.proxies.get(member_id)
    if given is None and entry is not None and entry.holder_id is not None:
        text = _(
            "Your proxy for {name} has lapsed: it expired, your key changed, or one of you left the co-op.",
            name=get_name(entry.holder_id),
        )
        lines.append(text)
    for fields in (item.fields for item in list_pending(tx, statements.PROXY) if item.member_id == member_id):
        lines.append(
            _(
                "Your proxy for {name} takes effect once it is recorded, usually within seconds.",
                name=get_name(fields["holder"]),
            )
            if "holder" in fields
            else _("Your revocation takes effect once it is recorded, usually within seconds.")
        )
    limit = parameters.get_int_parameter(state.policy, "max_proxies")
    return ProxyOverview(given, held, limit, lines or [_("You have not given a proxy and hold none.")])
