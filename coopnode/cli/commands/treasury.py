"""The `coopnode purse` commands: the co-op's treasury."""

from __future__ import annotations

from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples


@click.group("purse")
@with_examples("coopnode purse show 2026", "coopnode purse export --form beancount")
def treasury() -> None:
    """View the co-op's fees, contributions and spending."""


@treasury.command("show")
@click.argument("period", required=False, default="")
@json_option
@with_examples("coopnode purse show", "coopnode purse show 2026-12")
@pass_state
def show_treasury(state: CliContext, period: str, *, as_json: bool) -> None:
    """Show the treasury for a year (2026) or month (2026-12).

    PERIOD defaults to the current year.
    """
    response = state.call("purse.show", period=period)
    if as_json:
        output.print_json(response)
        return
    if not response["is_whole"]:
        output.print_line("This node keeps nothing of the other members, so you see your own part alone.")
    output.print_line(f"The fee is {response['fee_bp'] / 100:g} % of each sale.")
    if not response["currencies"]:
        output.print_line("Nothing was sold and nothing was booked in this time.")
    for entry in response["currencies"]:
        output.print_line()
        _print_currency(entry, response["members"])
    for entry in response["differences"]:
        seller_amount, buyer_amount = ((entry[side] or {"text": "nothing"})["text"] for side in ("sold", "bought"))
        output.print_line(
            f"{entry['seller_name']} says that it sold {seller_amount} to {entry['buyer_name']}, which says "
            f"{buyer_amount}."
        )


def _print_currency(totals: dict[str, Any], members: int) -> None:
    output.print_line(
        f"In the purse: {totals['balance']['text']}. In this time {totals['came_in']['text']} came in, "
        f"and {totals['went_out']['text']} went out."
    )
    if reporting := totals["nodes"]["members"]:
        output.print_line(
            f"{reporting} of {members} members say that their nodes cost {totals['nodes']['month']['text']} a month."
        )
    columns = ("member", ">sold", ">bought", ">fee", ">paid", ">owes", ">would get back")
    names = ("sold", "bought", "fee", "paid", "owes", "refund")
    output.print_table(
        columns, [(row["member_name"], *(row[name]["text"] for name in names)) for row in totals["members"]]
    )
    for row in totals["votes"]:
        output.print_line(
            f"Decided by vote {row['proposal'][:8]}: {row['amount']['text']}, {row['spent']['text']} spent."
        )
    for row in totals["undecided"]:
        output.print_line(f"Not decided by any vote: {row['amount']['text']} to {row['who']} ({row['text']})")


@treasury.command("book")
@click.argument("what", type=click.Choice(["fee", "contribution", "rebate", "spending", "refund", "payment", "payout"]))
@click.argument("amount")
@click.option("--currency", help="Without it that of the settings.")
@click.option("--member", help="Who pays or is paid: a member's id.")
@click.option("--name", help="The same of somebody who is no member.")
@click.option("--for", "period", help="For which month a fee or bill is, or year a refund: 2026-12, or 2026.")
@click.option("--vote", help="The vote that has decided a spending: its id, or how that begins.")
@click.option("--text", help="What it is for.")
@click.option("--day", help="When the money moved, such as 2026-12-31; without it today.")
@click.option("--until", help="So long a giver is named in pages, if the members have voted that.")
@click.option("--link", help="Where the giver's name leads.")
@json_option
@with_examples("coopnode purse book contribution 250 --name 'Mill Street Bakery' --text 'for the market hall'")
@pass_state
def record_entry(state: CliContext, /, what: str, amount: str, *, as_json: bool, **typed: str | None) -> None:
    """Record a journal entry (treasurer only)."""
    fields = {name: text for name, text in typed.items() if text}
    response = state.call("purse.book", what=what, amount=amount, **fields)
    output.print_published(response, "Booked. All members see it.", as_json=as_json)


@treasury.command("bill")
@click.argument("period", required=False, default="")
@click.option("--member", default="", help="Whose: a member's id. Without it your own.")
@click.option("--csv", "as_csv", is_flag=True, help="The bills of all members as a table.")
@json_option
@with_examples("coopnode purse bill", "coopnode purse bill 2026-12 --csv > bills.csv")
@pass_state
def show_statement(state: CliContext, period: str, *, member: str, as_csv: bool, as_json: bool) -> None:
    """Show your monthly statement.

    PERIOD defaults to the last completed month.
    """
    if as_csv:
        click.echo(state.call("purse.bills", period=period)["text"], nl=False)
        return
    response = state.call("purse.bill", period=period, member=member)
    if as_json:
        output.print_json(response)
        return
    month = (
        f"{response['last'] // 100}-{response['last'] % 100:02}" if response["first"] == response["last"] else period
    )
    output.print_line(f"The co-op's bill of {month} for {response['member_name']}")
    if not response["is_whole"]:
        output.print_line("This node keeps nothing of the other members, so you see your own part alone.")
    if not response["is_central"]:
        output.print_line(
            "The members have not voted to pay each other through one bill: new orders are paid by themselves."
        )
    if not response["bills"]:
        output.print_line("Nothing stands on it.")
    for entry in response["bills"]:
        output.print_line()
        _print_statement(entry)
    for entry in response["currencies"]:
        output.print_line()
        rows = [(row["member_name"], row["balance"]["text"], row["open"]["text"]) for row in entry["members"]]
        output.print_table(
            ("member", ">balance", ">still open"), [*rows, ("the co-op's fees", entry["coop"]["text"], "")]
        )
    for entry in response["rests"]:
        output.print_line(
            f"{entry['seller_name']} says that {entry['sold']['text']} go on the bill for what it sold to "
            f"{entry['buyer_name']}, which says {entry['bought']['text']}. Only what both say stands there."
        )


def _print_statement(statement: dict[str, Any]) -> None:
    rows = [(row["member_name"], row["sold"]["text"], row["bought"]["text"]) for row in statement["partners"]]
    output.print_table(("with", ">sold", ">bought"), rows)
    output.print_line(f"Fee: {statement['fee']['text']}")
    minor, text = statement["open"]["minor"], statement["open"]["text"].removeprefix("-")
    if minor:
        output.print_line(f"To get from the co-op: {text}" if minor > 0 else f"To pay to the co-op: {text}")
    else:
        output.print_line("Nothing is open.")


@treasury.command("settle")
@click.argument("member")
@click.argument("period", required=False, default="")
@click.option("--currency", default="", help="Without it that of the settings.")
@json_option
@with_examples("coopnode purse settle 4d6afcfd19b20bc182f89c996e5831fe7844954b 2026-12")
@pass_state
def mark_statement_paid(state: CliContext, member: str, period: str, *, currency: str, as_json: bool) -> None:
    """Mark MEMBER's statement as fully paid (treasurer only)."""
    response = state.call("purse.settle", member=member, period=period, currency=currency)
    output.print_published(response, f"Booked: {response['settled']}. All members see it.", as_json=as_json)


@treasury.command("cost")
@click.argument("amount")
@click.option("--currency", default="", help="Without it that of the settings.")
@click.option("--text", default="", help="What is in it.")
@json_option
@with_examples("coopnode purse cost 6.50 --text 'small server and its domain'", "coopnode purse cost 0")
@pass_state
def report_node_cost(state: CliContext, amount: str, *, currency: str, text: str, as_json: bool) -> None:
    """Report your node's monthly cost; 0 removes the report."""
    response = state.call("purse.cost", amount=amount, currency=currency, text=text)
    message = "Members see it beside what comes in. Nobody else does."
    if not amount.strip("0., "):
        message = "You say nothing of it any more."
    output.print_published(response, message, as_json=as_json)


@treasury.command("export")
@click.argument("period", required=False, default="")
@click.option(
    "--form",
    type=click.Choice(["hledger", "beancount", "csv"]),
    default="hledger",
    show_default=True,
    help="For which program.",
)
@with_examples("coopnode purse export 2026 --form beancount > purse.beancount")
@pass_state
def export_journal(state: CliContext, period: str, *, form: str) -> None:
    """Export the journal for plain-text accounting or as CSV."""
    click.echo(state.call("purse.export", period=period, form=form)["text"], nl=False)
