"""The `coopnode coop` commands: create, join and inspect a co-op."""

from __future__ import annotations

import click
from msgspec.structs import asdict

from coopnode.cli import output
from coopnode.cli.commands import members
from coopnode.cli.context import CliContext, add_command, json_option, pass_state, with_examples
from coopnode.cli.operations import add_operation
from coopnode.common.errors import NodeError
from coopnode.common.features import Providers
from coopnode.governance.members import rpc_schemas
from coopnode.governance.procedure.rpc_schemas import ResignOffice
from coopnode.node.rpc_schemas import SnapshotDatabase

CHARTERS = {
    "worker": "businesses that know each other; every member votes",
    "retail": "retailers and consumer co-ops with hundreds of members or more",
    "food": "food growers, producers and shops that vouch for each other",
    "distributors": "wholesalers and importers; new members are admitted by vote",
    "fast": "for testing: decisions take seconds; not for real votes",
}
"""Duplicated from the charter presets, which are too slow to import for `--help`."""
_REACTIVATED = "You are an active member again as soon as the co-op has recorded this, usually within seconds."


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
    output.print_line("Next: `coopnode run`, then `coopnode coop invite` for each business you want to invite.")


@add_command(coop, "invite", "--uses 3 --days 7")
@click.option(
    "--uses", default=1, show_default=True, type=click.IntRange(1, 100), help="Number of times it can be used."
)
@click.option("--days", default=14, show_default=True, type=click.IntRange(1, 366), help="Days until it expires.")
def create_invitation(state: CliContext, uses: int, days: int) -> None:
    """Create an invitation to send to a new member."""
    with state.open_client() as client:
        result, is_running = client.execute(rpc_schemas.CreateInvitation(uses=uses, days=days)), client.is_running
    output.exit_if_json(result)
    audience = "one business" if uses == 1 else f"{uses} businesses"
    output.print_note(
        f"Valid for {audience}, for {output.pluralize(days, 'day')}; it points to {', '.join(result.endpoints)}."
    )
    if result.warning is not None:
        output.print_note(str(result.warning))
    if not is_running:
        output.print_note(
            "This node is not running, and the invitation works only while it is. Behind a router, run `coopnode run` "
            "first and invite again, so that the invitation includes the node's relays or its public address."
        )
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
    output.exit_if_json(
        {
            "invitations": [
                {name: value for name, value in asdict(entry).items() if name != "invitation"} for entry in invitations
            ]
        }
    )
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
    output.print_line(f"Found the co-op '{result.coop}' with {output.pluralize(result.member_count, 'member')}.")
    if result.state == "member":
        output.print_line("This node is a member.")
    else:
        by_vote = " The members will vote on it." if result.admission == "vote" else ""
        output.print_line(f"Application submitted.{by_vote}")
        output.print_line("Next: `coopnode run`. `coopnode status` shows when you have been admitted.")


def _print_coop(result: rpc_schemas.CoopView) -> None:
    output.print_line(f"{result.coop} ({result.coop_id}), latest block {result.block}")
    output.print_members(result.members)


for command in (
    members.show_roster,
    members.show_tellers,
    members.attest_member,
    members.leave_coop,
    members.reconvene,
    *Providers[click.Command]("coop_command").load_all(),
):
    coop.add_command(command)


add_operation(coop, rpc_schemas.JoinCoop, _print_joined, "coopnode:...")
add_operation(coop, rpc_schemas.ListApplications, members.print_applications)
add_operation(coop, rpc_schemas.ReactivateMembership, _REACTIVATED, broadcast=True)
add_operation(coop, rpc_schemas.SupportMember, "You support giving {member} a vote.", "'Hill Farm'", broadcast=True)
add_operation(
    coop, rpc_schemas.ObjectToMember, "The members will decide: `coopnode vote list`.", "'Hill Farm'", broadcast=True
)
add_operation(coop, rpc_schemas.AcceptReconvening, "This node will apply those minutes once their date has come.")
add_operation(coop, ResignOffice, "{result.text}", "", "treasurer", broadcast=True)
add_operation(coop, rpc_schemas.GetCoop, _print_coop)


@coop.command("rewind")
@click.confirmation_option(prompt="Is this computer's clock right now? Minutes dated after it will be discarded.")
@json_option
@with_examples("coopnode coop rewind")
@pass_state
def rewind(state: CliContext) -> None:
    """Discard the minutes that were made while this computer's clock was ahead.

    Correct the clock first. A backup file is kept, in case it is still wrong. Orders and products are not affected.
    """
    from coopnode.common.environment import Environment
    from coopnode.node import backup

    with state.open_client() as client, backup.backup_lock(state.data_dir):
        state.data_dir.backups.mkdir(mode=0o700, exist_ok=True)
        file = state.data_dir.backups / f"before-rewind-{backup.format_timestamp(Environment().now_ms())}.backup"
        backup.write_backup(state.data_dir, client.execute(SnapshotDatabase()), file, Environment(), None)
        try:
            result = client.execute(rpc_schemas.RewindChain())
        except NodeError:
            file.unlink()
            raise
    output.exit_if_json(result)
    output.print_line(f"Those minutes are discarded. Propose again what they decided. Delete {file} once all is well.")
