"""Recognizes accidents from what a node has stored. Nothing here changes anything."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from coopnode.common.data_dir import DataDirectory
from coopnode.common.i18n import Message
from coopnode.node.governance.members import keys
from coopnode.node.governance.members.rpc_schemas import GetKey
from coopnode.node.governance.operator_alerts import get_chain_time_ms
from coopnode.node.p2p import peer_clocks
from coopnode.node.p2p.cut_off import get_cut_off_since_ms
from coopnode.node.runtime.backups.status import describe_conflicts
from coopnode.node.runtime.recovery.destinations import diagnose_destinations
from coopnode.node.runtime.recovery.rpc_schemas import DiagnoseNode, NodeAccident, NodeDiagnosis
from coopnode.node.state import fork_report
from coopnode.node.state.consensus import chain_forks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import HaltReason
from coopnode.node.state.rpc import query
from coopnode.node.storage import Transaction, disk_reserve
from coopnode.protocol.limits import MAX_BLOCK_AGE_MS

if TYPE_CHECKING:
    from coopnode.node.runtime.doctor.data_directory_checks import DoctorReport

_RESTORE_ADVICE = Message("Restore your shop with your recovery sheet.")
NO_SHOP = NodeAccident("no_shop", Message("This directory has no shop that belongs to a co-op."), _RESTORE_ADVICE)
_FULL_DISK = NodeAccident(
    "full_disk", Message("This node's disk is full."), Message("Free some space, and the node resumes by itself.")
)
SHUT_OUT_COPY = NodeAccident(
    "outdated_copy",
    Message("The copy of this shop that your new keys have shut out may have orders that this one lacks."),
    Message("If it was yours and you have your previous recovery sheet, add them. Otherwise, go on without them."),
)


def diagnose_files(data_dir: DataDirectory, report: DoctorReport) -> NodeAccident | None:
    """Return the accident that keeps a data directory from being used, if any. *report* is the result of its checks."""
    has_lost_database = not data_dir.database.exists() and data_dir.high_water.exists()
    if has_lost_database and any(result.component == "database" for result in report.errors):
        return NO_SHOP
    if report.keys is None and any(result.component == "keys" for result in report.errors):
        return NodeAccident("unreadable_keys", Message("This node's keys cannot be read."), _RESTORE_ADVICE)
    if any(result.component == "disk" for result in report.errors):  # Every repair needs space.
        return _FULL_DISK
    if any(result.is_repairable for result in report.errors):
        return NodeAccident(
            "damaged_data",
            Message("This node's data is damaged."),
            Message("Keep what is readable, and fetch the rest from the other members."),
        )
    return None


def diagnose_node(tx: Transaction, context: NodeContext, request: DiagnoseNode) -> NodeDiagnosis:
    """Return the accidents of a node whose files can be read."""
    if context.coop is None:
        return NodeDiagnosis([NO_SHOP])
    if context.database.write_error and disk_reserve.is_disk_full(context.data_dir):  # Every repair needs space.
        return NodeDiagnosis([_FULL_DISK])
    paused = [*filter(None, [diagnose_destinations(tx, context)])]
    # Other members refuse a node with the wrong key, so it would also seem to be cut off or alone.
    if key_accident := _diagnose_keys(tx, context):
        is_final = key_accident.code == "key_awaits_vote"  # Any other calls for a recovery, which pauses all again.
        return NodeDiagnosis([key_accident, *paused] if is_final else [key_accident])
    machine = [*_diagnose_copies(context), *_diagnose_connections(tx), *_diagnose_clock(tx, context)]
    return NodeDiagnosis([*machine, *_diagnose_minutes(tx, context), *_diagnose_orders(tx, context), *paused])


def _diagnose_keys(tx: Transaction, context: NodeContext) -> NodeAccident | None:
    key = keys.get_key(tx, context, GetKey())
    if key.state == "pending":
        return NodeAccident(
            "key_awaits_vote",
            Message("The members have not approved your new key yet."),
            Message("Send your request to another member, who proposes it for a vote."),
        )
    if key.state not in ("replaced", "contested"):
        return None
    if keys.was_restored_elsewhere(context):
        return NodeAccident(
            "restored_elsewhere",
            Message("Your recovery sheet has restored this shop on another machine."),
            Message("Switch this one off or, to move back, stop both and restore the shop here."),
        )
    return NodeAccident(
        "stolen_keys",
        Message("This shop's key was replaced, by a thief or by you after this disk image or backup was made."),
        Message("Replace the keys with your recovery sheet and, if it was you, then add your later orders."),
    )


def _diagnose_copies(context: NodeContext) -> Iterator[NodeAccident]:
    if context.publisher.halt_reason is HaltReason.DUPLICATE_NODE:
        yield NodeAccident(
            "duplicate_node",
            Message("A second copy of this node has been running."),
            Message(
                "If you have moved the shop, stop this copy and add its orders on the new machine with `coopnode "
                "recover --from DIRECTORY`. Otherwise stop the other copy, and continue with this one."
            ),
        )


def _diagnose_minutes(tx: Transaction, context: NodeContext) -> Iterator[NodeAccident]:
    for fork in chain_forks.load_forks(tx, context.require_state())[:1]:
        if fork.replacement:
            name = context.get_trading_names(tx).get_name(fork.member_id)
            yield NodeAccident(
                "other_minutes",
                Message(
                    "Your minutes have differed from those of {name} since {time:datetime}.",
                    name=name,
                    time=fork.since_ms,
                ),
                Message(
                    "Unless you distrust them, take theirs. This happens when a node starts from an old disk image. "
                    "Proposals and ballots that only yours have are submitted again, and orders are not affected."
                ),
            )


def _diagnose_orders(tx: Transaction, context: NodeContext) -> Iterator[NodeAccident]:
    report = fork_report.load_report(tx)
    is_outdated = report.has_other_copy and context.publisher.halt_reason is None
    if is_outdated and report.is_shut_out:
        yield SHUT_OUT_COPY
    elif is_outdated:
        yield NodeAccident(
            "outdated_copy",
            Message("Another copy of this shop, or its state before an accident, may have orders that this one lacks."),
            Message("Add them from your backup with your recovery sheet, or from that copy's files."),
        )
    for conflict in describe_conflicts(tx):
        advice = Message("Settle this, with the buyers if need be, and then dismiss it.")
        yield NodeAccident("conflicting_orders", conflict, advice)


def _diagnose_connections(tx: Transaction) -> Iterator[NodeAccident]:
    if (since_ms := get_cut_off_since_ms(tx)) is not None:
        yield NodeAccident(
            "cut_off",
            Message("No other member has been connected since {time:datetime}.", time=since_ms),
            Message("If their nodes are running, ask one of them for their address or an invitation."),
        )


def _diagnose_clock(tx: Transaction, context: NodeContext) -> Iterator[NodeAccident]:
    chain_ms = get_chain_time_ms(context)
    if peer_clocks.get_comparison(tx).is_outvoted:
        yield NodeAccident(
            "wrong_clock",
            Message("This computer's clock differs from the other members' clocks."),
            Message("Turn on automatic time where the clock is wrong."),
        )
    elif chain_ms > context.system_env.now_ms() + MAX_BLOCK_AGE_MS:
        yield NodeAccident(
            "future_minutes",
            Message("The latest minutes are dated {time:datetime}, which is in the future.", time=chain_ms),
            Message("If this computer's clock is right now, discard them and propose again what they decided."),
        )
    elif context.clock.is_behind_records:
        yield NodeAccident(
            "future_minutes",
            Message("This node has already run on {time:datetime}, which is in the future.", time=context.env.now_ms()),
            Message("Correct this computer's clock, or confirm that it is right."),
        )


OPERATIONS = (query(DiagnoseNode, diagnose_node),)
