"""Works out how the co-op can go on without absent members, for `coopnode coop continue` and its page."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.node.catalog.rpc_schemas import NamedMember
from coopnode.node.governance.labels import format_duration
from coopnode.node.runtime.liveness.findings import describe_calls, join_names
from coopnode.node.runtime.liveness.models import Continuation, ReconveneProgress


def plan_nothing() -> Continuation:
    """Return the plan for a co-op that waits for nobody."""
    return Continuation("none", Message("Decisions are not waiting for anybody, so there is nothing to do."))


def plan_following(signers: list[NamedMember], time_ms: int) -> Continuation:
    """Return the plan for a node that has not applied a reconvening because of its dates."""
    text = Message(
        "{names} went on without you on {time:datetime}, and by this computer's clock skipped the waiting period. If "
        "you follow them, what they have decided since stands, and you get your vote back. If their clock was ahead, "
        "ask them to run `coopnode recover` instead.",
        names=join_names(signers),
        time=time_ms,
    )
    return Continuation("follow", text)


def plan_resuming(others: list[NamedMember]) -> Continuation:
    """Return the plan for a sole teller that has met none of the *others* since it started or was restored."""
    text = Message(
        "Decisions wait for {names}, who may have minutes or ballots that this node lacks: ask them to go online or, "
        "if this node has lost no data, go on without them (`coopnode coop continue`).",
        names=join_names(others),
    )
    return Continuation("call", text)


def plan_overruling_clocks(others: list[NamedMember]) -> Continuation:
    """Return the plan for a sole teller whose clock is far ahead of those of the connected *others*."""
    text = Message(
        "Decisions wait because this computer's clock is ahead of that of {names}. Go on only if this one is right.",
        names=join_names(others),
    )
    return Continuation("call", text)


def plan_reconvening(missing: list[NamedMember], progress: ReconveneProgress, remaining_count: int) -> Continuation:
    """Return the plan for a co-op in which a majority may remain. `missing` is empty if this node cannot tell."""
    names = join_names(missing) if missing else Message("the members who are offline")
    if progress.is_overdue and not progress.can_call:
        return Continuation("wait", describe_calls(progress).text)
    if progress.resumes_at_ms is not None and not progress.can_call:
        text = Message(
            "The co-op goes on without {names} on {time:datetime}, unless they are back by then. Keep this node "
            "running.",
            names=names,
            time=progress.resumes_at_ms,
        )
        return Continuation("wait", text)
    is_supermajority = remaining_count >= progress.supermajority_calls
    wait = format_duration(progress.supermajority_wait_ms if is_supermajority else progress.wait_ms)
    lacking_count = progress.join_threshold - len(progress.callers)
    if progress.can_call:
        text = Message(
            "The co-op can go on without {names}. {next_step} Decisions resume {wait} after enough nodes have asked "
            "({required} needed). Those left out get their vote back when they return, and nothing changes if they are "
            "back in time. Ask only if their nodes are off, not just unreachable.",
            names=names,
            next_step=_describe_next_step(lacking_count - 1),
            wait=wait,
            required=progress.supermajority_calls if is_supermajority else progress.required_calls,
        )
        return Continuation("call", text)
    if not progress.callers:
        text = Message(
            "Only a voting member whose node was running before can ask to go on without {names}. Ask one of them, "
            "and keep this node running.",
            names=names,
        )
        return Continuation("wait", text)
    if lacking_count > 0:
        text = Message(
            "{callers} asked to go on without {names}. Get {count} more of the members to run `coopnode coop "
            "continue`; the other nodes then join by themselves.",
            callers=join_names(progress.callers),
            names=names,
            count=lacking_count,
        )
        return Continuation("wait", text)
    text = Message(
        "{callers}, or their node, asked to go on without {names}: {count} of the {required} members needed. Keep this "
        "node running. The other nodes join within {delay}, or at once if their members run `coopnode coop continue`.",
        callers=join_names(progress.callers),
        names=names,
        count=len(progress.callers),
        required=progress.required_calls,
        delay=format_duration(progress.supermajority_wait_ms // 4),
    )
    return Continuation("wait", text)


def _describe_next_step(lacking_count: int) -> Message:
    """Say what this member's call leads to. `lacking_count` more are needed after it before nodes join."""
    if lacking_count > 0:
        return Message(
            "Once you and {count} more of the members ask for that, the other nodes join by themselves.",
            count=lacking_count,
        )
    return Message("Once you ask for that, the other nodes join by themselves.")


def plan_successor(missing: list[NamedMember], *, are_gone: bool) -> Continuation:
    """Return the plan for too few members to reconvene. Unless the missing `are_gone`, a successor could split them."""
    if are_gone:
        text = Message(
            "Too few members remain to go on without {names} after their long absence. One of you can found a "
            "successor co-op, which the others join.",
            names=join_names(missing),
        )
        return Continuation("successor", text)
    text = Message(
        "Too few members are connected to go on without {names}. Check this node's connection, and ask them to start "
        "their nodes. Only if they are gone for good, found a successor co-op (`coopnode coop continue --successor`).",
        names=join_names(missing),
    )
    return Continuation("contact", text)
