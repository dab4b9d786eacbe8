"""Says why decisions wait or are at risk, each time in one sentence that names members and an action.

An error means that no decision can be recorded, and makes `coopnode doctor` fail. A note is a risk or an ordinary wait.
Tellers are mentioned only in a finding's `advice`, which is shown under details. A command stands in parentheses, so
that pages can put a link in its place.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from coopnode.common.i18n import Message
from coopnode.node.catalog.rpc_schemas import NamedMember
from coopnode.node.governance.labels import format_duration
from coopnode.node.runtime.liveness import models

MAX_NAMES = 5


def describe_liveness(
    tellers: models.TellerAvailability,
    reconvene: models.ReconveneProgress,
    stall: models.DecisionStall | None,
    all_tellers: Sequence[NamedMember],
) -> Iterator[models.LivenessFinding]:
    """Describe a stall or else the risk of one, and any calls to reconvene."""
    if stall is not None and stall.remedy == "wait" and not tellers.missing:
        yield _describe_late_return(reconvene)
        return
    if stall is not None:
        yield _describe_stall(stall, tellers, all_tellers)
    elif tellers.missing and tellers.spare <= 0:
        yield _describe_risk(tellers)
    if reconvene.callers:
        yield describe_calls(reconvene)


def _describe_stall(
    stall: models.DecisionStall, tellers: models.TellerAvailability, all_tellers: Sequence[NamedMember]
) -> models.LivenessFinding:
    if stall.remedy == "diagnose":
        text = Message(
            "Decisions have been waiting since {time:datetime} although no node seems to be offline: ask {names} to "
            "run `coopnode doctor`.",
            time=stall.since_ms,
            names=join_names(all_tellers),
        )
        advice = Message("No teller is silent, so a node may be unable to sign, or its clock may be wrong.")
        return models.LivenessFinding("stalled", "error", text, advice)
    text = Message(
        "Decisions have been waiting for {names} since {time:datetime}: ask them to go online, or see how to go on "
        "without them (`coopnode coop continue`).",
        time=stall.since_ms,
        names=join_names(tellers.missing),
    )
    return models.LivenessFinding("stalled", "error", text, _describe_quorum(tellers.quorum, tellers.total))


def _describe_late_return(reconvene: models.ReconveneProgress) -> models.LivenessFinding:
    text = Message(
        "Nobody is missing any more, and decisions resume by {time:datetime}: ask {names} to keep their nodes running.",
        time=reconvene.resumes_at_ms,
        names=join_names(reconvene.callers),
    )
    advice = Message("Shortly before the members reconvene, the old tellers stop signing, to rule out a split.")
    return models.LivenessFinding("stalled", "error", text, advice)


def _describe_quorum(quorum: int, total: int) -> Message:
    return Message("{quorum} of {total} tellers must sign each decision.", quorum=quorum, total=total)


def _describe_risk(tellers: models.TellerAvailability) -> models.LivenessFinding:
    names = join_names(tellers.missing)
    if tellers.spare == 0:
        text = Message(
            "Decisions go on without {names}, but would wait if one more node stopped: ask them to go online.",
            names=names,
        )
        advice = Message(
            "A teller that is silent for {period} loses their seat automatically.",
            period=format_duration(tellers.silence_ms),
        )
        return models.LivenessFinding("no_spare_teller", "note", text, advice)
    text = Message(
        "The next decision will wait for {names}: ask them to go online, or see how to go on without them "
        "(`coopnode coop continue`).",
        names=names,
    )
    return models.LivenessFinding("no_quorum", "error", text, _describe_quorum(tellers.quorum, tellers.total))


def describe_calls(reconvene: models.ReconveneProgress) -> models.LivenessFinding:
    """Describe the calls to reconvene. There must be at least one."""
    names = join_names(reconvene.callers)
    if reconvene.is_overdue:
        text = Message("Going on without the other members is overdue: ask {names} to be online together.", names=names)
    elif reconvene.resumes_at_ms is None and reconvene.can_call and len(reconvene.callers) < reconvene.join_threshold:
        text = Message(
            "{names} asked to go on without the members who are offline: if you agree, ask too "
            "(`coopnode coop continue`).",
            names=names,
        )
    elif reconvene.resumes_at_ms is None:
        text = Message(
            "{names}, or their node, asked to go on without the members who are offline: keep your node running.",
            names=names,
        )
    else:
        text = Message(
            "{names} will go on without the members who are still offline on {time:datetime}: keep your node running.",
            names=names,
            time=reconvene.resumes_at_ms,
        )
    advice = Message(
        "Calls to reconvene: {count} of the {required} required.",
        count=len(reconvene.callers),
        required=reconvene.required_calls,
    )
    return models.LivenessFinding("reconvene_called", "note", text, advice)


def describe_restored_tellers(tellers: Sequence[NamedMember]) -> models.LivenessFinding:
    """Describe the tellers whose return no block records yet."""
    text = Message(
        "{names} restored a backup and cannot help to record decisions yet: ask them to keep their node running.",
        names=join_names(tellers),
    )
    advice = Message("They resume by themselves, at the latest when all tellers are connected.")
    return models.LivenessFinding("restored_tellers", "note", text, advice)


def describe_wrong_clocks(members: Sequence[NamedMember]) -> models.LivenessFinding:
    """Describe the members whose clocks differ from most others."""
    text = Message("The clock is wrong at {names}: ask them to turn on automatic time.", names=join_names(members))
    return models.LivenessFinding("peer_clock", "note", text, Message("A wrong clock can hold up decisions."))


def describe_unconfirmed_stall(since_ms: int) -> models.LivenessFinding:
    """Describe an overdue block on a node that is stopped or starting, and so may merely have missed it."""
    text = Message(
        "A decision has been due since {time:datetime}: check again once this node is running and connected.",
        time=since_ms,
    )
    return models.LivenessFinding("unconfirmed", "note", text, Message("This node may merely have missed a block."))


def describe_stalled_admission(since_ms: int, quorum: int, total: int) -> models.LivenessFinding:
    """Tell an applicant that the tellers are overdue."""
    text = Message(
        "Your admission has been waiting since {time:datetime}, probably for a member who is offline or has moved: ask "
        "the member who invited you, and enter any new address with `coopnode coop join`.",
        time=since_ms,
    )
    return models.LivenessFinding("admission_stalled", "error", text, _describe_quorum(quorum, total))


def describe_waiting_applicants(applicants: Sequence[NamedMember]) -> models.LivenessFinding:
    """Tell a member who cannot join because of a stall."""
    text = Message("{names} cannot join or sell until decisions resume: let them know.", names=join_names(applicants))
    advice = Message("Under rules version 1, they need a new invitation if theirs expires meanwhile.")
    return models.LivenessFinding("applicants_waiting", "note", text, advice)


def describe_departure(coop_name: str) -> models.LivenessFinding:
    """Tell a former member what their node still does."""
    text = Message(
        "You are no longer a member of {coop}: this node sells only your own products, and finishes open orders.",
        coop=coop_name,
    )
    advice = Message("If messages no longer reach a member, run `coopnode coop join` with their new address.")
    return models.LivenessFinding("departed", "note", text, advice)


def describe_admission(obstacle: models.AdmissionObstacle, *, is_running: bool) -> models.LivenessFinding:
    """Tell an applicant what their application waits for."""
    advice = Message("You need not apply again.")
    if not is_running:
        text = Message("This node learns of its admission only while it runs: start it with `coopnode run`.")
        return models.LivenessFinding("admission_unknown", "note", text, advice)
    match obstacle:
        case "invitation":
            text = Message("Your invitation is no longer valid: ask a member for a new one.")
            advice = Message("Run `coopnode coop join` with it.")
            return models.LivenessFinding("admission_invitation", "error", text, advice)
        case "rejected":
            # Polls about a person are not public, so applicants who share an invitation cannot tell whose it was.
            text = Message("The members have voted down an application with your invitation, which ends it.")
            advice = Message("Ask the member who invited you. To apply again, you need a new invitation.")
            return models.LivenessFinding("admission_rejected", "error", text, advice)
        case "vote":
            text = Message("Your application is waiting for a vote: ask the member who invited you to propose it.")
        case "attestations":
            text = Message(
                "Your application is waiting for members to attest that you meet the co-op's criteria: ask the "
                "member who invited you."
            )
        case "tellers":
            text = Message("Your application is being recorded, which takes seconds if enough members are online.")
    return models.LivenessFinding(f"admission_{obstacle}", "note", text, advice)


def join_names(members: Sequence[NamedMember]) -> Message | str:
    """Return the members' names for a sentence. Of a long list, only the first few are spelled out."""
    if len(members) <= MAX_NAMES + 1:
        return ", ".join(member.member_name for member in members)
    names = ", ".join(member.member_name for member in members[:MAX_NAMES])
    return Message("{names} and {count} others", names=names, count=len(members) - MAX_NAMES)
