"""The `coopnode vote propose` command. The node validates proposals before signing them."""

from __future__ import annotations

import time
from collections.abc import Iterable
from typing import Any

import click

from coopnode.cli import output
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
@click.option("--text", default="", help="What it is about, at length.")
@click.option(
    "--set", "set_", metavar="NAME=VALUE", help="Set a value: fee=1.5%, seconders=2, criterion_local='Is it ...?'"
)
@click.option("--median", metavar="NAME", help="Set a number to the median of all ballots: fee.")
@click.option("--elect", metavar="OFFICE", help="Elect the tellers, or to any other office: tellers, board, ...")
@click.option("--candidate", "candidates", multiple=True, metavar="MEMBER", help="With --elect; may be repeated.")
@click.option("--term", metavar="TIME", help=f"With --elect: how long the office is held; {DEFAULT_TERM} without it.")
@click.option("--recall", metavar="MEMBER", help="End the term of somebody who holds an office.")
@click.option("--office", metavar="OFFICE", help="With --recall, for a member with several offices: which.")
@click.option("--spend", nargs=2, metavar="AMOUNT CURRENCY", help="Spend money of the co-op: 500.00 EUR.")
@click.option("--to", metavar="WHOM", help="With --spend: who gets it, or what for.")
@click.option("--admit", metavar="NAME", help="Admit somebody who has applied (`coopnode coop applications`).")
@click.option("--suspend", metavar="MEMBER", help="Take a member's vote and listings away for a while.")
@click.option("--for", "for_", metavar="TIME", help="With --suspend: how long, such as 30d.")
@click.option("--expel", metavar="MEMBER", help="Expel a member. It is heard first, and may appeal.")
@click.option("--appeal", is_flag=True, help="Ask the members to lift your own expulsion.")
@click.option("--reinstate", metavar="MEMBER", help="End a suspension, or take a former member in again.")
@click.option(
    "--rekey", metavar="LINE", help="Give a member that has lost all its keys a new one (`coopnode key regain`)."
)
@click.option(
    "--rule",
    metavar="CLASS",
    type=click.Choice(DECISION_CLASSES),
    help=f"Change how a class is decided: {', '.join(DECISION_CLASSES)}.",
)
@click.option("--notice", metavar="TIME", help="With --rule: time to discuss before voting begins.")
@click.option("--window", metavar="TIME", help="With --rule: how long ballots are taken, at least.")
@click.option("--quorum", metavar="PERCENT", help="With --rule: how many must take part.")
@click.option("--threshold", metavar="PERCENT", help="With --rule: share of yes; 50 is more than half.")
@click.option("--timelock", metavar="TIME", help="With --rule: time from the result until it is in force.")
@click.option(
    "--option", "options", multiple=True, metavar="TEXT", help="A choice, where it is not yes or no; may be repeated."
)
@click.option(
    "--method",
    type=click.Choice(VOTING_METHODS),
    help="How choices are counted; approval without it, ranked for elections.",
)
@click.option("--seats", type=click.IntRange(1, 32), help="How many of the choices win.")
@click.option(
    "--closes", metavar="TIME", help="How long ballots are taken, if longer than the rule says: 20s, 12h, 14d."
)
@click.option("--hidden", is_flag=True, help="Show no count before the poll closes.")
@click.option("--review", metavar="TIME", help="When the members want to look at it again, such as 1y.")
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
        raise InvalidInputError("A proposal needs a title: the question that the members answer.")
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
    from coopnode.cli.commands.vote import (
        print_effect,
        print_poll_status,  # avoids a circular import
    )

    output.print_line(f"Proposed: {response['title']}")
    print_effect(response)
    if given["rekey"] is not None:
        output.print_line(
            "Whoever has made this line will speak for that member: its listings, its orders, its vote. Do not trust a "
            "message: go there or call, and let the member read its number to you."
        )
    print_poll_status(response)
    output.print_line("Its id:")
    output.print_line(response["id"])


def _build_effect(options: Json) -> Json:
    """Build the proposal's effect. Raises InvalidInputError for conflicting or incomplete options."""
    effects = [effect for effect in _iter_effects(options) if effect is not None]
    if len(effects) > 1:
        raise InvalidInputError(
            "A proposal does one thing: make one for each, so that members can decide each for itself."
        )
    effect = effects[0] if effects else {"what": "resolve"}
    if options["options"] and effect["what"] == "elect":
        raise InvalidInputError("In an election the candidates are the choices: leave --option out.")
    for kind, names in DEPENDENT_OPTIONS.items():
        for name in names:
            if options[name] and effect["what"] != kind:
                raise InvalidInputError(
                    f"--{name.strip('_').removesuffix('s')} goes with --{kind}: say both, or neither."
                )
    return effect


DEPENDENT_OPTIONS = {
    "elect": ("candidates", "term"),
    "recall": ("office",),
    "spend": ("to",),
    "suspend": ("for_",),
    "rule": ("notice", "window", "quorum", "threshold", "timelock"),
}
"""Options that are only valid together with a given effect."""


def _iter_effects(options: Json) -> Iterable[Json | None]:
    if options["set_"] is not None:
        name, separator, value = options["set_"].partition("=")
        if not separator or not name.strip():
            raise InvalidInputError(
                "Write --set NAME=VALUE, such as --set fee=1.5%. `coopnode policy` lists the names."
            )
        yield {"what": "set", "name": name.strip(), "value": value.strip()}
    if options["median"] is not None:
        yield {"what": "number", "name": options["median"]}
    if options["elect"] is not None:
        if not options["candidates"]:
            raise InvalidInputError("An election needs candidates: add --candidate NAME for each.")
        term_ms = governance_parsing.parse_duration(options["term"] or DEFAULT_TERM)
        yield {
            "what": "elect",
            "office": options["elect"],
            "candidates": list(options["candidates"]),
            "term_ms": term_ms,
        }
    if options["recall"] is not None:
        yield {"what": "recall", "member": options["recall"]} | (
            {"office": options["office"]} if options["office"] else {}
        )
    if options["spend"] is not None:
        yield _build_spend_effect(options["spend"], options["to"])
    if options["admit"] is not None:
        yield {"what": "admit", "application": options["admit"]}
    if options["suspend"] is not None:
        if options["for_"] is None:
            raise InvalidInputError("Say for how long: add --for 30d. It can be up to 180 days.")
        yield {
            "what": "suspend",
            "member": options["suspend"],
            "for_ms": governance_parsing.parse_duration(options["for_"]),
        }
    if options["expel"] is not None:
        yield {"what": "expel", "member": options["expel"]}
    if options["appeal"]:
        yield {"what": "appeal"}
    if options["reinstate"] is not None:
        yield {"what": "reinstate", "member": options["reinstate"]}
    if options["rekey"] is not None:
        yield {"what": "rekey", "statement": options["rekey"]}
    if options["rule"] is not None:
        yield _build_rule_effect(options)


def _build_spend_effect(money: tuple[str, str], recipient: str | None) -> Json:
    from coopnode.common.errors import ParseError
    from coopnode.common.money import parse_price

    amount, currency = money
    if len(currency) != 3 or not currency.isascii() or not currency.isalpha():
        raise InvalidInputError(f"'{currency}' is not a currency: write --spend 500.00 EUR, with three letters.")
    if recipient is None:
        raise InvalidInputError("Say who gets the money, or what it is for: add --to 'Valley Garage'.")
    try:
        amount_minor = parse_price(amount, currency.upper())
    except ParseError as error:
        raise InvalidInputError(f"This amount cannot be read: {error}.") from error
    return {"what": "spend", "amount_minor": amount_minor, "currency": currency.upper(), "to": recipient}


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
        raise InvalidInputError("Say what shall change: --notice, --window, --quorum, --threshold or --timelock.")
    return {"what": "rule", "decision": options["rule"], "rule": changes}
