"""Commands for meeting procedure: withdraw, amend, nominate, resign and vote by proxy."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.commands.vote_output import describe_stage, print_procedure
from coopnode.cli.commands.vote_propose import ProposeCommand
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.governance import parsing as governance_parsing
from coopnode.governance.procedure.rpc_schemas import (
    AmendProposal,
    AnswerNomination,
    EndorseAmendment,
    GetProxies,
    GiveProxy,
    NominateCandidate,
    ProxyOverview,
    ResignOffice,
    RevokeProxy,
    WithdrawProposal,
)
from coopnode.governance.rpc_schemas import ProposalView


def _print_update(result: ProposalView, action: str, *, as_json: bool) -> None:
    if as_json:
        output.print_json(result)
        return
    output.print_line(f"Submitted your {action} for '{result.title}'. The co-op usually records it within seconds.")
    # Only amendments show before they are recorded. Otherwise the proposal would appear to contradict the line above.
    if action in ("amendment", "endorsement"):
        output.print_line(describe_stage(result))
        print_procedure(result)


@click.command()
@click.argument("proposal")
@json_option
@with_examples("coopnode vote withdraw 3f2a91c0")
@pass_state
def withdraw(state: CliContext, proposal: str, *, as_json: bool) -> None:
    """Withdraw your PROPOSAL.

    This is possible until voting opens, unless a majority has amended the proposal.
    """
    _print_update(state.execute_and_broadcast(WithdrawProposal(proposal)), "withdrawal", as_json=as_json)


@click.command(cls=ProposeCommand)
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
@json_option
@with_examples("coopnode vote amend 3f2a91c0 --title 'Open on Tuesdays?'", "coopnode vote amend 81b6e2d4 --amount 400")
@pass_state
def amend(
    state: CliContext,
    /,
    proposal: str,
    *,
    title: str | None,
    text: str | None,
    options: tuple[str, ...],
    seats: int | None,
    as_json: bool,
    **values: str | None,
) -> None:
    """Move an amendment to PROPOSAL before voting opens.

    It is adopted once the proposer or more than half of the voters support it. The discussion period then starts again.
    """
    changed = {name: value for name, value in values.items() if value is not None}
    request = AmendProposal(proposal, title, text, options or None, seats, changed)
    _print_update(state.execute_and_broadcast(request), "amendment", as_json=as_json)


@click.command()
@click.argument("amendment")
@json_option
@with_examples("coopnode vote endorse 7c41d0e9")
@pass_state
def endorse(state: CliContext, amendment: str, *, as_json: bool) -> None:
    """Support an AMENDMENT that `coopnode vote show` lists.

    This cannot be undone, but does not commit you to vote for the proposal.
    """
    _print_update(state.execute_and_broadcast(EndorseAmendment(amendment)), "endorsement", as_json=as_json)


@click.command()
@click.argument("proposal")
@click.argument("member")
@json_option
@with_examples("coopnode vote nominate c07d15aa Carl")
@pass_state
def nominate(state: CliContext, proposal: str, member: str, *, as_json: bool) -> None:
    """Nominate MEMBER, or yourself, in an election before voting opens."""
    _print_update(state.execute_and_broadcast(NominateCandidate(proposal, member)), "nomination", as_json=as_json)


@click.command()
@click.argument("proposal")
@json_option
@with_examples("coopnode vote accept c07d15aa")
@pass_state
def accept(state: CliContext, proposal: str, *, as_json: bool) -> None:
    """Accept your nomination. Without this, you cannot be elected."""
    _print_update(state.execute_and_broadcast(AnswerNomination(proposal, accept=True)), "acceptance", as_json=as_json)


@click.command()
@click.argument("proposal")
@json_option
@with_examples("coopnode vote decline c07d15aa")
@pass_state
def decline(state: CliContext, proposal: str, *, as_json: bool) -> None:
    """Decline your nomination. This is final."""
    _print_update(state.execute_and_broadcast(AnswerNomination(proposal, accept=False)), "refusal", as_json=as_json)


@click.command()
@click.argument("office", required=False)
@json_option
@with_examples("coopnode coop resign", "coopnode coop resign treasurer")
@pass_state
def resign(state: CliContext, office: str | None, *, as_json: bool) -> None:
    """Resign from an elected OFFICE, such as treasurer or tellers."""
    result = state.execute_and_broadcast(ResignOffice(office))
    if as_json:
        output.print_json(result)
    else:
        output.print_line(result.text)


@click.group()
@with_examples("coopnode vote proxy give Anna --for 30d", "coopnode vote proxy show")
def proxy() -> None:
    """Let another member vote for you while you are away."""


def _print_proxies(result: ProxyOverview, *, as_json: bool) -> None:
    if as_json:
        output.print_json(result)
        return
    for line in result.lines:
        output.print_line(line)


@proxy.command("show")
@json_option
@with_examples("coopnode vote proxy show")
@pass_state
def show_proxies(state: CliContext, *, as_json: bool) -> None:
    """Show the proxies that you have given or hold."""
    _print_proxies(state.execute(GetProxies()), as_json=as_json)


@proxy.command("give")
@click.argument("member")
@click.option("--for", "duration", metavar="TIME", default="30d", show_default=True, help="Duration, up to 1y.")
@json_option
@with_examples("coopnode vote proxy give Anna --for 30d")
@pass_state
def give_proxy(state: CliContext, member: str, duration: str, *, as_json: bool) -> None:
    """Give MEMBER your proxy.

    In every poll that closes within the duration and is not secret, their ballot also counts for you, unless you vote
    yourself.
    """
    request = GiveProxy(member, governance_parsing.parse_duration(duration))
    _print_proxies(state.execute_and_broadcast(request), as_json=as_json)


@proxy.command("revoke")
@json_option
@with_examples("coopnode vote proxy revoke")
@pass_state
def revoke_proxy(state: CliContext, *, as_json: bool) -> None:
    """Revoke your proxy, also for the polls that are open now."""
    _print_proxies(state.execute_and_broadcast(RevokeProxy()), as_json=as_json)


VOTE_COMMANDS = (withdraw, amend, endorse, nominate, accept, decline, proxy)
