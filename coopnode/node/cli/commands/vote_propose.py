"""The `coopnode vote propose` command. The node validates proposals before signing them."""

from __future__ import annotations

import time
from collections.abc import Iterable
from dataclasses import asdict, dataclass
from typing import Any

import click

from coopnode.common.errors import InvalidInputError
from coopnode.node.cli import output
from coopnode.node.cli.commands.vote_output import (
    print_effect,
    print_poll_status,
    print_procedure,
    print_stall,
    print_warnings,
)
from coopnode.node.cli.context import CliContext, define_command
from coopnode.node.governance import parsing as governance_parsing
from coopnode.node.governance import rpc_schemas

DECISION_CLASSES = (
    "ordinary",
    "number",
    "spending",
    "admission",
    "suspension",
    "expulsion",
    "appeal",
    "charter",
    "election",
    "recall",
)
VOTING_METHODS = ("approval", "score", "star", "ranked")
DEFAULT_TERM = "1y"


@dataclass(frozen=True, slots=True)
class EffectOptions:
    """The command-line options that describe a proposal's effect."""

    set_: str | None
    median: str | None
    elect: str | None
    candidates: tuple[str, ...]
    term: str | None
    replace: bool | None
    recall: str | None
    office: str | None
    spend: tuple[str, str] | None
    to: str | None
    payee: str | None
    admit: str | None
    suspend: str | None
    for_: str | None
    expel: str | None
    appeal: bool
    reinstate: str | None
    rekey: str | None
    rule: str | None
    notice: str | None
    window: str | None
    quorum: str | None
    threshold: str | None
    timelock: str | None


class ProposeCommand(click.Command):
    """Rejects a repeated option, of which click would silently use only the last value."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the arguments. Raises InvalidInputError if an option that takes one value is repeated."""
        _values, _rest, parameters = self.make_parser(ctx).parse_args(list(args))
        for parameter in parameters:
            if not parameter.multiple and parameters.count(parameter) > 1 and not ctx.resilient_parsing:
                raise InvalidInputError(
                    "{option} can be given only once. Submit a separate proposal for each change.",
                    option=parameter.opts[0],
                )
        return super().parse_args(ctx, args)


@define_command(
    "propose",
    "coopnode vote propose 'Open on Mondays?'",
    "coopnode vote propose 'Our fee for next year' --median fee --secret",
    "coopnode vote propose 'New board' --elect board --candidate Anna --candidate Bert --seats 1",
    "coopnode vote propose 'Van' --spend 500.00 EUR --to 'Valley Garage'",
    "coopnode vote propose 'Logo' --option Tree --option Bridge --method approval",
    cls=ProposeCommand,
)
@click.argument("title")
@click.option("--text", default="", help="Full description.")
@click.option(
    "--set",
    "set_",
    metavar="NAME=VALUE",
    help="Set a policy parameter: fee=1.5%, seconders=2, criterion_local='Is it ...?'",
)
@click.option("--median", metavar="NAME", help="Set a numeric parameter, such as fee, to the median of all ballots.")
@click.option("--elect", metavar="OFFICE", help="Hold an election for an office: tellers, board, ...")
@click.option(
    "--candidate", "candidates", multiple=True, metavar="MEMBER", help="With --elect: a candidate. Repeatable."
)
@click.option("--term", metavar="TIME", help=f"With --elect: length of the term. Default: {DEFAULT_TERM}.")
@click.option(
    "--replace/--no-replace",
    default=None,
    help="With --elect: end the holders' terms. Default: if all seats are filled.",
)
@click.option("--recall", metavar="MEMBER", help="Remove a member from office.")
@click.option("--office", metavar="OFFICE", help="With --recall: the office, if the member holds several.")
@click.option("--spend", nargs=2, metavar="AMOUNT CURRENCY", help="Spend co-op funds: 500.00 EUR.")
@click.option("--to", metavar="RECIPIENT", help="With --spend: recipient or purpose.")
@click.option("--payee", metavar="MEMBER", help="With --spend: the member who receives the money and is recused.")
@click.option("--admit", metavar="NAME", help="Admit an applicant (`coopnode coop applications`).")
@click.option("--suspend", metavar="MEMBER", help="Suspend a member's vote and listings.")
@click.option("--for", "for_", metavar="TIME", help="With --suspend: duration, such as 30d.")
@click.option("--expel", metavar="MEMBER", help="Expel a member. They can respond first and can appeal.")
@click.option("--appeal", is_flag=True, help="Appeal your own expulsion.")
@click.option("--reinstate", metavar="MEMBER", help="End a suspension or hold, or readmit a former member.")
@click.option("--rekey", metavar="LINE", help="Assign a new key to a member who lost all keys (`coopnode recover`).")
@click.option(
    "--rule",
    metavar="CLASS",
    type=click.Choice(DECISION_CLASSES),
    help=f"Change the rule for a decision class: {', '.join(DECISION_CLASSES)}.",
)
@click.option("--notice", metavar="TIME", help="With --rule: discussion period before voting starts.")
@click.option("--window", metavar="TIME", help="With --rule: minimum voting period.")
@click.option("--quorum", metavar="SHARE", help="With --rule: required turnout, such as 1/3 or 25%.")
@click.option(
    "--threshold",
    metavar="SHARE",
    help="With --rule: required share of yes votes, such as 2/3; 50% means more than half.",
)
@click.option("--timelock", metavar="TIME", help="With --rule: waiting time between the result and its taking effect.")
@click.option(
    "--option", "options", multiple=True, metavar="TEXT", help="An option for a multiple-choice poll. Repeatable."
)
@click.option(
    "--method",
    type=click.Choice(VOTING_METHODS),
    help="Voters tick options (approval), give each 0 to 5 points (score), give points followed by a runoff between "
    "the top two (star), or put them in order (ranked). Default: approval, or ranked for open elections.",
)
@click.option("--seats", type=click.IntRange(1, 32), help="Number of winners.")
@click.option(
    "--opens",
    metavar="WHEN",
    default="",
    help="Start of voting: '2027-03-14 18:00 Europe/Berlin', or 10d from now. Default: after the discussion period.",
)
@click.option(
    "--closes",
    metavar="WHEN",
    default="",
    help="End of voting: a date as for --opens, or the voting period, such as 14d. Default: the rule's minimum.",
)
@click.option("--zone", default="", help="Time zone for entering and showing the dates, such as Europe/Berlin.")
@click.option(
    "--secret/--no-secret",
    default=None,
    help="Encrypt the ballots so that only totals are known, or show them. Default: secret if it is about a person.",
)
@click.option("--hidden", is_flag=True, help="Hide results until the poll closes.")
@click.option("--review", metavar="TIME", help="Time until the decision should be reviewed, such as 1y.")
def propose(
    state: CliContext,
    /,
    title: str,
    *,
    text: str,
    options: tuple[str, ...],
    method: str | None,
    seats: int | None,
    opens: str,
    closes: str,
    zone: str,
    secret: bool | None,
    hidden: bool,
    review: str | None,
    **effect_options: Any,
) -> None:
    """Submit the proposal TITLE to the members.

    A proposal is either a resolution or a change that takes effect automatically once passed. The co-op's rules
    (`coopnode policy`) set the discussion period, voting period and required majority.
    """
    effect = _build_effect(EffectOptions(**effect_options))
    request = rpc_schemas.CreateProposal(
        title=title,
        text=text,
        effect=effect,
        method=method or "",
        options=options,
        seats=seats or 0,
        opens=opens,
        closes=closes,
        time_zone=zone,
        secret=secret,
        hidden=hidden,
        review_ms=0 if review is None else int(time.time() * 1000) + governance_parsing.parse_duration(review),
    )
    result = state.execute_and_broadcast(request)
    output.exit_if_json(result)
    output.print_line(f"Proposed: {result.title}")
    print_effect(result)
    if isinstance(effect, rpc_schemas.RekeyEffect):
        output.print_line(
            "The creator of this line will control that member's listings, orders and vote. Do not trust a "
            "message: visit or call the member and have them read the fingerprint to you."
        )
    print_poll_status(result)
    print_stall(state, result)
    print_procedure(result)
    print_warnings(state, result)
    output.print_line("Proposal ID:")
    output.print_line(result.id)


def _build_effect(options: EffectOptions) -> rpc_schemas.ProposalEffect:
    """Build what a proposal does if it passes. Raises InvalidInputError for conflicting or incomplete options."""
    effects = list(_iter_effects(options))
    if len(effects) > 1:
        raise InvalidInputError("A proposal can have only one effect. Submit a separate proposal for each.")
    for required, names in DEPENDENT_OPTIONS.items():
        for name in names:
            if getattr(options, name) and getattr(options, required) is None:
                option = name.strip("_").removesuffix("s")
                raise InvalidInputError("--{option} requires --{required}.", option=option, required=required)
    return effects[0] if effects else rpc_schemas.ResolveEffect()


DEPENDENT_OPTIONS = {
    "elect": ("candidates", "term", "replace"),
    "recall": ("office",),
    "spend": ("to", "payee"),
    "suspend": ("for_",),
    "rule": ("notice", "window", "quorum", "threshold", "timelock"),
}
"""Options that are only valid together with another."""


def _iter_effects(options: EffectOptions) -> Iterable[rpc_schemas.ProposalEffect]:
    if options.set_ is not None:
        name, separator, value = options.set_.partition("=")
        if not separator or not name.strip():
            raise InvalidInputError("Use --set NAME=VALUE, such as --set fee=1.5%. `coopnode policy` lists the names.")
        yield rpc_schemas.SetPolicyEffect(name.strip(), value.strip())
    if options.median is not None:
        yield rpc_schemas.MedianEffect(options.median)
    if options.elect is not None:
        if not options.candidates:
            raise InvalidInputError("An election needs candidates: add --candidate NAME for each.")
        term_ms = governance_parsing.parse_duration(options.term or DEFAULT_TERM)
        yield rpc_schemas.ElectEffect(options.elect, list(options.candidates), term_ms, options.replace)
    if options.recall is not None:
        yield rpc_schemas.RecallEffect(options.recall, options.office or None)
    if options.spend is not None:
        yield _build_spend_effect(options.spend, options.to or options.payee, options.payee)
    if options.admit is not None:
        yield rpc_schemas.AdmitEffect(options.admit)
    if options.suspend is not None:
        if options.for_ is None:
            raise InvalidInputError("--suspend requires a duration of up to 180 days, such as --for 30d.")
        yield rpc_schemas.SuspendEffect(options.suspend, governance_parsing.parse_duration(options.for_))
    if options.expel is not None:
        yield rpc_schemas.ExpelEffect(options.expel)
    if options.appeal:
        yield rpc_schemas.AppealEffect()
    if options.reinstate is not None:
        yield rpc_schemas.ReinstateEffect(options.reinstate)
    if options.rekey is not None:
        yield rpc_schemas.RekeyEffect(options.rekey)
    if options.rule is not None:
        yield rpc_schemas.RuleEffect(options.rule, _parse_rule_changes(options))


def _build_spend_effect(money: tuple[str, str], recipient: str | None, payee: str | None) -> rpc_schemas.SpendEffect:
    from coopnode.common.money import parse_price_input

    amount, currency = money
    if len(currency) != 3 or not currency.isascii() or not currency.isalpha():
        raise InvalidInputError(
            "'{currency}' is not a three-letter currency code. Example: --spend 500.00 EUR.", currency=currency
        )
    if recipient is None:
        raise InvalidInputError("--spend requires a recipient or purpose, such as --to 'Valley Garage'.")
    return rpc_schemas.SpendEffect(parse_price_input(amount, currency.upper()), currency.upper(), recipient, payee)


def _parse_rule_changes(options: EffectOptions) -> rpc_schemas.RuleChanges:
    changes = governance_parsing.parse_rule_changes(asdict(options))
    if not changes:
        raise InvalidInputError(
            "--rule requires at least one of --notice, --window, --quorum, --threshold or --timelock."
        )
    return rpc_schemas.RuleChanges(**changes)
