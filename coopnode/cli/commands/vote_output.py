"""Output shared by `coopnode vote show` and `coopnode vote propose`."""

from __future__ import annotations

from typing import Any

from coopnode.cli import output

SHORT_ID_LENGTH = 8
"""Length of the ID prefix that is displayed and accepted."""
HIDDEN_RESULTS_NOTE = (
    "Results are hidden in commands, web pages and the API until the poll closes. The ballots are still "
    "stored on every member's node, so anyone can count them in their own database."
)


def print_effect(response: dict[str, Any]) -> None:
    """Print what a proposal does if it passes."""
    if response["effect"]["what"] != "resolve":
        output.print_line(f"If passed, it {response['effect']['text']}.")


def print_poll_status(response: dict[str, Any]) -> None:
    """Print a proposal's stage, rule, and final or provisional tally."""
    output.print_line(describe_stage(response))
    if response["rule"] and response["state"] in ("proposed", "notice", "open"):
        output.print_line(f"Decision class '{response['decision']}': {response['rule']['text']}.")
    final_tally, tally = response["counted"], response["tally"]
    if final_tally:
        output.print_line(
            f"Final count in block {final_tally['page']}: {final_tally['text']}. {final_tally['turnout']}."
        )
    if response["state"] in ("open", "counting"):
        if "text" in tally:
            void_note = (
                f" {output.pluralize(tally['doubled'], 'ballot')} void due to conflicting duplicates."
                if tally["doubled"]
                else ""
            )
            output.print_line(f"Provisional count by this node: {tally['text']}. {tally['turnout']}.{void_note}")
        else:
            output.print_line(f"{tally['turnout']}.")
    if response["hidden"] and response["state"] in ("notice", "open"):
        output.print_line(HIDDEN_RESULTS_NOTE)


def describe_stage(proposal: dict[str, Any]) -> str:
    short_id = proposal["id"][:SHORT_ID_LENGTH]
    match proposal["state"]:
        case "proposed":
            missing = proposal["seconds_needed"] - len(proposal["seconds"])
            if missing <= 0:
                return "The poll opens with the next block."
            condition = f"{output.pluralize(missing, 'more member')} second{'s' if missing == 1 else ''} it"
            return f"The poll opens when {condition}: coopnode vote second {short_id}"
        case "notice":
            return (
                f"Voting begins on {output.format_time(proposal['opens_ms'])} and ends on "
                f"{output.format_time(proposal['closes_ms'])}."
            )
        case "open":
            return f"Open until {output.format_time(proposal['closes_ms'])}."
        case "counting":
            return f"Closed since {output.format_time(proposal['closes_ms'])}; the tellers are counting."
        case "carried":
            return f"Passed; takes effect on {output.format_time(proposal['enact_ms'])}."
        case "enacted":
            return f"Passed; in effect since block {proposal['page']}."
        case "rejected":
            return f"Not passed (block {proposal['page']})."
        case "no_quorum":
            return f"Not passed: the quorum was missed twice (block {proposal['page']})."
        case _:
            return (
                f"Passed but did not take effect: it was overturned or no longer possible (block {proposal['page']})."
            )
