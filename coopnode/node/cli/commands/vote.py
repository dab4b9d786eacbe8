"""The `coopnode vote` commands. Tallies are computed by the node; `propose` is in `vote_propose`."""

from __future__ import annotations

import math
import re
import shlex
import sys
from pathlib import Path

import click
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.cli import output
from coopnode.node.cli.commands import vote_output
from coopnode.node.cli.commands.vote_propose import ProposeCommand, propose
from coopnode.node.cli.context import CliContext, add_command, define_command, is_interactive, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.rpc_client import RpcClient, poll
from coopnode.node.governance import parsing as governance_parsing
from coopnode.node.governance import rpc_schemas
from coopnode.node.governance.procedure import rpc_schemas as procedure_schemas
from coopnode.node.governance.rpc_schemas import ProposalView
from coopnode.node.governance.schemas import ProposalSchema

STATE_LABELS = {
    "proposed": "proposed",
    "notice": "discussion",
    "open": "open",
    "counting": "counting",
    "passed": "passed",
    "enacted": "in effect",
    "superseded": "superseded",
    "expired": "expired",
    "rejected": "not passed",
    "no_quorum": "no quorum",
    "void": "void",
    "withdrawn": "withdrawn",
}
PENDING_STATES = {
    "open": ("proposed", "notice"),
    "decided": ("proposed", "notice", "open", "counting"),
    "enacted": ("proposed", "notice", "open", "counting", "passed"),
}
"""For each goal of `vote wait`, the states that come before it."""
ARRIVAL_TIMEOUT_S = 60
"""How long a proposal may take to reach this node before its ID counts as mistyped."""


@click.group()
@with_examples("coopnode vote list", "coopnode vote cast 3f2a91c0 yes")
def vote() -> None:
    """Propose, discuss and vote on decisions."""


@add_command(vote, "list", "", "--all")
@click.option("--all", "include_all", is_flag=True, help="Include finished proposals.")
def list_votes(state: CliContext, *, include_all: bool) -> None:
    """List active proposals. A star marks those awaiting you."""
    _print_proposals(state.execute(rpc_schemas.ListProposals()), include_finished=include_all)


def _format_row(entry: ProposalSchema, awaiting_ids: set[str]) -> tuple[str, ...]:
    until = {
        "notice": entry.opens_ms,
        "open": entry.closes_ms,
        "counting": entry.closes_ms,
        "passed": entry.enact_ms,
    }.get(entry.state)
    tally = entry.tally
    voted = f"{tally.voters:,} of {tally.eligible:,}" if tally else ""
    star = "*" if entry.id in awaiting_ids else ""
    deadline = vote_output.format_deadline(entry, until) if until else ""
    return star, entry.id[: vote_output.SHORT_ID_LENGTH], entry.title, _format_state(entry), deadline, voted


def _format_state(entry: ProposalSchema) -> str:
    if not entry.superseded_by or entry.state not in ("enacted", "superseded"):
        return STATE_LABELS[entry.state]
    later_ids = ", ".join(later.id[: vote_output.SHORT_ID_LENGTH] for later in entry.superseded_by)
    return f"{'partly ' if entry.state == 'enacted' else ''}superseded by {later_ids}"


def _format_summary(visible: int, finished: int, awaiting: int) -> str:
    parts = [f"{output.pluralize(visible, 'proposal')}."]
    if finished:
        parts.append(f"{finished:,} more {'is' if finished == 1 else 'are'} finished: `coopnode vote list --all`.")
    if awaiting:
        parts.append(f"{output.pluralize(awaiting, 'vote')} {'awaits' if awaiting == 1 else 'await'} your ballot.")
    return " ".join(parts)


@add_command(vote, "show", "3f2a91c0")
@click.argument("proposal", required=False)
def show_vote(state: CliContext, proposal: str | None) -> None:
    """Show a proposal with its tally, ballots and comments.

    PROPOSAL is an ID prefix. Without it, this is the same as `coopnode vote list`.
    """
    if proposal is None:
        _print_proposals(state.execute(rpc_schemas.ListProposals()), include_finished=False)
        return
    result = state.execute(rpc_schemas.GetProposal(proposal))
    output.exit_if_json(result)
    output.print_line(result.title)
    output.print_line(
        f"Proposed by {result.proposer_name} on {output.format_time(result.updated_at_ms)}. ID: {result.id}"
    )
    vote_output.print_effect(result)
    vote_output.print_warnings(state, result)
    if result.text:
        output.print_line()
        output.print_line(result.text, multiline=True)
    output.print_line()
    vote_output.print_poll_status(result)
    vote_output.print_stall(state, result)
    vote_output.print_procedure(result)
    for number, option in enumerate(() if result.procedure.candidates else result.options, 1):
        output.print_line(f"  {number}  {option}")
    output.print_line(result.own_ballot.text)
    if result.can_appeal:
        output.print_line("You can appeal until it takes effect: coopnode vote propose 'Why I should stay' --appeal")
    ballots = [
        (entry.name, entry.choice, f"(by proxy, cast by {entry.proxy_holder})" if entry.proxy_holder else entry.reason)
        for entry in result.ballots
    ]
    if ballots:
        output.print_line()
        output.print_table(("member", "ballot", "reason"), ballots)
    for entry in result.comments:
        output.print_line()
        output.print_line(f"{entry.name}, {output.format_time(entry.updated_at_ms)}:")
        output.print_line(entry.text, multiline=True)
    if result.outcome:
        output.print_line()
        output.print_line(f"Outcome, according to {result.outcome.name}:")
        output.print_line(result.outcome.text, multiline=True)


@add_command(vote, "wait", "3f2a91c0", "3f2a91c0 --until enacted --timeout 600")
@click.argument("proposal")
@click.option(
    "--until", "goal", type=click.Choice(list(PENDING_STATES)), default="decided", show_default=True, help="The stage."
)
@click.option("--timeout", "timeout_s", type=click.FloatRange(min=0), metavar="SECONDS", help="Maximum time to wait.")
def wait_for_vote(state: CliContext, proposal: str, goal: str, timeout_s: float | None) -> None:
    """Wait until PROPOSAL is open, decided or in effect.

    Exits with code 1 if the time is up, or if the proposal can no longer reach that stage.
    """
    with state.open_client() as client:
        if not client.is_running:
            raise NodeError("The node is not running. Start it with `coopnode run`.")
        result = _wait_for_stage(client, proposal, goal, math.inf if timeout_s is None else timeout_s)
    outcome = f"'{result.title}': {STATE_LABELS[result.state]}."
    if goal not in ("decided", result.state):
        raise NodeError("{outcome} It can no longer become {goal}.", outcome=outcome, goal=goal)
    output.exit_if_json(result)
    output.print_line(outcome)


def _wait_for_stage(client: RpcClient, proposal: str, goal: str, timeout_s: float) -> ProposalView:
    is_id = re.fullmatch("[0-9a-f]{1,64}", proposal.strip().lower())
    arrival_timeout_s = min(timeout_s, ARRIVAL_TIMEOUT_S) if is_id else 0
    for attempt, waited_s in enumerate(poll(timeout_s)):
        try:
            result = client.execute(rpc_schemas.GetProposal(proposal))
        except NodeError as error:
            if error.code != "not_found" or waited_s >= arrival_timeout_s:
                raise
            if attempt == 0:
                output.print_note(
                    f"No proposal ID starts with '{proposal}' yet. Waiting up to {arrival_timeout_s:g} s for it."
                )
            continue
        if result.state not in PENDING_STATES[goal]:
            return result
    raise NodeError("The proposal is not {goal} yet. See `coopnode vote show {id}`.", goal=goal, id=proposal)


@add_command(
    vote,
    "cast",
    "3f2a91c0 yes --reason 'More customers'",
    "81b6e2d4 1.5%",
    "c07d15aa 'Anna > Carl > Bert'",
    "c07d15aa 'Anna > no'",
    "5e90f3b1 Anna=5 Bert=2",
)
@click.argument("proposal")
@click.argument("choice", nargs=-1, required=True)
@click.option("--reason", default="", help="Your reason, visible to those who see your ballot.")
@click.option("--final", "is_final", is_flag=True, help="Agree to end the vote as soon as every ballot is final.")
def cast_ballot(state: CliContext, proposal: str, choice: tuple[str, ...], reason: str, *, is_final: bool) -> None:
    """Cast or change your ballot on PROPOSAL.

    CHOICE is yes, no or abstain; a number such as 1.5%; or option names or numbers, either ranked with '>' or each with
    its points. In an election, no is a vote against all candidates, and can also end a ranking.

    If every voter makes the same choice in an open ballot, the vote ends at once, even during the discussion period.

    Unless the vote is secret, all members see your ballot; the public sees only totals, unless the charter chooses full
    publicity. The command waits a few seconds for the tellers to confirm yours.
    """
    if is_interactive():
        secrecy = state.execute(rpc_schemas.GetProposal(proposal)).secrecy
        if secrecy.text and not secrecy.is_secret:
            click.confirm(f"{secrecy.text}\nCast an open ballot?", abort=True, err=True)
    result = state.execute_and_broadcast(rpc_schemas.CastBallot(proposal, " ".join(choice), reason, is_final))
    result = replace(result, own_ballot=state.execute(rpc_schemas.ConfirmBallot(result.id)))
    output.exit_if_json(result)
    output.print_line(f"Your ballot on '{result.title}': {result.choice_text}.")
    if result.is_secret:
        output.print_line("It is encrypted, and your node keeps no record of your choice. Your shell history may.")
    else:
        output.print_line(
            "Anyone on the internet can see your name, your vote and your reason."
            if result.is_public
            else "All members can see it, including non-voting associates and those who join later. The public sees "
            "only the totals."
        )
    output.print_line(result.own_ballot.text)
    if result.tally is not None:
        output.print_line(f"{vote_output.describe_stage(result)} {result.tally.turnout}.")
    vote_output.print_warnings(state, result)


@add_command(vote, "export", "3f2a91c0", "3f2a91c0 --dir fee-vote")
@click.argument("proposal")
@click.option(
    "--dir",
    "directory",
    type=click.Path(file_okay=False, path_type=Path),
    help="Directory for the archive, created if needed. Default: vote-ID.",
)
def export_vote(state: CliContext, proposal: str, directory: Path | None) -> None:
    """Export a secret vote for independent verification.

    Writes the key generation, encrypted ballots and decryption of PROPOSAL as a Belenios archive, which names nobody.
    Check it with `belenios-tool election verify`, version 3.
    """
    result = state.execute(rpc_schemas.ExportSecretPoll(proposal))
    directory = directory or Path(f"vote-{proposal[: vote_output.SHORT_ID_LENGTH]}")
    directory.mkdir(parents=True, exist_ok=True)
    path = directory / result.file_name
    if any(other != path for other in directory.glob("*.bel")):
        raise InvalidInputError(
            "{directory} holds another vote's archive, and Belenios needs a directory for each. Choose another --dir.",
            directory=str(directory),
        )
    path.write_bytes(result.archive)
    output.exit_if_json({"path": str(path), "fingerprint": result.fingerprint})
    output.print_line(f"Wrote {path}. Election fingerprint: {result.fingerprint}")
    output.print_line(
        "The fingerprint identifies this vote's question and key. Every member's export has the same one."
    )
    output.print_line(f"Verify it with: belenios-tool election verify --dir {shlex.quote(str(directory))}")


@add_command(vote, "remind", "", "--ics votes.ics")
@click.option(
    "--ics",
    type=click.Path(dir_okay=False, allow_dash=True),
    help="Write all dates to a calendar file; - for standard output.",
)
def remind(state: CliContext, ics: str | None) -> None:
    """List the polls awaiting your ballot.

    Exits with code 1 if there are any. Otherwise exits with 0 and prints nothing in a pipe, so cron only sends an email
    when there is something to do.
    """
    if ics is not None:
        _write_calendar(state, ics)
        return
    awaiting = state.execute(rpc_schemas.ListProposals()).awaiting_ballot
    output.exit_if_json({"awaiting_ballot": awaiting}, has_failed=bool(awaiting))
    for entry in awaiting:
        deadline = vote_output.format_deadline(entry, entry.closes_ms)
        output.print_line(f"'{entry.title}' is awaiting your ballot until {deadline}:")
        output.print_line(f"  coopnode vote cast {entry.id[: vote_output.SHORT_ID_LENGTH]} ...")
    if awaiting:
        raise click.exceptions.Exit(1)
    if sys.stdout.isatty():
        output.print_line("No polls are awaiting your ballot.")


def _print_proposals(result: rpc_schemas.ProposalList, *, include_finished: bool) -> None:
    output.exit_if_json(result)
    awaiting_ids = {entry.id for entry in result.awaiting_ballot}
    proposals = result.proposals
    visible = [
        entry
        for entry in proposals
        if include_finished or entry.state in ("proposed", "notice", "open", "counting", "passed")
    ]
    if visible:
        output.print_table(
            ("", "id", "title", "state", "until", ">voted"), [_format_row(entry, awaiting_ids) for entry in visible]
        )
    output.print_line(_format_summary(len(visible), len(proposals) - len(visible), len(awaiting_ids)))


@click.pass_obj
def _print_seconded(state: CliContext, result: rpc_schemas.ProposalView) -> None:
    output.print_line(f"You have seconded '{result.title}'.")
    output.print_line(vote_output.describe_stage(result))
    vote_output.print_stall(state, result)


def _print_commented(result: rpc_schemas.ProposalView) -> None:
    output.print_line(f"Posted comment {len(result.comments)} on '{result.title}'.")


def _write_calendar(state: CliContext, path: str) -> None:
    result = state.execute(rpc_schemas.ExportVoteCalendar())
    if path == "-":
        click.echo(result.calendar.encode(), nl=False)
        return
    Path(path).write_bytes(result.calendar.encode())
    output.exit_if_json({"path": path, "event_count": result.event_count})
    output.print_note(
        f"Wrote the dates of {output.pluralize(result.event_count, 'vote')} to {path}. Open it with your calendar app."
    )


@add_command(vote, "withdraw", "3f2a91c0")
@click.argument("proposal")
def withdraw(state: CliContext, proposal: str) -> None:
    """Withdraw your PROPOSAL.

    This is possible until voting opens, unless a majority has amended the proposal. Under rules version 2, the payee
    of a spending proposal can withdraw it until voting closes.
    """
    _print_update(state.execute_and_broadcast(procedure_schemas.WithdrawProposal(proposal)), "withdrawal")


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
    request = procedure_schemas.AmendProposal(proposal, title, text, options or None, seats, changed)
    _print_update(state.execute_and_broadcast(request), "amendment")


@add_command(vote, "endorse", "7c41d0e9")
@click.argument("amendment")
def endorse(state: CliContext, amendment: str) -> None:
    """Support an AMENDMENT that `coopnode vote show` lists.

    This cannot be undone, but does not commit you to vote for the proposal.
    """
    _print_update(state.execute_and_broadcast(procedure_schemas.EndorseAmendment(amendment)), "endorsement")


@add_command(vote, "nominate", "c07d15aa Carl")
@click.argument("proposal")
@click.argument("member")
def nominate(state: CliContext, proposal: str, member: str) -> None:
    """Nominate MEMBER, or yourself, in an election before voting opens."""
    _print_update(state.execute_and_broadcast(procedure_schemas.NominateCandidate(proposal, member)), "nomination")


@add_command(vote, "accept", "c07d15aa")
@click.argument("proposal")
def accept(state: CliContext, proposal: str) -> None:
    """Accept your nomination. Without this, you cannot be elected."""
    _print_update(state.execute_and_broadcast(procedure_schemas.AnswerNomination(proposal, accept=True)), "acceptance")


@add_command(vote, "decline", "c07d15aa")
@click.argument("proposal")
def decline(state: CliContext, proposal: str) -> None:
    """Decline your nomination. This is final."""
    _print_update(state.execute_and_broadcast(procedure_schemas.AnswerNomination(proposal, accept=False)), "refusal")


@vote.group()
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
    request = procedure_schemas.GiveProxy(member, governance_parsing.parse_duration(duration))
    _print_proxies(state.execute_and_broadcast(request))


def _print_update(result: ProposalView, action: str) -> None:
    output.exit_if_json(result)
    output.print_line(f"Submitted your {action} for '{result.title}'. The co-op usually records it within seconds.")
    # Only amendments show before they are recorded. Otherwise the proposal would appear to contradict the line above.
    if action in ("amendment", "endorsement"):
        output.print_line(vote_output.describe_stage(result))
        vote_output.print_procedure(result)


def _print_proxies(result: procedure_schemas.ProxyOverview) -> None:
    output.exit_if_json(result)
    output.print_lines(result.lines)


vote.add_command(propose)
vote.add_command(amend)


add_operation(proxy, procedure_schemas.GetProxies, _print_proxies, "coopnode vote proxy show")
add_operation(proxy, procedure_schemas.RevokeProxy, _print_proxies, "coopnode vote proxy revoke", broadcast=True)


add_operation(vote, rpc_schemas.SecondProposal, _print_seconded, "3f2a91c0", broadcast=True)
add_operation(
    vote, rpc_schemas.CommentOnProposal, _print_commented, "3f2a91c0 'Who would open the shop?'", broadcast=True
)
add_operation(
    vote,
    rpc_schemas.ConcludeProposal,
    "Published the outcome of '{result.title}'.",
    "3f2a91c0 'We open on Mondays from May on; Anna has the key.'",
    broadcast=True,
)
