"""The `coopnode moderation` commands: buyers' reports, hiding on this site, and co-op-wide holds."""

from __future__ import annotations

import click

from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.governance.parsing import parse_duration
from coopnode.shop.moderation import rpc_schemas

SHORT_ID_LENGTH = 8


@click.group("moderation")
@with_examples(
    "coopnode moderation reports", "coopnode moderation hide 'Corner Shop' K-17 --reason 'Recalled by its maker'"
)
def moderation() -> None:
    """Handle buyers' reports, and hide listings or members."""


@add_command(moderation, "hold", "'Corner Shop' K-17 --reason 'Recalled by its maker'")
@click.argument("member")
@click.argument("sku", default="")
@click.option("--reason", required=True, help="Why. It becomes the text of the proposal.")
@click.option("--for", "duration", metavar="TIME", default="180d", show_default=True, help="Duration if confirmed.")
@click.option("--closes", metavar="TIME", help="Voting period of up to 1d, if the charter's is shorter.")
@click.option("--after-vote", is_flag=True, help="Only propose the hold. Any voting member can do this.")
def propose_hold(
    state: CliContext, member: str, sku: str, *, reason: str, duration: str, closes: str | None, after_vote: bool
) -> None:
    """As a steward, take MEMBER's listing SKU, or all their listings, off every site.

    This opens a vote. The hold lapses unless the vote confirms it. Under rules version 2, a hold on all listings
    waits for a seconder.
    """
    window_ms = None if closes is None else parse_duration(closes)
    proposal = state.execute(
        rpc_schemas.ProposeHold(member, reason, parse_duration(duration), sku, not after_vote, window_ms)
    )
    output.exit_if_json(proposal)
    if after_vote:
        output.print_line("Hold proposed.")
    elif proposal.required_seconders:
        output.print_line("Hold proposed. It applies as soon as it is seconded.")
    else:
        output.print_line("Hold placed. It applies as soon as the co-op records it.")
    output.print_line(f"Follow the vote with `coopnode vote show {proposal.id[:SHORT_ID_LENGTH]}`.")


def _print_reports(queue: rpc_schemas.ReportList) -> None:
    for report in queue.reports:
        output.print_fields(
            {
                "Report": f"{report.id[:SHORT_ID_LENGTH]} ({report.status}), {output.format_time(report.created_ms)}",
                "Listing": f"{report.title} ({report.sku}) of {report.member_name}",
                "From": f"{report.reporter_name} {report.reporter_email}".strip() or "anonymous",
            }
        )
        output.print_line(f"{report.category.capitalize()}: {report.explanation}\n", multiline=True)
    output.print_line(f"{output.pluralize(queue.open_count, 'open report')}.")


def _print_decisions(log: rpc_schemas.ModerationLog) -> None:
    rows = [
        (
            "all",
            hold.member_name,
            hold.sku or "all",
            f"until {output.format_time(hold.until_ms)}",
            f"{'Confirmed' if hold.is_confirmed else 'Interim'} hold, vote {hold.proposal[:SHORT_ID_LENGTH]}",
        )
        for hold in log.holds
    ]
    for view in log.hidden:
        period = (
            f"ended {output.format_time(view.ended_ms)}" if view.ended_ms else f"since {output.format_time(view.at_ms)}"
        )
        rows.append((view.site_name, view.member_name, view.sku or "all", period, view.reason))
    output.print_table(("Site", "Seller", "Listing", "Time", "Reason"), rows, empty="Nothing is hidden or on hold.")


def _print_decision(result: rpc_schemas.HidingResult) -> None:
    decision = result.decision
    subject = f"{decision.sku} of {decision.member_name}" if decision.sku else decision.member_name
    output.print_line(f"{subject} is {'no longer' if decision.ended_ms else 'now'} hidden on your site.")
    if not result.is_published:
        output.print_note("The other members will be told as soon as your node can publish. See `coopnode status`.")


add_operation(moderation, rpc_schemas.ListReports, _print_reports)
add_operation(
    moderation,
    rpc_schemas.DismissReport,
    "Dismissed the report about {result.sku} of {result.member_name}.",
    "3f2a9c1b --reason 'The seller has shown a valid license'",
)
add_operation(
    moderation, rpc_schemas.HideTarget, _print_decision, "'Corner Shop' K-17 --reason 'Recalled by its maker'"
)
add_operation(moderation, rpc_schemas.UnhideTarget, _print_decision, "'Corner Shop' K-17")
add_operation(moderation, rpc_schemas.GetModerationLog, _print_decisions)
