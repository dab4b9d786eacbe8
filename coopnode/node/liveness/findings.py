"""Explains in plain words why decisions wait or are at risk, and what to do.

An error means that no decision can be recorded, and makes `coopnode doctor` fail. A note is a risk or an ordinary wait.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from coopnode.catalog.rpc_schemas import NamedMember
from coopnode.common.i18n import Message
from coopnode.governance.labels import format_duration
from coopnode.node.liveness import models


def describe_liveness(
    tellers: models.TellerAvailability, reconvene: models.ReconveneProgress, stall: models.DecisionStall | None
) -> Iterator[models.LivenessFinding]:
    """Describe a stall or else the risk of one, and any calls to reconvene."""
    if stall is not None:
        yield _describe_stall(stall, tellers, reconvene)
    elif tellers.spare <= 0 and tellers.total > 1:
        yield _describe_risk(tellers, reconvene)
    if reconvene.callers:
        yield describe_calls(reconvene)


def _describe_stall(
    stall: models.DecisionStall, tellers: models.TellerAvailability, reconvene: models.ReconveneProgress
) -> models.LivenessFinding:
    text = Message(
        "Decisions have been stalled since {time:datetime}: {quorum} of {total} tellers must sign. Missing: {names}. "
        "Trading continues.",
        time=stall.since_ms,
        quorum=tellers.quorum,
        total=tellers.total,
        names=_join_names(tellers.missing) or Message("none"),
    )
    return models.LivenessFinding("stalled", "error", text, _advise(stall, reconvene))


def _advise(stall: models.DecisionStall, reconvene: models.ReconveneProgress) -> Message:
    match stall.remedy:
        case "diagnose":
            return Message(
                "No other teller is silent, so a node may be unable to sign, or its clock may be wrong. Check "
                "`coopnode status` here, and ask each teller to run `coopnode doctor`."
            )
        case "connect":
            return Message(
                "No member is connected to this node, so check its connection first. If that works, ask the missing "
                "members to start their nodes: reconvening takes {required} members, so you cannot continue alone. "
                "If they are gone for good, continue as a successor co-op with `coopnode coop successor create`.",
                required=reconvene.required_calls,
            )
        case "wait":
            return Message("Enough members have called to reconvene. They must keep their nodes running.")
        case "reconvene":
            return _advise_reconvening(reconvene)
        case "return":
            return Message(
                "Too few members remain to continue without them: reconvening takes {required}, and at most "
                "{remaining} are left. Ask the missing members to start their nodes, from a backup if necessary. "
                "If they are gone for good, continue as a successor co-op with `coopnode coop successor create`.",
                required=reconvene.required_calls,
                remaining=stall.remaining_members,
            )


def _advise_reconvening(reconvene: models.ReconveneProgress) -> Message:
    return Message(
        "Ask the missing members to run `coopnode status`: their nodes are off, or have stopped signing and say why. "
        "If they are gone for good, the others can call to reconvene now, with `coopnode coop reconvene`. {rule}",
        rule=describe_rule(reconvene),
    )


def describe_rule(reconvene: models.ReconveneProgress) -> Message:
    """Say how many calls it takes to reconvene, and after how long."""
    text = Message(
        "Decisions resume {wait} after the number of calls reaches {required}.",
        wait=format_duration(reconvene.supermajority_wait_ms),
        required=reconvene.supermajority_calls,
    )
    if reconvene.required_calls < reconvene.supermajority_calls:
        text = Message(
            "Decisions resume {wait} after the number of calls reaches {required}, or {short_wait} after it reaches "
            "{supermajority}.",
            wait=format_duration(reconvene.wait_ms),
            required=reconvene.required_calls,
            short_wait=format_duration(reconvene.supermajority_wait_ms),
            supermajority=reconvene.supermajority_calls,
        )
    if reconvene.tie_breaker is None:
        return text
    return Message(
        "{rule} Exactly half of the members suffice only with {name}, the longest-standing member.",
        rule=text,
        name=reconvene.tie_breaker.member_name,
    )


def _describe_risk(tellers: models.TellerAvailability, reconvene: models.ReconveneProgress) -> models.LivenessFinding:
    if not tellers.missing:
        text = Message(
            "Every teller (a node that confirms vote results) is needed: if one goes offline, decisions have to wait."
        )
        advice = Message("Once four voting members run their nodes, one can be offline.")
        return models.LivenessFinding("no_spare_teller", "note", text, advice)
    names = _join_names(tellers.missing)
    if tellers.spare == 0:
        text = Message("Losing one more teller would stop decisions. Missing: {names}.", names=names)
        advice = Message(
            "Ask the missing members to start their nodes. A teller that is silent for {period} loses their seat "
            "automatically.",
            period=format_duration(tellers.silence_ms),
        )
        return models.LivenessFinding("no_spare_teller", "note", text, advice)
    text = Message(
        "The next decision will have to wait: {quorum} of {total} tellers must sign. Missing: {names}.",
        quorum=tellers.quorum,
        total=tellers.total,
        names=names,
    )
    return models.LivenessFinding("no_quorum", "error", text, _advise_reconvening(reconvene))


def describe_calls(reconvene: models.ReconveneProgress) -> models.LivenessFinding:
    """Describe the calls to reconvene. There must be at least one."""
    text = Message(
        "Calls to reconvene: {count} of the {required} required ({names}).",
        count=len(reconvene.callers),
        required=reconvene.required_calls,
        names=_join_names(reconvene.callers),
    )
    if reconvene.resumes_at_ms is None:
        advice = Message("If enough members call and the tellers do not return, the others lose their vote for now.")
    else:
        advice = Message(
            "Unless the tellers return, the callers take over on {time:datetime}, and the others lose their vote for "
            "now.",
            time=reconvene.resumes_at_ms,
        )
    return models.LivenessFinding("reconvene_called", "note", text, advice)


def describe_restored_tellers(tellers: Iterable[NamedMember]) -> models.LivenessFinding:
    """Describe the tellers whose return no block records yet."""
    text = Message("Restored from a backup, and not signing decisions yet: {names}.", names=_join_names(tellers))
    advice = Message("They resume by themselves, at the latest when all tellers are connected.")
    return models.LivenessFinding("restored_tellers", "note", text, advice)


def describe_wrong_clocks(members: Iterable[NamedMember]) -> models.LivenessFinding:
    """Describe the members whose clocks differ from most others."""
    text = Message("The clock is wrong at {names}, which can hold up decisions.", names=_join_names(members))
    return models.LivenessFinding("peer_clock", "note", text, Message("Ask them to turn on automatic time."))


def describe_unconfirmed_stall(since_ms: int) -> models.LivenessFinding:
    """Describe an overdue block on a node that is stopped or starting, and so may merely have missed it."""
    text = Message("A decision has been due since {time:datetime}, as far as this node knows.", time=since_ms)
    return models.LivenessFinding("unconfirmed", "note", text, Message("Check again once it is running and connected."))


def describe_stalled_admission(since_ms: int, quorum: int, total: int) -> models.LivenessFinding:
    """Tell an applicant that the tellers are overdue."""
    text = Message(
        "Your admission is held up: this node has seen no decision since {time:datetime}, although one is due. "
        "{quorum} of {total} tellers must be online.",
        time=since_ms,
        quorum=quorum,
        total=total,
    )
    advice = Message(
        "Ask the member who invited you to keep their node running and to check `coopnode status`, which shows who is "
        "missing. Keep this node running; you need not apply again."
    )
    return models.LivenessFinding("admission_stalled", "error", text, advice)


def describe_admission(obstacle: models.AdmissionObstacle, *, is_running: bool) -> models.LivenessFinding:
    """Tell an applicant what their application waits for."""
    if not is_running:
        text = Message("This node learns of its admission only while it runs.")
        return models.LivenessFinding("admission_unknown", "note", text, Message("Start it with `coopnode run`."))
    match obstacle:
        case "invitation":
            text = Message("Your invitation is no longer valid, so you cannot be admitted with it.")
            advice = Message("Ask a member for a new one, and run `coopnode coop join` again.")
            return models.LivenessFinding("admission_invitation", "error", text, advice)
        case "vote":
            text = Message("Your application is waiting for a vote of the members.")
            advice = Message("Ask the member who invited you to propose it, if nobody has yet.")
        case "attestations":
            text = Message("Your application is waiting for members to attest that you meet the co-op's criteria.")
            advice = Message("Ask the member who invited you: `coopnode coop applications` shows what is missing.")
        case "tellers":
            text = Message("Your application is waiting for the tellers to record it.")
            advice = Message("This usually takes seconds.")
    return models.LivenessFinding(f"admission_{obstacle}", "note", text, advice)


def _join_names(members: Iterable[NamedMember]) -> str:
    return ", ".join(member.member_name for member in members)
