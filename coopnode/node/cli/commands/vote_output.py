"""Output shared by the `coopnode vote` commands."""

from __future__ import annotations

from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext
from coopnode.node.governance.rpc_schemas import GetSpendingCover, ProposalView, SpendingCover
from coopnode.node.governance.schemas import ProposalSchema
from coopnode.node.runtime.rpc_schemas import GetStatus

SHORT_ID_LENGTH = 8
"""Length of the ID prefix that is displayed and accepted."""
HIDDEN_RESULTS_NOTE = (
    "Results are hidden in commands, web pages and the API until the poll closes. The ballots are still "
    "stored on every member's node, so anyone can count them in their own database."
)


def format_deadline(proposal: ProposalSchema, time_ms: int | None) -> str:
    """Format one of a proposal's dates with its zone: the proposal's own or else this machine's."""
    from coopnode.node.governance.procedure import schedule

    if proposal.time_zone:
        return schedule.format_moment(time_ms or 0, proposal.time_zone)
    return output.format_time(time_ms or 0, with_zone=True)


def print_procedure(proposal: ProposalView) -> None:
    """Print who is recused, the amendments, and the candidates with their answers."""
    from coopnode.node.governance.minutes_document import list_change_lines

    procedure = proposal.procedure
    short_id = proposal.id[:SHORT_ID_LENGTH]
    output.print_lines(procedure.notes)
    amendments = [(f"Minutes entry {adopted.block}: {adopted.text}", adopted.changes) for adopted in procedure.adopted]
    for pending in procedure.pending:
        command = f" To support it: coopnode vote endorse {pending.id[:SHORT_ID_LENGTH]}" if pending.can_endorse else ""
        amendments.append((f"Amendment moved by {pending.author_name}. {pending.support}{command}", pending.changes))
    for heading, changes in amendments:
        output.print_line(heading)
        for line in (line for change in changes for line in list_change_lines(change)):
            output.print_line(f"  {line}")
    for number, candidate in enumerate(procedure.candidates, 1):
        output.print_line(f"  {number}  {candidate.name} ({candidate.status_text})")
    if procedure.can_accept:
        output.print_line(f"You are nominated: coopnode vote accept {short_id}, or coopnode vote decline {short_id}")


def print_effect(proposal: ProposalView) -> None:
    """Print what a proposal does if it passes."""
    if proposal.effect.kind != "resolve":
        output.print_line(f"If passed, it {proposal.effect.text}.")


def print_warnings(state: CliContext, proposal: ProposalView) -> None:
    """Print what members should know before they vote, including the treasury's balance for an expense."""
    cover = state.execute(GetSpendingCover(proposal.id)) if proposal.effect.kind == "spend" else SpendingCover()
    if cover.text:
        output.print_line(cover.text)
    for warning in filter(None, (cover.warning, *proposal.warnings)):
        output.print_line(f"Warning: {warning}")


def print_stall(state: CliContext, proposal: ProposalView) -> None:
    """Say whom decisions are waiting for, if that holds up a proposal."""
    if not proposal.is_final and (liveness := state.execute(GetStatus()).liveness).stall:
        output.print_liveness(liveness.findings)


def print_poll_status(proposal: ProposalView) -> None:
    """Print a proposal's stage, the rule for passing it, and its final or provisional tally."""
    output.print_line(describe_stage(proposal))
    if proposal.state == "proposed" or proposal.is_awaiting_key:
        for label, time_ms in (("start", proposal.requested_opens_ms), ("end", proposal.requested_closes_ms)):
            if time_ms:
                output.print_line(f"Requested {label} of voting: {format_deadline(proposal, time_ms)}.")
    for later in proposal.superseded_by:
        output.print_line(
            f"  '{later.title}' (minutes entry {later.block}): coopnode vote show {later.id[:SHORT_ID_LENGTH]}"
        )
    if proposal.rule and proposal.state in ("proposed", "notice", "open"):
        output.print_line(f"Voting rule: {proposal.rule.text}.")
    last_count = proposal.last_count
    tally = proposal.tally
    if last_count:
        label = "Earlier count" if proposal.state in ("open", "counting") else "Final count"
        output.print_line(
            f"{label} in minutes entry {last_count.block}: {last_count.tally.text}. {last_count.tally.turnout}."
        )
    if tally and proposal.state in ("open", "counting"):
        text = f"Provisional count by this node: {tally.text}. {tally.turnout}." if tally.text else f"{tally.turnout}."
        if tally.text and tally.conflicting_ballots:
            text += f" {output.pluralize(tally.conflicting_ballots, 'ballot')} void due to conflicting duplicates."
        output.print_line(text)
    if proposal.hidden and not proposal.is_secret and proposal.state in ("notice", "open"):
        output.print_line(HIDDEN_RESULTS_NOTE)
    _print_secrecy(proposal)


def _print_secrecy(proposal: ProposalView) -> None:
    secrecy = proposal.secrecy
    output.print_lines(filter(None, (secrecy.text, secrecy.waiting_text)))
    if proposal.state in ("proposed", "notice", "open"):
        for limit in secrecy.limits:
            output.print_line(f"  {limit}")
        if secrecy.value_texts:
            output.print_line(f"Values on the ballot: {', '.join(secrecy.value_texts)}.")
    if secrecy.step == "done":
        output.print_line(f"To verify the totals independently: coopnode vote export {proposal.id[:SHORT_ID_LENGTH]}")


def describe_stage(proposal: ProposalView) -> str:
    """Describe the stage that a proposal has reached."""
    short_id = proposal.id[:SHORT_ID_LENGTH]
    match proposal.state:
        case "proposed":
            missing = proposal.required_seconders - len(proposal.seconders)
            if missing <= 0:
                return "The poll is scheduled as soon as the co-op has recorded the proposal."
            condition = f"{output.pluralize(missing, 'more member')} second{'s' if missing == 1 else ''} it"
            return f"The poll opens when {condition}: coopnode vote second {short_id}"
        case "notice" if proposal.is_awaiting_key:
            return f"Voting begins when the key is ready, but not before {output.format_time(proposal.opens_ms or 0)}."
        case "notice":
            period = (
                f"Voting begins on {format_deadline(proposal, proposal.opens_ms)} and ends on "
                f"{format_deadline(proposal, proposal.closes_ms)}."
            )
            if proposal.own_ballot.can_close_early:
                return f"{period} You can vote already, and voting ends early if all voters agree."
            return period
        case "open":
            return f"Open until {format_deadline(proposal, proposal.closes_ms)}."
        case "counting":
            return f"Closed since {format_deadline(proposal, proposal.closes_ms)}; the ballots are being counted."
        case "passed" if proposal.enactment == "in_force":
            return f"Passed; applies to sales since {format_deadline(proposal, proposal.enact_ms)}."
        case "passed" if proposal.enactment == "overdue":
            return f"Passed; due since {format_deadline(proposal, proposal.enact_ms)}, but not yet in force."
        case "passed":
            return f"Passed; takes effect on {format_deadline(proposal, proposal.enact_ms)}."
        case "enacted" if proposal.superseded_by:
            return f"Passed; took effect in minutes entry {proposal.block}. Partly superseded by:"
        case "superseded":
            return f"Passed; took effect in minutes entry {proposal.block}. Superseded by:"
        case "expired":
            earlier = " Before that, it was partly superseded by:" if proposal.superseded_by else ""
            return f"Passed; took effect in minutes entry {proposal.block} and has since expired.{earlier}"
        case "void" if proposal.superseded_by:
            return f"Passed but did not take effect (minutes entry {proposal.block}). Overturned by:"
        case "enacted":
            return f"Passed; in effect since minutes entry {proposal.block}."
        case "rejected":
            return f"Not passed (minutes entry {proposal.block})."
        case "withdrawn":
            return "Withdrawn by its proposer or payee."
        case "no_quorum":
            return f"Not passed: the quorum was missed twice (minutes entry {proposal.block})."
        case _:
            reason = "it was overturned or no longer possible"
            return f"Passed but did not take effect: {reason} (minutes entry {proposal.block})."
