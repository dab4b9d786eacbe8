"""The `coopnode treasury` commands: the co-op's treasury."""

from __future__ import annotations

from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples


@click.group("treasury")
@with_examples("coopnode treasury show 2026", "coopnode treasury export --format beancount")
def treasury() -> None:
    """View the co-op's fees, contributions and spending."""


@treasury.command("show")
@click.argument("period", required=False, default="")
@json_option
@with_examples("coopnode treasury show", "coopnode treasury show 2026-12")
@pass_state
def show_treasury(state: CliContext, period: str, *, as_json: bool) -> None:
    """Show the treasury for a year (2026) or month (2026-12).

    PERIOD defaults to the current year.
    """
    response = state.call("treasury.show", period=period)
    if as_json:
        output.print_json(response)
        return
    if not response["is_whole"]:
        output.print_line("This node does not replicate other members' data, so only your own figures are shown.")
    output.print_line(f"The fee is {response['fee_bp'] / 100:g} % of each sale.")
    if not response["currencies"]:
        output.print_line("No sales or journal entries in this period.")
    for entry in response["currencies"]:
        output.print_line()
        _print_currency(entry, response["members"])
    for entry in response["differences"]:
        seller_amount, buyer_amount = ((entry[side] or {"text": "nothing"})["text"] for side in ("sold", "bought"))
        output.print_line(
            f"Discrepancy: {entry['seller_name']} reports sales of {seller_amount} to {entry['buyer_name']}, "
            f"who reports {buyer_amount}."
        )


def _print_currency(totals: dict[str, Any], members: int) -> None:
    output.print_line(
        f"Balance: {totals['balance']['text']}. Income in this period: {totals['came_in']['text']}; expenses: "
        f"{totals['went_out']['text']}."
    )
    if reporting := totals["nodes"]["members"]:
        output.print_line(
            f"{reporting} of {members} members report node costs of {totals['nodes']['month']['text']} per month."
        )
    columns = ("member", ">sold", ">bought", ">fee", ">paid", ">owes", ">patronage refund")
    names = ("sold", "bought", "fee", "paid", "owes", "refund")
    output.print_table(
        columns, [(row["member_name"], *(row[name]["text"] for name in names)) for row in totals["members"]]
    )
    for row in totals["votes"]:
        output.print_line(
            f"Approved by vote {row['proposal'][:8]}: {row['amount']['text']}, {row['spent']['text']} spent."
        )
    for row in totals["undecided"]:
        output.print_line(f"Not approved by a vote: {row['amount']['text']} to {row['who']} ({row['text']})")


@treasury.command("record")
@click.argument(
    "kind", type=click.Choice(["fee", "contribution", "rebate", "expense", "patronage_refund", "payment", "payout"])
)
@click.argument("amount")
@click.option("--currency", help="Currency. Default: the configured currency.")
@click.option("--member", help="Member ID of the payer or payee.")
@click.option("--name", help="Name of the payer or payee, if not a member.")
@click.option("--for", "period", help="Month of a fee or statement, or year of a patronage refund: 2026-12 or 2026.")
@click.option("--vote", help="ID or ID prefix of the vote that approved the spending.")
@click.option("--description", help="What the entry is for.")
@click.option("--day", help="Date of the transaction, such as 2026-12-31. Default: today.")
@click.option("--until", help="Last day on which the donor is credited publicly, if the policy allows it.")
@click.option("--url", help="URL of the donor.")
@json_option
@with_examples(
    "coopnode treasury record contribution 250 --name 'Mill Street Bakery' --description 'for the market hall'"
)
@pass_state
def record_entry(state: CliContext, /, kind: str, amount: str, *, as_json: bool, **typed: str | None) -> None:
    """Record a journal entry (treasurer only)."""
    fields = {name: text for name, text in typed.items() if text}
    response = state.call("treasury.book", kind=kind, amount=amount, **fields)
    output.legacy_print_published(response, "Recorded. The entry is visible to all members.", as_json=as_json)


@treasury.command("statement")
@click.argument("period", required=False, default="")
@click.option("--member", default="", help="Member ID. Default: your own.")
@click.option("--csv", "as_csv", is_flag=True, help="Print all members' statements as CSV.")
@json_option
@with_examples("coopnode treasury statement", "coopnode treasury statement 2026-12 --csv > bills.csv")
@pass_state
def show_statement(state: CliContext, period: str, *, member: str, as_csv: bool, as_json: bool) -> None:
    """Show your monthly statement.

    PERIOD defaults to the last completed month.
    """
    if as_csv:
        click.echo(state.call("treasury.bills", period=period)["text"], nl=False)
        return
    response = state.call("treasury.bill", period=period, member=member)
    if as_json:
        output.print_json(response)
        return
    month = (
        f"{response['last'] // 100}-{response['last'] % 100:02}" if response["first"] == response["last"] else period
    )
    output.print_line(f"Statement for {response['member_name']}, {month}")
    if not response["is_whole"]:
        output.print_line("This node does not replicate other members' data, so only your own figures are shown.")
    if not response["is_central"]:
        output.print_line("Central billing is not enabled: new orders are paid individually.")
    if not response["bills"]:
        output.print_line("The statement is empty.")
    for entry in response["bills"]:
        output.print_line()
        _print_statement(entry)
    for entry in response["currencies"]:
        output.print_line()
        rows = [(row["member_name"], row["balance"]["text"], row["outstanding"]["text"]) for row in entry["members"]]
        output.print_table(("member", ">balance", ">outstanding"), [*rows, ("co-op fees", entry["coop"]["text"], "")])
    for entry in response["rests"]:
        output.print_line(
            f"Discrepancy: {entry['seller_name']} reports billable sales of {entry['sold']['text']} to "
            f"{entry['buyer_name']}, who reports {entry['bought']['text']}. Only amounts that both confirm are "
            "included."
        )


def _print_statement(statement: dict[str, Any]) -> None:
    rows = [(row["member_name"], row["sold"]["text"], row["bought"]["text"]) for row in statement["partners"]]
    output.print_table(("with", ">sold", ">bought"), rows)
    output.print_line(f"Fee: {statement['fee']['text']}")
    minor, text = statement["outstanding"]["minor"], statement["outstanding"]["text"].removeprefix("-")
    if minor:
        output.print_line(f"The co-op owes you: {text}" if minor > 0 else f"You owe the co-op: {text}")
    else:
        output.print_line("Nothing is outstanding.")


@treasury.command("mark-paid")
@click.argument("member")
@click.argument("period", required=False, default="")
@click.option("--currency", default="", help="Currency. Default: the configured currency.")
@json_option
@with_examples("coopnode treasury mark-paid 4d6afcfd19b20bc182f89c996e5831fe7844954b 2026-12")
@pass_state
def mark_statement_paid(state: CliContext, member: str, period: str, *, currency: str, as_json: bool) -> None:
    """Mark MEMBER's statement as fully paid (treasurer only)."""
    response = state.call("treasury.settle", member=member, period=period, currency=currency)
    output.legacy_print_published(
        response, f"Recorded: {response['settled']}. The entry is visible to all members.", as_json=as_json
    )


@treasury.command("cost")
@click.argument("amount")
@click.option("--currency", default="", help="Currency. Default: the configured currency.")
@click.option("--text", default="", help="What the amount covers.")
@json_option
@with_examples("coopnode treasury cost 6.50 --text 'small server and its domain'", "coopnode treasury cost 0")
@pass_state
def report_node_cost(state: CliContext, amount: str, *, currency: str, text: str, as_json: bool) -> None:
    """Report your node's monthly cost; 0 removes the report."""
    response = state.call("treasury.cost", amount=amount, currency=currency, text=text)
    message = "Saved. Only members can see it."
    if not amount.strip("0., "):
        message = "Your cost report was removed."
    output.legacy_print_published(response, message, as_json=as_json)


@treasury.command("export")
@click.argument("period", required=False, default="")
@click.option(
    "--format",
    "form",
    type=click.Choice(["hledger", "beancount", "csv"]),
    default="hledger",
    show_default=True,
    help="Output format.",
)
@with_examples("coopnode treasury export 2026 --format beancount > treasury.beancount")
@pass_state
def export_journal(state: CliContext, period: str, *, form: str) -> None:
    """Export the journal for plain-text accounting or as CSV."""
    click.echo(state.call("treasury.export", period=period, form=form)["text"], nl=False)
