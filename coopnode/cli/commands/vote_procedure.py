"""Commands for meeting procedure: withdraw, amend, nominate, resign and vote by proxy."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.commands.vote_output import describe_stage, print_procedure
from coopnode.cli.commands.vote_propose import ProposeCommand
from coopnode.cli.context import CliContext, add_command, define_command, with_examples
from coopnode.cli.operations import add_operation
from coopnode.governance import parsing as governance_parsing
from coopnode.governance.procedure import rpc_schemas
from coopnode.governance.rpc_schemas import ProposalView


@define_command("withdraw", "coopnode vote withdraw 3f2a91c0")
@click.argument("proposal")
def withdraw(state: CliContext, proposal: str) -> None:
    """Withdraw your PROPOSAL.

    This is possible until voting opens, unless a majority has amended the proposal.
    """
    _print_update(state.execute_and_broadcast(rpc_schemas.WithdrawProposal(proposal)), "withdrawal")


@define_command(
    "amend",
    "coopnode vote amend 3f2a91c0 --title 'Open on Tuesdays?'",
    "coopnode vote amend 81b6e2d4 --amount 400",
    cls=ProposeCommand,
)
@click.argument("proposal")
@click.option("--title", help="New title.")
@click.option("--text", help="New description, replacing the whole text.")
@click.option("--option", "options", multiple=True, metavar="TEXT", help="Replaces all options. Repeatable.")
@click.option("--seats", type=click.IntRange(1, 32), help="New number of winners.")
@click.option("--value", help="For a policy change: the new value.")
@click.option("--amount", help="For spending: the new amount, in the same currency.")
@click.option("--term", metavar="TIME", help="For an election: the new length of the term.")
@click.option("--for", "duration", metavar="TIME", help="For a suspension: the new duration.")
@click.option("--notice", metavar="TIME", help="For a rule change: the new discussion period.")
@click.option("--window", metavar="TIME", help="For a rule change: the new minimum voting period.")
@click.option("--quorum", metavar="SHARE", help="For a rule change: the new quorum.")
@click.option("--threshold", metavar="SHARE", help="For a rule change: the new share of yes votes.")
@click.option("--timelock", metavar="TIME", help="For a rule change: the new delay before taking effect.")
def amend(
    state: CliContext,
    /,
    proposal: str,
    *,
    title: str | None,
    text: str | None,
    options: tuple[str, ...],
    seats: int | None,
    **values: str | None,
) -> None:
    """Move an amendment to PROPOSAL before voting opens.

    It is adopted once the proposer or more than half of the voters support it. The discussion period then starts again.
    """
    changed = {name: value for name, value in values.items() if value is not None}
    request = rpc_schemas.AmendProposal(proposal, title, text, options or None, seats, changed)
    _print_update(state.execute_and_broadcast(request), "amendment")


@define_command("endorse", "coopnode vote endorse 7c41d0e9")
@click.argument("amendment")
def endorse(state: CliContext, amendment: str) -> None:
    """Support an AMENDMENT that `coopnode vote show` lists.

    This cannot be undone, but does not commit you to vote for the proposal.
    """
    _print_update(state.execute_and_broadcast(rpc_schemas.EndorseAmendment(amendment)), "endorsement")


@define_command("nominate", "coopnode vote nominate c07d15aa Carl")
@click.argument("proposal")
@click.argument("member")
def nominate(state: CliContext, proposal: str, member: str) -> None:
    """Nominate MEMBER, or yourself, in an election before voting opens."""
    _print_update(state.execute_and_broadcast(rpc_schemas.NominateCandidate(proposal, member)), "nomination")


@define_command("accept", "coopnode vote accept c07d15aa")
@click.argument("proposal")
def accept(state: CliContext, proposal: str) -> None:
    """Accept your nomination. Without this, you cannot be elected."""
    _print_update(state.execute_and_broadcast(rpc_schemas.AnswerNomination(proposal, accept=True)), "acceptance")


@define_command("decline", "coopnode vote decline c07d15aa")
@click.argument("proposal")
def decline(state: CliContext, proposal: str) -> None:
    """Decline your nomination. This is final."""
    _print_update(state.execute_and_broadcast(rpc_schemas.AnswerNomination(proposal, accept=False)), "refusal")


@click.group()
@with_examples("coopnode vote proxy give Anna --for 30d", "coopnode vote proxy show")
def proxy() -> None:
    """Let another member vote for you while you are away."""


@add_command(proxy, "give", "coopnode vote proxy give Anna --for 30d")
@click.argument("member")
@click.option("--for", "duration", metavar="TIME", default="30d", show_default=True, help="Duration, up to 1y.")
def give_proxy(state: CliContext, member: str, duration: str) -> None:
    """Give MEMBER your proxy.

    In every poll that closes within the duration and is not secret, their ballot also counts for you, unless you vote
    yourself.
    """
    request = rpc_schemas.GiveProxy(member, governance_parsing.parse_duration(duration))
    _print_proxies(state.execute_and_broadcast(request))


def _print_update(result: ProposalView, action: str) -> None:
    output.exit_if_json(result)
    output.print_line(f"Submitted your {action} for '{result.title}'. The co-op usually records it within seconds.")
    # Only amendments show before they are recorded. Otherwise the proposal would appear to contradict the line above.
    if action in ("amendment", "endorsement"):
        output.print_line(describe_stage(result))
        print_procedure(result)


def _print_proxies(result: rpc_schemas.ProxyOverview) -> None:
    output.exit_if_json(result)
    output.print_lines(result.lines)


VOTE_COMMANDS = (withdraw, amend, endorse, nominate, accept, decline, proxy)


add_operation(proxy, rpc_schemas.GetProxies, _print_proxies, "coopnode vote proxy show")
add_operation(proxy, rpc_schemas.RevokeProxy, _print_proxies, "coopnode vote proxy revoke", broadcast=True)
