"""The `coopnode coop` commands for membership: member list, tellers, applications and attestations."""

from __future__ import annotations

import time
from typing import Any

import click
import msgspec

from coopnode.cli import output
from coopnode.cli.context import CliContext, define_command
from coopnode.governance import parsing as governance_parsing
from coopnode.governance.members import rpc_schemas
from coopnode.governance.schemas import MembershipSchema
from coopnode.node.rpc_schemas import GetStatus

SHORT_ID_LENGTH = 12


@define_command("roster", "coopnode coop roster")
@click.option("--all", "include_all", is_flag=True, help="Include members who left or were expelled.")
def show_roster(state: CliContext, *, include_all: bool) -> None:
    """List members with their status.

    The last column has the membership criteria that other members have confirmed for them with `coopnode coop attest`.
    """
    result = state.execute(rpc_schemas.GetRoster())
    output.exit_if_json(result)
    former = [entry for entry in result.members if entry.status in ("left", "expelled")]
    visible = [entry for entry in result.members if include_all or entry not in former]
    columns = ("member", "id", "status", "since", "invited by", "confirmed criteria")
    output.print_table(columns, [_format_roster_row(entry) for entry in visible])
    voter_count = sum(entry.status == "active" for entry in result.members)
    output.print_line(
        f"{output.pluralize(len(result.members) - len(former), 'member')}, {voter_count:,} eligible to vote."
    )
    if former and not include_all:
        output.print_line(f"{output.pluralize(len(former), 'former member')}: `coopnode coop roster --all`.")


def _format_roster_row(entry: MembershipSchema) -> tuple[str, ...]:
    status = {
        "active": "can vote",
        "newcomer": f"can vote from {output.format_time(entry.votes_from_ms)}"
        if entry.votes_from_ms
        else "new, needs support or a poll to vote",
        "associate": "associate, no vote",
        "dormant": "dormant, no vote",
        "suspended": f"suspended until {output.format_time(entry.suspended_until_ms or 0)}",
    }.get(entry.status, entry.status)
    since, inviter = output.format_time(entry.since_ms), entry.invited_by or "founder"
    return entry.name, entry.member[:SHORT_ID_LENGTH], status, since, inviter, ", ".join(entry.criteria)


@define_command("tellers", "coopnode coop tellers")
def show_tellers(state: CliContext) -> None:
    """Show the tellers, who is missing, and other office holders."""
    result, liveness = state.execute(rpc_schemas.GetTellers()), state.execute(GetStatus()).liveness
    output.exit_if_json({**msgspec.to_builtins(result), "liveness": liveness})
    missing = set() if liveness.tellers is None else {teller.member for teller in liveness.tellers.missing}
    rows = [
        (
            entry.name,
            entry.member[:SHORT_ID_LENGTH],
            "elected" if entry.elected else "",
            "missing" if entry.member in missing else "",
        )
        for entry in result.tellers
    ]
    output.print_table(("teller", "id", "", ""), rows)
    text = f"{result.max_offline:,} of them can be offline" if result.max_offline else "all must be online"
    output.print_line(
        f"A decision is final once {result.quorum:,} of {len(result.tellers):,} tellers have signed it: {text}."
    )
    if liveness.tellers is not None and liveness.tellers.unready:
        names = ", ".join(member.member_name for member in liveness.tellers.unready)
        output.print_line(f"Cannot be tellers until their nodes run: {names}.")
    output.print_findings(liveness.findings)
    if result.elected_until_ms:
        output.print_line(f"The elected tellers serve until {output.format_time(result.elected_until_ms)}.")
    if result.warning:
        output.print_line(result.warning)
    if result.offices:
        output.print_line()
        offices = [(name, entry) for name, holders in sorted(result.offices.items()) for entry in holders]
        output.print_table(
            ("office", "held by", "until"),
            [(name, entry.name, output.format_time(entry.until_ms)) for name, entry in offices],
        )


def print_applications(result: rpc_schemas.ApplicationList) -> None:
    """Print the pending applications and what to do about them."""
    pending = result.applications
    rows = [
        (
            entry.name,
            entry.member[:SHORT_ID_LENGTH],
            output.format_time(entry.updated_at_ms),
            entry.invited_by or "",
            ", ".join(entry.unmet_criteria),
        )
        for entry in pending
    ]
    if rows:
        output.print_table(("applicant", "id", "applied", "invited by", "unconfirmed criteria"), rows)
    output.print_line(f"{output.pluralize(len(pending), 'application')}.")
    for entry in pending:
        for similar in entry.similar_names:
            output.print_line(f"Warning: the name '{entry.name}' resembles that of the member '{similar}'.")
    if pending and result.admission == "vote":
        name = pending[0].member[:SHORT_ID_LENGTH]
        output.print_line(f"Members are admitted by vote: coopnode vote propose 'Admit ...' --admit {name}")
    if any(entry.unmet_criteria for entry in pending):
        output.print_line("To attest: coopnode coop attest ID CRITERION --until 1y")


@define_command("attest", "coopnode coop attest 'Mill Street Bakery' local --until 1y")
@click.argument("member")
@click.argument("criterion")
@click.option(
    "--until", default="1y", show_default=True, metavar="TIME", help="How long the attestation is valid; 0 revokes it."
)
@click.option("--reason", default="", help="Supporting details, visible to everyone.")
def attest_member(state: CliContext, /, until: str, **fields: Any) -> None:
    """Confirm publicly that a member or applicant meets a CRITERION.

    A criterion is a standard that the co-op has adopted by vote, such as "local" or "organic". `coopnode policy` lists
    the criteria. Your signed confirmation is called an attestation.
    """
    duration_ms = governance_parsing.parse_duration(until)
    until_ms = int(time.time() * 1_000) + duration_ms if duration_ms else 0
    result = state.execute_and_broadcast(rpc_schemas.AttestMember(until_ms=until_ms, **fields))
    output.exit_if_json(result)
    if until_ms:
        output.print_line(f"Attested for {result.name} until {output.format_time(until_ms)}: {result.question}")
    else:
        output.print_line(f"Revoked your attestation for {result.name}: {result.question}")


@define_command("leave", "coopnode coop leave --reason 'We close the shop'")
@click.option("--reason", default="", help="Your reason, visible to everyone.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
def leave_coop(state: CliContext, reason: str, *, yes: bool) -> None:
    """Give notice to leave the co-op. Rejoining requires a vote.

    It takes effect after the co-op's notice period, by default 14 days.
    """
    name = state.execute(rpc_schemas.GetCoop()).coop
    if not yes:
        click.confirm(f"Leave '{name}'? Rejoining requires a vote", abort=True, err=True)
    result = state.execute_and_broadcast(rpc_schemas.LeaveCoop(reason))
    output.exit_if_json(result)
    output.print_line(
        f"You will leave '{name}' when the notice period ends; `coopnode status` shows the date. Keep the node running "
        "until then. To stay, run `coopnode coop reactivate`."
    )


@define_command("reconvene", "coopnode coop reconvene")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
def reconvene(state: CliContext, *, yes: bool) -> None:
    """Call on the members to replace unresponsive tellers.

    Tellers are the members whose nodes count votes and record decisions. If too many are offline, decisions stall, and
    the co-op can reconvene: continue without them. The tellers get time to return: by default 14 days if more than two
    thirds of the members call, and 30 days if more than half do, or exactly half with the longest-standing member.
    """
    if not yes:
        click.confirm(
            "Continue without the unresponsive tellers? Members who do not join the call "
            "lose their vote until their node is back",
            abort=True,
            err=True,
        )
    state.execute_and_broadcast(rpc_schemas.CallToReconvene())
    liveness = state.execute(GetStatus()).liveness
    output.exit_if_json(liveness.reconvene)
    from coopnode.node.liveness import findings

    assert liveness.reconvene is not None
    if not liveness.reconvene.callers:
        output.print_line("The tellers have responded with a new block, so there is no need to reconvene.")
        return
    output.print_line(
        f"You have called to reconvene. Keep this node running. {findings.describe_rule(liveness.reconvene)}"
    )
    output.print_findings(liveness.findings)
