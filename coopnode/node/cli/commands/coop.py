"""The `coopnode coop` commands: create, join and inspect a co-op, and its members, tellers and attestations."""

from __future__ import annotations

import time
from typing import Any

import click
import msgspec
from msgspec.structs import asdict

from coopnode.node.cli import output
from coopnode.node.cli.command_index import add_subcommands
from coopnode.node.cli.commands.coop_continue import continue_coop
from coopnode.node.cli.context import CliContext, add_command, json_option, pass_state, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.governance import parsing as governance_parsing
from coopnode.node.governance.members import rpc_schemas
from coopnode.node.governance.procedure.rpc_schemas import ResignOffice
from coopnode.node.governance.schemas import MembershipSchema
from coopnode.node.runtime.rpc_schemas import GetStatus

CHARTERS = {
    "worker": "businesses that know each other; every member votes",
    "retail": "retailers and consumer co-ops with hundreds of members or more",
    "food": "food growers, producers and shops that vouch for each other",
    "distributors": "wholesalers and importers; new members are admitted by vote",
    "fast": "for testing: decisions take seconds; not for real votes",
}
"""Duplicated from the charter presets, which are too slow to import for `--help`."""
_REACTIVATED = "You are an active member again as soon as the co-op has recorded this, usually within seconds."
_AFTER_LEAVING = (
    "Vote before your membership ends (`coopnode vote list`): those ballots still count. Afterward, you cannot vote, "
    "your site sells only your own products, and open orders go on while this node runs. The members stop keeping "
    "your backup, so set 'backup_directory' or run `coopnode backup FILE`."
)
SHORT_ID_LENGTH = 12


@click.group()
@with_examples("coopnode coop create 'Valley Traders'", "coopnode coop join coopnode:...")
def coop() -> None:
    """Create, join and manage your co-op."""


@coop.command(
    "create", epilog="\b\nCharters:\n" + "\n".join(f"  {name:12}  {about}" for name, about in CHARTERS.items())
)
@click.argument("name")
@click.option(
    "--charter",
    default="worker",
    show_default=True,
    type=click.Choice(list(CHARTERS)),
    help="Initial decision rules; see below.",
)
@json_option
@with_examples("coopnode coop create 'Valley Traders'", "coopnode coop create 'Green Valley' --charter food")
@pass_state
def create_coop(state: CliContext, name: str, charter: str) -> None:
    """Create the co-op NAME with you as its first member.

    The charter is the co-op's set of voting rules: how long polls last, how many members must take part and what
    majority is needed. Choose a preset with --charter; members can change the rules later by vote.
    """
    result = state.execute(rpc_schemas.CreateCoop(name=name, charter=charter))
    output.exit_if_json(result)
    output.print_line(f"Created the co-op '{result.coop}' with ID {result.coop_id}.")
    output.print_line(
        f"Charter (the co-op's voting rules): '{charter}', {CHARTERS[charter]}. Run `coopnode policy` for details."
    )
    output.print_line("Write this node's address on your recovery sheet: the members bring your backup there.")
    output.print_line("Next: `coopnode run`, then `coopnode coop invite` for each business you want to invite.")


@add_command(coop, "invite", "--uses 3 --days 7")
@click.option(
    "--uses", default=1, show_default=True, type=click.IntRange(1, 100), help="Number of times it can be used."
)
@click.option("--days", default=14, show_default=True, type=click.IntRange(1, 366), help="Days until it expires.")
def create_invitation(state: CliContext, uses: int, days: int) -> None:
    """Create an invitation to send to a new member."""
    with state.open_client() as client:
        result = client.execute(rpc_schemas.CreateInvitation(uses=uses, days=days))
        is_running = client.is_running
    output.exit_if_json(result)
    audience = "one business" if uses == 1 else f"{uses} businesses"
    output.print_note(
        f"Valid for {audience}, for {output.pluralize(days, 'day')}; it points to {', '.join(result.endpoints)}."
    )
    if result.warning is not None:
        output.print_note(str(result.warning))
    if not is_running and len(result.endpoints) == 1:
        output.print_note("This node is not running. The invitation works only while the node at that address is.")
    if result.admission == "vote":
        output.print_note("This co-op admits members by vote. Run `coopnode coop applications` to list applicants.")
    output.print_line(result.invitation)


@add_command(coop, "invitations")
@click.option("--revoke", metavar="ID", help="Revoke this invitation first.")
def list_invitations(state: CliContext, revoke: str | None) -> None:
    """List your open invitations, or revoke one."""
    if revoke is not None:
        state.execute_and_broadcast(rpc_schemas.RevokeInvitation(revoke))
    invitations = state.execute(rpc_schemas.ListInvitations(endpoints=[])).invitations
    public = [{name: value for name, value in asdict(entry).items() if name != "invitation"} for entry in invitations]
    output.exit_if_json({"invitations": public})
    rows = [
        (
            entry.id,
            f"{entry.used} of {entry.uses}",
            "revoked" if entry.is_revoked else output.format_time(entry.expires_at_ms),
        )
        for entry in invitations
    ]
    output.print_table(("id", "used", "expires"), rows, empty="You have no open invitations.")


def _print_joined(result: rpc_schemas.JoinResult) -> None:
    if result.reconnected:
        output.print_line(f"Found '{result.coop}' at {', '.join(result.reconnected)}.")
        if result.is_for_orders_only:
            output.print_line("One of you is no longer a member, so the address serves only to finish open orders.")
        else:
            output.print_line("This node connects there whenever it runs. `coopnode status` shows its connections.")
        return
    output.print_line(f"Found the co-op '{result.coop}' with {output.pluralize(result.member_count, 'member')}.")
    if result.state == "member":
        output.print_line("This node is a member.")
    else:
        by_vote = " The members will vote on it." if result.admission == "vote" else ""
        output.print_line(f"Application submitted.{by_vote}")
        output.print_line("Next: `coopnode run`. `coopnode status` shows when you have been admitted.")
    output.print_line(f"Write these addresses on your recovery sheet: {', '.join(result.addresses)}")


def _print_coop(result: rpc_schemas.CoopView) -> None:
    output.print_line(f"{result.coop} ({result.coop_id})")
    output.print_members(result.members)


add_subcommands(coop)


@add_command(coop, "roster")
@click.option("--all", "include_all", is_flag=True, help="Include members who left or were expelled.")
def show_roster(state: CliContext, *, include_all: bool) -> None:
    """List members with their status.

    The last column has the membership criteria that other members have confirmed for them with `coopnode coop attest`.
    """
    result = state.execute(rpc_schemas.GetRoster())
    output.exit_if_json(result)
    former = [entry for entry in result.members if entry.status in ("left", "expelled")]
    visible = [entry for entry in result.members if include_all or entry not in former]
    columns = ("member", "id", "status", "joined", "invited by", "confirmed criteria")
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
    joined = output.format_time(entry.since_ms)
    inviter = entry.invited_by or "founder"
    return entry.name, entry.member[:SHORT_ID_LENGTH], status, joined, inviter, ", ".join(entry.criteria)


@add_command(coop, "tellers")
def show_tellers(state: CliContext) -> None:
    """Show the tellers, who is missing, and other office holders.

    Tellers are the members whose nodes record decisions. To decline, run `coopnode config set teller false`; you keep
    your vote. Under rules version 1, that does not give up a seat which you already hold.
    """
    result = state.execute(rpc_schemas.GetTellers())
    liveness = state.execute(GetStatus()).liveness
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
    if len(result.tellers) == 1:
        output.print_line("A decision is final once this teller has signed it.")
    else:
        output.print_line(
            f"A decision is final once {result.quorum:,} of {len(result.tellers):,} tellers have signed it: {text}."
        )
    if (tellers := liveness.tellers) is not None:
        for label, members in (
            ("Cannot be tellers until their nodes run and support the current rules", tellers.unready),
            ("On standby after an absence, which an election of tellers ends", tellers.standby),
            ("Declined to be tellers", tellers.declined),
        ):
            if members:
                output.print_line(f"{label}: {', '.join(member.member_name for member in members)}.")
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


def _print_applications(result: rpc_schemas.ApplicationList) -> None:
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


@add_command(coop, "attest", "'Mill Street Bakery' local --until 1y")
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


@add_command(coop, "leave", "--reason 'We close the shop'")
@click.option("--reason", default="", help="Your reason, visible to everyone.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
def leave_coop(state: CliContext, reason: str, *, yes: bool) -> None:
    """Give notice to leave the co-op. Rejoining requires a vote.

    It takes effect after the co-op's notice period, by default 14 days.
    """
    name = state.execute(rpc_schemas.GetCoop()).coop
    if not yes:
        status = state.execute(GetStatus())
        connectivity = status.connectivity
        only_member = connectivity.reachable_members and connectivity.reachable_members.only_member
        if only_member and only_member.member == status.member and connectivity.members.other_members > 1:
            output.print_note("Yours is the only reachable node, so ask another member to make theirs reachable.")
        output.print_note(_AFTER_LEAVING)
        click.confirm(f"Leave '{name}'? Rejoining requires a vote", abort=True, err=True)
    result = state.execute_and_broadcast(rpc_schemas.LeaveCoop(reason))
    output.exit_if_json(result)
    output.print_line(
        f"You will leave '{name}' when the notice period ends; `coopnode status` shows the date. Keep the node running "
        "until then. To stay, run `coopnode coop reactivate`."
    )
    if result.offices:
        output.print_line(f"Before then, propose an election to hand over your office: {', '.join(result.offices)}.")
    if yes:
        output.print_line(_AFTER_LEAVING)


coop.add_command(continue_coop)
add_operation(coop, rpc_schemas.JoinCoop, _print_joined, "coopnode:...", "https://bakery.example")
add_operation(coop, rpc_schemas.ListApplications, _print_applications)
add_operation(coop, rpc_schemas.ReactivateMembership, _REACTIVATED, broadcast=True)
add_operation(coop, rpc_schemas.SupportMember, "You support giving {member} a vote.", "'Hill Farm'", broadcast=True)
add_operation(
    coop, rpc_schemas.ObjectToMember, "The members will decide: `coopnode vote list`.", "'Hill Farm'", broadcast=True
)
add_operation(coop, ResignOffice, "{result.text}", "", "treasurer", broadcast=True)
add_operation(coop, rpc_schemas.GetCoop, _print_coop)
