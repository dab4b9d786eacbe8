"""Urgent alerts for the operator: storage failures, wrong clocks, and threats to the identity or membership.

Members can vote to give a new key to a member who lost theirs, and an attacker could request such a vote. The member is
therefore alerted to any such proposal, and can void it by rotating their key.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator

from coopnode.common.i18n import _, format_datetime
from coopnode.node.governance.labels import describe_effect, format_duration
from coopnode.node.governance.offices import get_terms
from coopnode.node.governance.rpc_schemas import OperatorAlert
from coopnode.node.p2p import peer_clocks
from coopnode.node.state import fork_report, key_acceptance, refusals, sheet_replacement
from coopnode.node.state.consensus import block_dates, chain_forks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.ingest.statement_rules import list_withdrawals
from coopnode.node.state.local_coop_state import get_recorded_identity_id
from coopnode.node.state.publisher import HaltReason
from coopnode.node.state.refusals import RefusalKind
from coopnode.node.state.trading_names import SHORT_ID_LENGTH
from coopnode.node.storage import Transaction, disk_reserve
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import effects, statements, versions
from coopnode.protocol.governance.actions.poll_lifecycle import count_required_seconds
from coopnode.protocol.governance.charter import EXPULSION
from coopnode.protocol.governance.member_effects import get_open_appeals
from coopnode.protocol.governance.scheduled_effects import get_fee_bp
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS
from coopnode.protocol.treasury.journal import TREASURER_OFFICE

TERM_WARNING_MS = 30 * DAY_MS
"""How long before the end of a term the warning appears."""


def get_alerts(tx: Transaction, context: NodeContext, *, is_public: bool = False) -> list[OperatorAlert]:
    """Return current alerts, each with its text and the related proposal, if any.

    With `is_public`, they are worded for a page that anyone can open, and say nothing about a proposal.
    """
    coop = context.coop
    storage_alerts = []
    if context.database.write_error:
        storage_alerts.append(OperatorAlert(_format_storage_failure(context)))
    elif disk_reserve.is_disk_full(context.data_dir):
        storage_alerts.append(OperatorAlert(_format_low_disk_warning()))
    sheet_alerts = [] if is_public else list(filter(None, [get_sheet_alert(tx, context)]))
    if coop is None or not context.is_member:
        return [*storage_alerts, *sheet_alerts]
    takeovers = [_build_takeover_alert(tx, context, proposal) for proposal in _iter_takeover_proposals(tx, context)]
    if takeovers and is_public:
        takeovers = [OperatorAlert(_("An urgent message is waiting for you. Log in to read it."))]
    alerts = [*storage_alerts, *takeovers, *sheet_alerts]
    identity = coop.get_identity(context.member_id)
    if identity is not None and identity.is_frozen:
        text = _("Someone else has your keys, so run `coopnode recover`.")
        alerts.append(OperatorAlert(text, code="key_contested"))
    if not is_public:
        alerts += (
            *_iter_key_alerts(tx, context),
            *_iter_fork_alerts(tx, context),
            *_iter_chain_alerts(tx, context),
            *_iter_version_alerts(tx, coop.state),
            *_iter_clock_alerts(tx, context),
            *_iter_membership_alerts(tx, context),
            *_iter_refusal_alerts(tx, context),
        )
        alerts += (OperatorAlert(text) for text in get_name_warnings(tx, context).values())
    return alerts


def is_key_refused(tx: Transaction, context: NodeContext) -> bool:
    """Return whether peers refuse this node because of its key, so that its network is not to blame."""
    return context.publisher.halt_reason is HaltReason.KEY_MISMATCH or key_acceptance.is_rejected(tx, context)


def _iter_key_alerts(tx: Transaction, context: NodeContext) -> Iterator[OperatorAlert]:
    known = context.require_coop().get_identity(context.member_id)
    if is_key_refused(tx, context) and not (known and known.is_frozen):
        yield OperatorAlert(HaltReason.KEY_MISMATCH.description.translate(), code="key_replaced")


def _iter_refusal_alerts(tx: Transaction, context: NodeContext) -> Iterator[OperatorAlert]:
    if refusals.is_recent(tx, context, RefusalKind.VISITORS):
        text = _("A limit turned buyers away: if they were real, raise “Guest checkouts per hour” in the settings.")
        yield OperatorAlert(text, code=RefusalKind.VISITORS.value)
    elif refusals.is_recent(tx, context, RefusalKind.EMAILS):
        text = _("A limit held back emails: if the buyers were real, raise “Guest checkouts per hour” in the settings.")
        yield OperatorAlert(text, code=RefusalKind.EMAILS.value)


def _iter_fork_alerts(tx: Transaction, context: NodeContext) -> Iterator[OperatorAlert]:
    report = fork_report.load_report(tx)
    # A refused key has an alert of its own, with the same remedy.
    if report.has_other_copy and not is_key_refused(tx, context):
        yield OperatorAlert(fork_report.OTHER_COPY_ALERT.translate(), code="outdated_copy")
    if report.has_conflicts:
        text = _("Two copies of this shop made changes that conflict: run `coopnode recover` to see which.")
        yield OperatorAlert(text, code="conflicting_orders")


def _iter_chain_alerts(tx: Transaction, context: NodeContext) -> Iterator[OperatorAlert]:
    for fork in chain_forks.load_forks(tx, context.require_state())[:1]:
        text = chain_forks.describe_fork(fork, context.get_trading_names(tx).get_name(fork.member_id)).translate()
        yield OperatorAlert(text, code="other_minutes") if fork.replacement else OperatorAlert(text)


def _iter_version_alerts(tx: Transaction, state: CoopState) -> Iterator[OperatorAlert]:
    if versions.is_left_behind(state):
        text = _(
            "The co-op has switched to rules version {version}. Install {release}. Until then, catalogs and orders "
            "are still exchanged, but you cannot vote, and the fee and the list of members here may be out of date.",
            version=state.needed_version,
            release=_suggest_release(tx, state, state.needed_version),
        )
        yield OperatorAlert(text, code="left_behind")
        return
    for poll in state.polls.values():
        if (version := versions.get_proposed_version(poll.effect)) > versions.SUPPORTED_VERSION:
            text = _(
                "The co-op may switch to rules version {version} on {time}. Install {release} before then, or you "
                "will be unable to vote.",
                version=version,
                time=format_datetime(poll.enact_at_ms or poll.closes_at_ms + poll.rule.timelock_ms),
                release=_suggest_release(tx, state, version),
            )
            yield OperatorAlert(text, poll.poll_id.hex(), "upgrade_needed")


def _suggest_release(tx: Transaction, state: CoopState, version: int) -> str:
    """Name the release that most upgraded members run. Only a number is repeated, since they can write anything."""
    releases = Counter(
        contact.fields["software"]
        for contact in tx.gossip_items.list_statements(statements.CONTACT.encode())
        if state.get_supported_version(contact.member_id) >= version
        and re.fullmatch(r"[0-9]+\.[0-9]+\.[0-9]+", contact.fields.get("software", ""))
    )
    return f"coopnode {releases.most_common(1)[0][0]}" if releases else _("the latest version of coopnode")


def get_chain_time_ms(context: NodeContext) -> int:
    """Return the date of the latest block on which this node would build, final or not."""
    return max(context.require_state().time_ms, context.consensus.tip_time_ms)


def _iter_clock_alerts(tx: Transaction, context: NodeContext) -> Iterator[OperatorAlert]:
    def join_names(member_ids: Iterable[bytes]) -> str:
        return ", ".join(sorted(map(context.get_trading_names(tx).get_name, member_ids)))

    now_ms = context.system_env.now_ms()
    chain_ms = get_chain_time_ms(context)
    clocks = peer_clocks.get_comparison(tx)
    if clocks.is_outvoted:
        text = _(
            "This computer's clock shows {now}, which differs by {difference} from that of {names}. Votes and catalog "
            "changes wait until the wrong clock is corrected. Turn on automatic time there.",
            now=format_datetime(now_ms),
            difference=format_duration(min(*map(abs, clocks.lead_minutes.values()), 10**8) * 60_000),
            names=join_names(clocks.lead_minutes),
        )
        yield OperatorAlert(text, code="wrong_clock")
    if context.clock.is_corrected:
        text = _(
            "Orders and invoices are dated {time}, because this computer's clock seems wrong. Correct it, or run "
            "`coopnode recover` if it is right.",
            time=format_datetime(context.env.now_ms()),
        )
        yield OperatorAlert(text, code="corrected_clock")
    block = block_dates.get_postponed(tx)
    if block is not None and block.needs_consent:
        text = _(
            "{names} went on without you, apparently skipping the waiting period: decide whether to follow them "
            "with `coopnode coop continue`.",
            names=join_names(block.signers),
        )
        yield OperatorAlert(text, code="doubtful_reconvening")
    elif block is not None and context.member_id not in block.signers:
        text = _(
            "{names} signed minutes dated {time}, ahead of this computer's clock, so this node has not applied them. "
            "If this clock is right, ask them to correct theirs and run `coopnode status`.",
            names=join_names(block.signers),
            time=format_datetime(block.time_ms),
        )
        yield OperatorAlert(text, code="future_block")
    elif chain_ms > now_ms + MAX_CLOCK_SKEW_MS:
        yield OperatorAlert(block_dates.describe_future_chain(chain_ms, now_ms).translate(), code="future_chain")


def _iter_membership_alerts(tx: Transaction, context: NodeContext) -> Iterator[OperatorAlert]:
    state = context.require_state()
    if (leaves_at_ms := state.departures.get(context.member_id)) is not None:
        text = _(
            "Your membership ends on {time}. To stay, run `coopnode coop reactivate`. If you did not give notice, run "
            "`coopnode key rotate --recovery`, which also cancels it.",
            time=format_datetime(leaves_at_ms),
        )
        advice = _("Vote before your membership ends: those ballots still count.")
        yield OperatorAlert(f"{text} {advice}", code="leaving")
    for proposal in _iter_proposals_about_us(tx, context):
        poll = state.polls.get(proposal.statement_id)
        effect = proposal.effect
        title = proposal.fields["title"]
        if effect["kind"] == "expel" and poll is not None and poll.enact_at_ms is not None:
            if not get_open_appeals(poll, state):
                text = _(
                    "The members voted to expel you (“{title}”), and you are suspended. You can appeal until {time}, "
                    "with a new proposal or `coopnode vote propose 'My appeal' --appeal`.",
                    title=title,
                    time=format_datetime(poll.enact_at_ms),
                )
                yield OperatorAlert(text, proposal.statement_id.hex(), "appeal")
        elif effect["kind"] in ("expel", "suspend", "recall", "grant_vote") and not (poll and poll.has_closed):
            yield _build_hearing_alert(tx, context, proposal)


def _build_hearing_alert(tx: Transaction, context: NodeContext, proposal: SignedStatement) -> OperatorAlert:
    state = context.require_state()
    get_name = context.get_trading_names(tx).get_name
    text = _(
        "{name} has made a proposal about you, “{title}”: it {effect}. You can answer with a comment.",
        name=get_name(proposal.member_id),
        title=proposal.fields["title"],
        effect=describe_effect(proposal.effect)(get_name),
    )
    if (poll := state.polls.get(proposal.statement_id)) is not None:
        text += " " + _("Voting opens on {time}.", time=format_datetime(poll.opens_at_ms))
    if proposal.effect["kind"] == "expel":
        period = format_duration((state.charter[EXPULSION] if poll is None else poll.rule).timelock_ms)
        text += " " + _("If it passes, you have {period} to appeal.", period=period)
    return OperatorAlert(text, proposal.statement_id.hex(), "proposed" if poll is None else "hearing")


def _iter_proposals_about_us(tx: Transaction, context: NodeContext) -> Iterator[SignedStatement]:
    """Yield the polls and the standing proposals whose effect names this member."""
    state = context.require_state()
    own_id = context.member_id
    for item in tx.gossip_items.list_by_topic(statements.PROPOSAL.encode()):
        if own_id in item.data:  # cheap prefilter: runs for every web page
            proposal = statements.decode_statement(item.data)
            is_about_us = proposal.fields["effect"].get("member") == own_id
            if is_about_us and (item.item_id, proposal.member_id) not in list_withdrawals(tx):
                yield proposal
    yield from (
        poll.proposal for poll in state.polls.values() if poll.proposal.fields["effect"].get("member") == own_id
    )


def get_name_warnings(tx: Transaction, context: NodeContext) -> dict[str, str]:
    """Return warnings that another member imitates this member's name or the reverse, by a stable hex key."""
    names = context.get_trading_names(tx)
    own_id = context.member_id
    warnings = {
        f"{conflict.member_id.hex()}{conflict.slot:x}": _(
            "The member with ID {id} has taken the name '{name}', which could be mistaken for yours. Buyers see them "
            "as '{shown}' instead. If they do not change it, you can propose to suspend them.",
            id=conflict.member_id.hex()[:SHORT_ID_LENGTH],
            name=conflict.name,
            shown=names.get_name(conflict.member_id),
        )
        for conflict in names.list_conflicts(own_id)
    }
    if (holder_id := names.find_holder(context.config.name, own_id)) is not None:
        warnings[holder_id.hex()] = _(
            "Your name '{name}' could be mistaken for the member '{holder}', so buyers see you as '{shown}'. Choose a "
            "different name in the settings.",
            name=context.config.name,
            holder=names.get_name(holder_id),
            shown=names.get_name(own_id),
        )
    return warnings


def _format_storage_failure(context: NodeContext) -> str:
    if context.config.database_url:
        return _(
            "The PostgreSQL database is unreachable, full or read-only, so nothing can be saved. Run `coopnode "
            "doctor` for help. The node resumes automatically once the problem is fixed."
        )
    return _(
        "The disk is full or failing. Buyers can browse and search, but nothing can be saved. Run `coopnode "
        "doctor` for help. The node resumes automatically once the problem is fixed."
    )


def _format_low_disk_warning() -> str:
    return _(
        "The disk is almost full. Once it is full, nothing can be saved and buyers can only browse and search. "
        "Run `coopnode doctor` for help."
    )


def get_term_end_warning(state: CoopState, now_ms: int) -> str | None:
    """Return a warning if the elected tellers' term ends soon and no election is open."""
    until_ms = state.elected_until_ms
    if not until_ms or now_ms < until_ms - TERM_WARNING_MS or _has_election(state, effects.TELLERS_OFFICE):
        return None
    return _(
        "The term of the members who were elected to record decisions ends on {moment}: propose an election with "
        "`coopnode vote propose 'Our tellers' --elect tellers --candidate NAME ...`.",
        moment=format_datetime(until_ms),
    )


def is_losing_second_teller(state: CoopState) -> bool:
    """Return whether departures will leave one teller, and no election is open to seat a member who is on standby."""
    leaving = set(state.departures)
    remaining = state.regular_candidates - leaving
    if not (len(remaining) == 1 < len(state.regular_candidates) and state.standby_candidates - leaving):
        return False
    return not _has_election(state, effects.TELLERS_OFFICE)


def get_treasurer_warning(tx: Transaction, context: NodeContext) -> str | None:
    """Return a warning if the treasurer's office is about to be vacant, or has become so, and no election is open.

    A co-op that charges no fee, or never had a treasurer, may leave the office vacant.
    """
    state = context.require_state()
    if not context.is_member or _has_election(state, TREASURER_OFFICE):
        return None
    until_ms = max((until_ms for _holder, until_ms in state.offices.get(TREASURER_OFFICE, ())), default=0)
    remaining_ms = until_ms - context.env.now_ms()
    if remaining_ms > TERM_WARNING_MS:
        return None
    if remaining_ms > 0:
        return _("The treasurer's term ends on {moment}. Propose an election.", moment=format_datetime(until_ms))
    if get_fee_bp(state, context.env.now_ms()) and get_terms(tx, context.require_coop(), TREASURER_OFFICE):
        return _("The co-op has no treasurer, so nobody can record payments. Propose an election.")
    return None


def _has_election(state: CoopState, office: str) -> bool:
    return any(poll.effect["kind"] == "elect" and poll.effect["office"] == office for poll in state.polls.values())


def get_sheet_alert(tx: Transaction, context: NodeContext) -> OperatorAlert | None:
    """Say in one sentence what a new recovery sheet is waiting for, or that the sheet has changed unasked."""
    if context.keys.is_sheet_outdated:
        text = _(
            "Your recovery sheet was replaced from another copy of this node, and the new one does not open this "
            "node's backups, so run `coopnode recover --lost-sheet`."
        )
        return OperatorAlert(text, code="sheet_outdated")
    if not context.keys.is_sheet_pending:
        return _build_refusal_alert() if sheet_replacement.was_refused(tx) else _get_old_sheet_alert(context)
    if not context.is_member:
        text = _("Your new recovery sheet can take effect only once this node is a member of a co-op.")
        return OperatorAlert(text, code="sheet_pending")
    state = context.require_state()
    if (proposal := sheet_replacement.find_proposal(tx, state)) is not None:
        return _build_pending_sheet_alert(proposal, state)
    if not sheet_replacement.can_propose(state, context.member_id):
        text = _("A member who has a vote must propose your new recovery sheet: see `coopnode key show`.")
        return OperatorAlert(text, code="sheet_needs_proposer")
    return _build_refusal_alert()


def _build_refusal_alert() -> OperatorAlert:
    progress = _(
        "Your new recovery sheet was refused or canceled and opens no new backup, "
        "so ask again with `coopnode recover --lost-sheet`"
    )
    return OperatorAlert(_add_theft_advice(progress), code="sheet_refused")


def _get_old_sheet_alert(context: NodeContext) -> OperatorAlert | None:
    """Of two recoveries with one sheet the later wins, until a block records one of them."""
    own = context.keys.identity
    recorded_id = get_recorded_identity_id(context.require_state(), own.member_id) if context.is_member else None
    recorded = next((statement for statement in own.log if statement.statement_id == recorded_id), None)
    if recorded is None or not any(
        later.overrides(recorded) and later.next_hash != recorded.next_hash for later in own.log
    ):
        return None
    text = _(
        "Your previous recovery sheet can still take over your shop until the tellers record the new one. If it may "
        "have been stolen, ask the members to start their nodes now."
    )
    return OperatorAlert(text, code="old_sheet_valid")


def _build_pending_sheet_alert(proposal: SignedStatement, state: CoopState) -> OperatorAlert:
    poll = state.polls.get(proposal.statement_id)
    if poll is None and count_required_seconds(proposal, state):
        progress = _("Your new recovery sheet is waiting for its proposal to be seconded and recorded")
    elif poll is None:
        progress = _("Your new recovery sheet is waiting for the other members' nodes to record the request")
    elif poll.is_own_key_request:
        time = format_datetime(poll.enact_at_ms or poll.unopposed_at_ms + poll.rule.timelock_ms)
        progress = _("Your new recovery sheet takes effect by {time} unless members object", time=time)
    else:
        time = format_datetime(poll.enact_at_ms or poll.closes_at_ms + poll.rule.timelock_ms)
        progress = _("Your new recovery sheet takes effect on {time} if the vote passes", time=time)
    return OperatorAlert(_add_theft_advice(progress), proposal.statement_id.hex(), "sheet_pending")


def _add_theft_advice(progress: str) -> str:
    """Someone with access to this machine may have asked for the sheet, and could read the backups with it."""
    return _("{progress}; if you did not ask for it, run `coopnode key rotate --recovery`.", progress=progress)


def _iter_takeover_proposals(tx: Transaction, context: NodeContext) -> Iterator[SignedStatement]:
    """Yield the valid rekey proposals that this node does not ask for. A thief's copy can propose in our name."""
    for proposal in iter_rekey_proposals(tx, context):
        requested = sheet_replacement.get_own_statement(tx) if context.keys.is_sheet_pending else None
        own_statements = (*context.keys.identity_log, requested)
        if proposal.fields["effect"]["statement"] not in own_statements:
            yield proposal


def iter_rekey_proposals(tx: Transaction, context: NodeContext) -> Iterator[SignedStatement]:
    """Yield the proposals to replace this member's keys that can still take effect."""
    state = context.require_state()
    for proposal in _iter_proposals_about_us(tx, context):
        if proposal.effect["kind"] != "rekey":
            continue
        try:
            effects.check_effect(proposal, state)
        except ProtocolError:
            continue
        yield proposal


def _build_takeover_alert(tx: Transaction, context: NodeContext, proposal: SignedStatement) -> OperatorAlert:
    state = context.require_state()
    poll = state.polls.get(proposal.statement_id)
    is_canceled = proposal.fields["effect"]["statement"] == sheet_replacement.get_own_statement(tx)
    if proposal.member_id == context.member_id and not is_canceled:
        text = _(
            "POSSIBLE TAKEOVER OF YOUR MEMBERSHIP. Another copy of this node has asked for a new recovery sheet, so "
            "run `coopnode key rotate --recovery` now with yours."
        )
        return OperatorAlert(text, proposal.statement_id.hex())
    proposer_name = context.get_trading_names(tx).get_name(proposal.member_id)
    until = "" if poll is None else _(", open for voting until {moment}", moment=format_datetime(poll.closes_at_ms))
    text = _(
        "POSSIBLE TAKEOVER OF YOUR MEMBERSHIP. “{title}”, proposed by {name}{until}, would transfer it to "
        "another key, and this node could no longer act for you. If you did not request this, run `coopnode "
        "key rotate` now to void the vote.",
        title=proposal.fields["title"],
        name=proposer_name,
        until=until,
    )
    return OperatorAlert(text, proposal.statement_id.hex())
