"""`coopnode coop continue`: the one way to go on without absent members."""

from __future__ import annotations

from typing import Protocol

import click

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.features import Providers
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.node.governance.members.rpc_schemas import AcceptReconvening, CallToReconvene
from coopnode.node.runtime.rpc_schemas import GetStatus


class SuccessorMove(Protocol):
    """Moves the node to a successor co-op and prints the result. It asks for confirmation unless `yes` is set."""

    def __call__(self, state: CliContext, *, invitation: str | None, name: str, yes: bool) -> None:
        """Join the successor that `invitation` names, or else found one. An empty `name` keeps the co-op's."""


SUCCESSOR_MOVES = Providers[SuccessorMove]("successor_move")
"""Founds or joins a successor co-op for `coopnode coop continue`."""


@json_option
@click.command("continue")
@click.argument("invitation", required=False)
@click.option("--successor", is_flag=True, help="Found a successor co-op even if the absent members might return.")
@click.option("--name", default="", help="Name of a successor. By default, it keeps the name.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@with_examples("coopnode coop continue", "coopnode coop continue coopnode:...")
@pass_state
def continue_coop(state: CliContext, invitation: str | None, *, successor: bool, name: str, yes: bool) -> None:
    """Go on without absent members.

    Works out what applies, says it, and asks before it acts. While most members remain, one of them runs this and the
    other nodes follow. If too few remain, one founds a successor co-op, and the others pass its INVITATION.
    """
    if invitation is not None and successor:
        raise InvalidInputError("Either join a successor with its invitation, or found one with --successor.")
    if invitation is not None or successor:
        SUCCESSOR_MOVES.require("succession")(state, invitation=invitation, name=name, yes=yes)
        return
    plan = state.execute(GetStatus()).liveness.continuation
    if plan is None:
        raise NodeError("This node takes no part in the co-op's decisions. `coopnode status` says why.")
    if plan.step in ("call", "follow", "successor"):
        output.print_note(str(plan.text))
    match plan.step:
        case "call":
            _call(state, yes=yes)
        case "follow":
            _follow(state, yes=yes)
        case "successor":
            SUCCESSOR_MOVES.require("succession")(state, invitation=None, name=name, yes=yes)
        case _:
            has_failed = plan.step == "contact"
            output.exit_if_json(plan, has_failed=has_failed)
            output.print_line(str(plan.text))
            raise click.exceptions.Exit(int(has_failed))


def _call(state: CliContext, *, yes: bool) -> None:
    if not yes:
        click.confirm("Go on without them?", abort=True, err=True)
    state.execute_and_broadcast(CallToReconvene())
    liveness = state.execute(GetStatus()).liveness
    assert liveness.continuation is not None
    assert liveness.reconvene is not None
    text = str(liveness.continuation.text) if liveness.reconvene.callers else "Decisions are being recorded again."
    output.exit_if_json({"step": "call", "text": text, "reconvene": liveness.reconvene})
    output.print_line(text)


def _follow(state: CliContext, *, yes: bool) -> None:
    if not yes:
        click.confirm("Follow them?", abort=True, err=True)
    state.execute(AcceptReconvening())
    text = "This node will apply their minutes once the date on them has come."
    output.exit_if_json({"step": "follow", "text": text})
    output.print_line(text)
