"""Urgent alerts for the operator: storage failures and threats to the member's identity.

Members can vote to give a new key to a member who lost theirs, and an attacker could request such a vote. The member is
therefore alerted to any such proposal, and can void it by rotating their key.
"""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import _, format_datetime
from coopnode.core.context import NodeContext
from coopnode.core.trading_names import SHORT_ID_LENGTH
from coopnode.governance.rpc_schemas import OperatorAlert
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import effects, statements
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.storage import Transaction, disk_reserve

TERM_WARNING_MS = 30 * DAY_MS
"""How long before the end of a term the warning appears."""


def get_alerts(tx: Transaction, context: NodeContext, *, is_public: bool = False) -> list[OperatorAlert]:
    """Return current alerts, each with its text and the related proposal, if any.

    With `is_public`, they are worded for a page that anyone can open, and say nothing about a proposal.
    """
    membership = context.membership
    storage_alerts = []
    if context.database.write_error:
        storage_alerts.append(OperatorAlert(_format_storage_failure(context)))
    elif disk_reserve.is_disk_full(context.data_dir):
        storage_alerts.append(OperatorAlert(_format_low_disk_warning()))
    if membership is None or not context.is_member:
        return storage_alerts
    takeovers = [_build_takeover_alert(tx, context, proposal) for proposal in _iter_rekey_proposals(tx, context)]
    if takeovers and is_public:
        takeovers = [OperatorAlert(_("An urgent message is waiting for you. Log in to read it."))]
    alerts = [*storage_alerts, *takeovers]
    identity = membership.get_identity(context.member_id)
    if identity is not None and identity.is_frozen:
        text = _(
            "Two conflicting key rotations exist, so your signatures are no longer trusted. Someone else has "
            "your keys. Run `coopnode key show` for recovery steps."
        )
        alerts.append(OperatorAlert(text))
    if not is_public:
        alerts += (OperatorAlert(text) for text in get_name_warnings(tx, context).values())
    return alerts


def get_name_warnings(tx: Transaction, context: NodeContext) -> dict[str, str]:
    """Return warnings that another member imitates this member's name or the reverse, by a stable hex key."""
    names, own_id = context.get_trading_names(tx), context.member_id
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
    if not until_ms or now_ms < until_ms - TERM_WARNING_MS or any(map(_is_teller_election, state.polls.values())):
        return None
    return _(
        "The elected tellers' term ends on {moment}. Unless an election is held before then, the "
        "longest-standing members take over: `coopnode vote propose 'Our tellers' --elect tellers --candidate "
        "NAME ...`.",
        moment=format_datetime(until_ms),
    )


def _is_teller_election(poll: PollState) -> bool:
    return bool(poll.effect["kind"] == "elect" and poll.effect["office"] == effects.TELLERS_OFFICE)


def _iter_rekey_proposals(tx: Transaction, context: NodeContext) -> Iterator[SignedStatement]:
    """Yield still-valid proposals that would replace this member's key with one that this node does not hold."""
    state, own_key_log = context.require_membership().roster, set(context.keys.identity_log)
    items = tx.gossip_items.list_by_topic(statements.PROPOSAL.encode())
    pending = (
        statements.decode_statement(item.data) for item in items if b"rekey" in item.data
    )  # cheap prefilter: runs for every web page
    for proposal in (*pending, *(poll.proposal for poll in state.polls.values())):
        effect = proposal.effect
        if effect["kind"] != "rekey" or effect["member"] != context.member_id or effect["statement"] in own_key_log:
            continue
        try:
            effects.check_effect(proposal, state)
        except ProtocolError:
            continue
        yield proposal


def _build_takeover_alert(tx: Transaction, context: NodeContext, proposal: SignedStatement) -> OperatorAlert:
    state = context.require_membership().roster
    poll = state.polls.get(proposal.statement_id)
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
