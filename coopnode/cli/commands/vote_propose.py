"""The `coopnode vote propose` command. The node validates proposals before signing them."""

from __future__ import annotations

import time
from collections.abc import Iterable
from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.commands.vote_output import print_effect, print_poll_status
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json
from coopnode.governance import parsing as governance_parsing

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


@click.command()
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
@click.option("--recall", metavar="MEMBER", help="Remove a member from office.")
@click.option("--office", metavar="OFFICE", help="With --recall: the office, if the member holds several.")
@click.option("--spend", nargs=2, metavar="AMOUNT CURRENCY", help="Spend co-op funds: 500.00 EUR.")
@click.option("--to", metavar="RECIPIENT", help="With --spend: recipient or purpose.")
@click.option("--admit", metavar="NAME", help="Admit an applicant (`coopnode coop applications`).")
@click.option("--suspend", metavar="MEMBER", help="Suspend a member's vote and listings.")
@click.option("--for", "for_", metavar="TIME", help="With --suspend: duration, such as 30d.")
@click.option("--expel", metavar="MEMBER", help="Expel a member. They can respond first and can appeal.")
@click.option("--appeal", is_flag=True, help="Appeal your own expulsion.")
@click.option("--reinstate", metavar="MEMBER", help="End a suspension or readmit a former member.")
@click.option(
    "--rekey", metavar="LINE", help="Assign a new key to a member who lost all keys (`coopnode key recover`)."
)
@click.option(
    "--rule",
    metavar="CLASS",
    type=click.Choice(DECISION_CLASSES),
    help=f"Change the rule for a decision class: {', '.join(DECISION_CLASSES)}.",
)
@click.option("--notice", metavar="TIME", help="With --rule: discussion period before voting starts.")
@click.option("--window", metavar="TIME", help="With --rule: minimum voting period.")
@click.option("--quorum", metavar="PERCENT", help="With --rule: required turnout.")
@click.option(
    "--threshold", metavar="PERCENT", help="With --rule: required share of yes votes; 50 means more than half."
)
@click.option("--timelock", metavar="TIME", help="With --rule: delay until the decision takes effect.")
@click.option(
    "--option", "options", multiple=True, metavar="TEXT", help="An option for a multiple-choice poll. Repeatable."
)
@click.option(
    "--method", type=click.Choice(VOTING_METHODS), help="Voting method. Default: approval, or ranked for elections."
)
@click.option("--seats", type=click.IntRange(1, 32), help="Number of winners.")
@click.option("--closes", metavar="TIME", help="Voting period, if longer than the rule requires: 20s, 12h, 14d.")
@click.option("--hidden", is_flag=True, help="Hide results until the poll closes.")
@click.option("--review", metavar="TIME", help="Time until the decision should be reviewed, such as 1y.")
@json_option
@with_examples(
    "coopnode vote propose 'Open on Mondays?'",
    "coopnode vote propose 'Our fee for next year' --median fee",
    "coopnode vote propose 'New board' --elect board --candidate Anna --candidate Bert --seats 1",
    "coopnode vote propose 'Van' --spend 500.00 EUR --to 'Valley Garage'",
    "coopnode vote propose 'Logo' --option Tree --option Bridge --method approval",
)
@pass_state
def propose(
    state: CliContext, /, title: str, *, text: str, closes: str | None, review: str | None, as_json: bool, **given: Any
) -> None:
    """Submit the proposal TITLE to the members.

    A proposal is either a resolution or a change that takes effect automatically once passed. The co-op's rules
    (`coopnode policy`) set the discussion period, voting period and required majority.
    """
    if not title.strip():
        raise InvalidInputError("A proposal needs a title: the question that members vote on.")
    response = state.call_and_broadcast(
        "vote.propose",
        title=title,
        text=text,
        effect=_build_effect(given),
        method=given["method"] or "",
        options=list(given["options"]),
        seats=given["seats"] or 0,
        window_ms=0 if closes is None else governance_parsing.parse_duration(closes),
        hidden=given["hidden"],
        review_ms=0 if review is None else int(time.time() * 1000) + governance_parsing.parse_duration(review),
    )
    if as_json:
        output.print_json(response)
        return
    output.print_line(f"Proposed: {response['title']}")
    print_effect(response)
    if given["rekey"] is not None:
        output.print_line(
            "The creator of this line will control that member's listings, orders and vote. Do not trust a "
            "message: visit or call the member and have them read the fingerprint to you."
        )
    print_poll_status(response)
    output.print_line("Proposal ID:")
    output.print_line(response["id"])


def _build_effect(options: Json) -> Json:
    """Build the proposal's effect. Raises InvalidInputError for conflicting or incomplete options."""
    effects = [effect for effect in _iter_effects(options) if effect is not None]
    if len(effects) > 1:
        raise InvalidInputError("A proposal can have only one effect. Submit a separate proposal for each.")
    effect = effects[0] if effects else {"kind": "resolve"}
    if options["options"] and effect["kind"] == "elect":
        raise InvalidInputError("--option cannot be used in an election: the candidates are the options.")
    for kind, names in DEPENDENT_OPTIONS.items():
        for name in names:
            if options[name] and effect["kind"] != kind:
                raise InvalidInputError(
                    "--{s} requires --{kind}.", s=name.strip("_").removesuffix("s"), kind=kind.removeprefix("set_")
                )
    return effect


DEPENDENT_OPTIONS = {
    "elect": ("candidates", "term"),
    "recall": ("office",),
    "spend": ("to",),
    "suspend": ("for_",),
    "set_rule": ("notice", "window", "quorum", "threshold", "timelock"),
}
"""Options that are only valid together with a given effect."""


def _iter_effects(options: Json) -> Iterable[Json | None]:
    if options["set_"] is not None:
        name, separator, value = options["set_"].partition("=")
        if not separator or not name.strip():
            raise InvalidInputError("Use --set NAME=VALUE, such as --set fee=1.5%. `coopnode policy` lists the names.")
        yield {"kind": "set_parameter", "name": name.strip(), "value": value.strip()}
    if options["median"] is not None:
        yield {"kind": "set_by_median", "name": options["median"]}
    if options["elect"] is not None:
        if not options["candidates"]:
            raise InvalidInputError("An election needs candidates: add --candidate NAME for each.")
        term_ms = governance_parsing.parse_duration(options["term"] or DEFAULT_TERM)
        yield {
            "kind": "elect",
            "office": options["elect"],
            "candidates": list(options["candidates"]),
            "term_ms": term_ms,
        }
    if options["recall"] is not None:
        yield {"kind": "recall", "member": options["recall"]} | (
            {"office": options["office"]} if options["office"] else {}
        )
    if options["spend"] is not None:
        yield _build_spend_effect(options["spend"], options["to"])
    if options["admit"] is not None:
        yield {"kind": "admit", "application": options["admit"]}
    if options["suspend"] is not None:
        if options["for_"] is None:
            raise InvalidInputError("--suspend requires a duration of up to 180 days, such as --for 30d.")
        yield {
            "kind": "suspend",
            "member": options["suspend"],
            "for_ms": governance_parsing.parse_duration(options["for_"]),
        }
    if options["expel"] is not None:
        yield {"kind": "expel", "member": options["expel"]}
    if options["appeal"]:
        yield {"kind": "appeal"}
    if options["reinstate"] is not None:
        yield {"kind": "reinstate", "member": options["reinstate"]}
    if options["rekey"] is not None:
        yield {"kind": "rekey", "statement": options["rekey"]}
    if options["rule"] is not None:
        yield _build_rule_effect(options)


def _build_spend_effect(money: tuple[str, str], recipient: str | None) -> Json:
    from coopnode.common.errors import ParseError
    from coopnode.common.money import parse_price

    amount, currency = money
    if len(currency) != 3 or not currency.isascii() or not currency.isalpha():
        raise InvalidInputError(
            "'{currency}' is not a three-letter currency code. Example: --spend 500.00 EUR.", currency=currency
        )
    if recipient is None:
        raise InvalidInputError("--spend requires a recipient or purpose, such as --to 'Valley Garage'.")
    try:
        amount_minor = parse_price(amount, currency.upper())
    except ParseError as error:
        raise InvalidInputError("Invalid amount: {reason}.", reason=error) from error
    return {"kind": "spend", "amount_minor": amount_minor, "currency": currency.upper(), "to": recipient}


def _build_rule_effect(options: Json) -> Json:
    """Build a rule change containing only the specified fields."""
    changes = {
        f"{name}_ms": governance_parsing.parse_duration(options[name])
        for name in ("notice", "window", "timelock")
        if options[name]
    }
    changes |= {
        f"{name}_bp": governance_parsing.parse_percentage(options[name])
        for name in ("quorum", "threshold")
        if options[name]
    }
    if not changes:
        raise InvalidInputError(
            "--rule requires at least one of --notice, --window, --quorum, --threshold or --timelock."
        )
    return {"kind": "set_rule", "decision": options["rule"], "rule": changes}
