"""Block actions: the changes to the co-op state that a consensus block can contain.

`poll_lifecycle` opens and counts polls, `procedure` has amendments, nominations and proxies, and `membership_changes`
has the other actions. Time-triggered changes (`scheduled_effects`) need no action and are applied after each one. See
protocol/spec/consensus.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import scheduled_effects
from coopnode.protocol.governance.actions import membership_changes, poll_lifecycle, procedure, trustee_steps
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.state import CoopState

Action = dict[str, Any]

ACTION_HANDLERS: dict[str, Callable[[Action, CoopState, BlockContext], CoopState]] = {
    "admit": membership_changes.apply_admit,
    "attest": membership_changes.apply_attest,
    "count": poll_lifecycle.apply_count,
    "evidence": membership_changes.apply_evidence,
    "key": membership_changes.apply_key_change,
    "leave": membership_changes.apply_leave,
    "open": poll_lifecycle.apply_open_poll,
    "ready": membership_changes.apply_ready,
    "rename": membership_changes.apply_rename,
    "silent": membership_changes.apply_silent,
    "return": membership_changes.apply_teller_return,
    "reactivate": membership_changes.apply_reactivate,
    "trustees": trustee_steps.apply_trustee_step,
    **dict.fromkeys(procedure.STATEMENT_HANDLERS, procedure.apply_procedure),
}


def apply_actions(actions: Iterable[Action], state: CoopState, block_context: BlockContext) -> CoopState:
    """Apply a block's `actions` in order and return the new co-op state.

    `state` must have the block's slot (round number) and time, with scheduled effects already applied. Raises
    ProtocolError (bad_action) for an unknown or inapplicable action, or if a signed statement in an action is invalid.
    """
    for action in actions:
        name = action.get("kind")
        handler = ACTION_HANDLERS.get(name) if isinstance(name, str) else None
        if handler is None:
            raise ProtocolError(RejectionReason.BAD_ACTION, f"unknown action {str(name)[:40]!a}")
        state = scheduled_effects.apply_due_effects(handler(action, state, block_context.with_block_identities(state)))
    return state
