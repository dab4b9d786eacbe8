"""Output shared by the `coopnode vote` commands."""

from __future__ import annotations

from coopnode.cli import output
from coopnode.cli.context import CliContext
from coopnode.governance.rpc_schemas import ProposalView
from coopnode.treasury.rpc_schemas import GetSpendingCover, SpendingCover

SHORT_ID_LENGTH = 8
"""Length of the ID prefix that is displayed and accepted."""
HIDDEN_RESULTS_NOTE = (
    "Results are hidden in commands, web pages and the API until the poll closes. The ballots are still "
    "stored on every member's node, so anyone can count them in their own database."
)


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


def print_poll_status(proposal: ProposalView) -> None:
    """Print a proposal's stage, the rule for passing it, and its final or provisional tally."""
    output.print_line(describe_stage(proposal))
    for later in proposal.superseded_by:
        output.print_line(f"  '{later.title}' (block {later.block}): coopnode vote show {later.id[:SHORT_ID_LENGTH]}")
    if proposal.rule and proposal.state in ("proposed", "notice", "open"):
        output.print_line(f"Voting rule: {proposal.rule.text}.")
    last_count, tally = proposal.last_count, proposal.tally
    if last_count:
        label = "Earlier count" if proposal.state in ("open", "counting") else "Final count"
        output.print_line(f"{label} in block {last_count.block}: {last_count.tally.text}. {last_count.tally.turnout}.")
    if tally and proposal.state in ("open", "counting"):
        if tally.text:
            void_note = (
                f" {output.pluralize(tally.conflicting_ballots, 'ballot')} void due to conflicting duplicates."
                if tally.conflicting_ballots
                else ""
            )
            output.print_line(f"Provisional count by this node: {tally.text}. {tally.turnout}.{void_note}")
        else:
            output.print_line(f"{tally.turnout}.")
    if proposal.hidden and proposal.state in ("notice", "open"):
        output.print_line(HIDDEN_RESULTS_NOTE)


def describe_stage(proposal: ProposalView) -> str:
    """Describe the stage that a proposal has reached."""
    short_id = proposal.id[:SHORT_ID_LENGTH]
    match proposal.state:
        case "proposed":
            missing = proposal.required_seconders - len(proposal.seconders)
            if missing <= 0:
                return "The poll is scheduled as soon as the co-op has recorded the proposal, usually within seconds."
            condition = f"{output.pluralize(missing, 'more member')} second{'s' if missing == 1 else ''} it"
            return f"The poll opens when {condition}: coopnode vote second {short_id}"
        case "notice":
            return (
                f"Voting begins on {output.format_time(proposal.opens_ms or 0)} and ends on "
                f"{output.format_time(proposal.closes_ms or 0)}."
            )
        case "open":
            return f"Open until {output.format_time(proposal.closes_ms or 0)}."
        case "counting":
            return f"Closed since {output.format_time(proposal.closes_ms or 0)}; the tellers are counting."
        case "passed":
            return f"Passed; takes effect on {output.format_time(proposal.enact_ms or 0)}."
        case "enacted" if proposal.superseded_by:
            return f"Passed; took effect in block {proposal.block}. Partly superseded by:"
        case "superseded":
            return f"Passed; took effect in block {proposal.block}. Superseded by:"
        case "expired":
            earlier = " Before that, it was partly superseded by:" if proposal.superseded_by else ""
            return f"Passed; took effect in block {proposal.block} and has since expired.{earlier}"
        case "void" if proposal.superseded_by:
            return f"Passed but did not take effect (block {proposal.block}). Overturned by:"
        case "enacted":
            return f"Passed; in effect since block {proposal.block}."
        case "rejected":
            return f"Not passed (block {proposal.block})."
        case "no_quorum":
            return f"Not passed: the quorum was missed twice (block {proposal.block})."
        case _:
            return f"Passed but did not take effect: it was overturned or no longer possible (block {proposal.block})."
