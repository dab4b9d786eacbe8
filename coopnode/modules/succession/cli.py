"""The part of `coopnode coop continue` that moves to a successor, and `coopnode coop successor export`."""

from __future__ import annotations

from pathlib import Path

import click
from msgspec.structs import asdict

from coopnode.common.errors import NodeError
from coopnode.modules.succession import rpc_schemas
from coopnode.node.cli import output
from coopnode.node.cli.commands.run import restart_node
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.governance.members.rpc_schemas import CreateInvitation, GetCoop
from coopnode.node.runtime.control_client import SocketRpcClient

MAX_INVITATION_USES = 100
CONSEQUENCES = (
    "You keep your keys, products, orders and invoices, and the old minutes and treasury records are archived. Open "
    "votes, offices, confirmations of membership criteria and the treasury's balance are not carried over. This cannot "
    "be undone."
)


@click.group()
@with_examples("coopnode coop successor export old-coop")
def successor() -> None:
    """Get the records of a co-op that you have left for its successor."""


def move_to_successor(state: CliContext, *, invitation: str | None, name: str, yes: bool) -> None:
    """Join the successor that `invitation` names, or else found one and print an invitation for the others."""
    if invitation is None:
        _create_successor(state, name, yes=yes)
    else:
        _join_successor(state, invitation, yes=yes)


def _create_successor(state: CliContext, name: str, *, yes: bool) -> None:
    coop = state.execute(GetCoop())
    if not yes:
        click.confirm(f"{CONSEQUENCES}\nLeave '{coop.coop}' and found its successor?", abort=True, err=True)
    result = state.execute(rpc_schemas.CreateSuccessor(name))
    _complete_move(state)
    if not output.wants_json():
        output.print_note(f"Founded '{result.coop}' with ID {result.coop_id}.")
        _report_admission_change(result)
    invitation = state.execute(CreateInvitation(uses=min(len(coop.members), MAX_INVITATION_USES), days=30)).invitation
    output.exit_if_json({"step": "successor", "coop": result.coop, "coop_id": result.coop_id, "invitation": invitation})
    output.print_note("Each remaining member runs this within 30 days, while your node is running:")
    output.print_line(f"coopnode coop continue {invitation}")


def _join_successor(state: CliContext, invitation: str, *, yes: bool) -> None:
    if not yes:
        coop = state.execute(GetCoop())
        click.confirm(f"{CONSEQUENCES}\nLeave '{coop.coop}' and join its successor?", abort=True, err=True)
    result = state.execute(rpc_schemas.JoinSuccessor(invitation))
    _complete_move(state)
    output.exit_if_json({"step": "successor", **asdict(result)})
    output.print_line(f"Applied to '{result.coop}', founded by {result.founder_name}, with ID {result.coop_id}.")
    output.print_line("Keep the node running. `coopnode status` shows when you have been admitted.")


@add_command(successor, "export", "coopnode coop successor export old-coop")
@click.argument("directory", type=click.Path(file_okay=False, path_type=Path))
def export_records(state: CliContext, directory: Path) -> None:
    """Write the old co-op's records to DIRECTORY.

    These are the minutes, the treasury's journal and statements, and the signed blocks and ballots.
    """
    with state.open_client() as client:
        paths = client.execute(rpc_schemas.ListPredecessorFiles()).paths
        if not paths:
            raise NodeError("This node has never left a co-op for a successor. See `coopnode minutes` instead.")
        for path in paths:
            (directory / path).parent.mkdir(parents=True, exist_ok=True)
            (directory / path).write_bytes(client.execute(rpc_schemas.GetPredecessorFile(path)).data)
    output.exit_if_json({"files": [str(directory / path) for path in paths]})
    output.print_line(f"Wrote {output.pluralize(len(paths), 'file')}. The minutes are in:")
    for path in paths:
        if path.endswith("minutes.html"):
            output.print_line(f"  {directory / path}")


def _complete_move(state: CliContext) -> None:
    """Have the data directory opened again, which carries out the scheduled move."""
    running = SocketRpcClient.find(state.data_dir)
    if running is None:
        state.execute(GetCoop())
    else:
        restart_node(state.data_dir, running)


def _report_admission_change(result: rpc_schemas.PlannedSuccession) -> None:
    if result.relaxes_admission:
        output.print_note(
            "An invitation is now enough to join. Once the others are back, propose to restore 'admission' and "
            "'attesters'."
        )
