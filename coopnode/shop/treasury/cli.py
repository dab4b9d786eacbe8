"""The `coopnode treasury` commands: the co-op's treasury."""

from __future__ import annotations

import click

from coopnode.common.i18n import format_month
from coopnode.common.money import format_minor
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.cli import output
from coopnode.node.cli.command_index import add_subcommands
from coopnode.node.cli.context import CliContext, add_command, pass_state, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import CURRENCY
from coopnode.shop.invoices.bank_accounts import identify_account
from coopnode.shop.invoices.bank_details import shorten_reference
from coopnode.shop.invoices.cli import add_account_options
from coopnode.shop.treasury import rpc_schemas


@click.group("treasury")
@with_examples("coopnode treasury show 2026", "coopnode treasury export --format csv")
def treasury() -> None:
    """View the co-op's fees, contributions and spending."""


def _format_report(amount: PriceSchema | None) -> str:
    return "nothing" if amount is None else amount.text


@add_command(treasury, "record", "contribution 250 --name 'Mill Street Bakery' --description 'for the market hall'")
@click.argument(
    "kind",
    type=click.Choice(
        [
            *("fee", "fee_refund", "contribution", "rebate", "expense", "patronage_refund", "payment", "payout"),
            *("share_payment", "share_repayment"),
        ]
    ),
)
@click.argument("amount")
@click.option("--currency", default="", type=CURRENCY, help="Currency. Default: the configured currency.")
@click.option("--member", default="", help="Name or ID of the member who pays or is paid.")
@click.option("--name", default="", help="Name of the payer or payee, if not a member.")
@click.option(
    "--period", default="", help="Month of a fee or statement, or year of a patronage refund: 2026-12 or 2026."
)
@click.option("--proposal", default="", help="ID or ID prefix of the proposal that approved the expense.")
@click.option("--description", default="", help="What the entry is for.")
@click.option("--date", default="", help="Date of the transaction, such as 2026-12-31. Default: today.")
@click.option("--until", default="", help="Last day on which the donor is credited publicly, if the policy allows it.")
@click.option("--url", default="", help="URL of the donor.")
@click.option("--tax-amount", default="", help="Tax included in the amount; all of it if you pay the tax office.")
@click.option("--allow-excess", is_flag=True, help="Record a payment that exceeds what was approved or is due.")
def record_entry(state: CliContext, /, *, allow_excess: bool, **fields: str) -> None:
    """Record a journal entry (treasurer only)."""
    response = state.execute(rpc_schemas.RecordJournalEntry(**fields, allow_excess=allow_excess))
    output.print_published(response, f"Recorded as {response.id}, visible to all members.")
    if response.warning:
        output.print_line(str(response.warning))


@add_command(treasury, "set-account", "DE02120300000000202051 --name 'Valley Co-op'")
@click.argument("iban", required=False, default="")
@click.option("--name", required=True, help="Account holder; '' without an account to remove it.")
@add_account_options(default="")
def set_account(state: CliContext, /, **fields: str) -> None:
    """Set the bank account on all statements (treasurer only)."""
    response = state.execute(rpc_schemas.SetTreasuryAccount(rpc_schemas.TreasuryBankAccount(**fields)))
    output.print_published(response, "Saved. The account appears on all statements." if fields["name"] else "Removed.")


@add_command(treasury, "statement", "", "2026-12 --csv > statements.csv")
@click.argument("period", required=False, default="")
@click.option("--member", default="", help="Name or ID of the member. Default: your own.")
@click.option("--csv", "as_csv", is_flag=True, help="Print all members' statements as CSV.")
def show_statement(state: CliContext, period: str, *, member: str, as_csv: bool) -> None:
    """Show your monthly statement.

    PERIOD defaults to the last completed month or, if that is empty, to one with an outstanding amount.
    """
    if as_csv:
        click.echo(state.execute(rpc_schemas.ExportStatements(period)).text, nl=False)
        return
    response = state.execute(rpc_schemas.GetStatement(period=period, member=member))
    output.exit_if_json(response)
    month = format_month(response.last_month) if response.first_month == response.last_month else period
    output.print_line(f"Statement for {response.member_name}, {month}")
    if response.has_left:
        output.print_line(
            "You have left, so these figures lack later payments. "
            "Ask the treasurer for the amount and account before you pay."
        )
    if not response.is_central_billing_enabled:
        output.print_line("Central billing is not enabled: new orders are paid individually.")
    if response.is_collected_paid_directly:
        output.print_line("Without a treasurer, collected money is paid directly: see `coopnode payment joint list`.")
    if not response.has_ended:
        output.print_line("This month is still open, so the amounts may change.")
    if not response.statements:
        output.print_line("The statement is empty. Trade between members can take an hour to appear.")
    for statement in response.statements:
        output.print_line()
        _print_statement(statement)
        if response.is_collected_paid_directly and not statement.outstanding.minor:
            continue
        account = f", to {response.account.name}, {identify_account(response.account)}" if response.account else ""
        output.print_line(f"Statement {statement.number}, due {output.format_time(response.due_ms)[:10]}{account}")
        output.print_line(f"Payment reference: {shorten_reference(statement.number, statement.currency)}")
        if response.account_entered_ms is not None:
            output.print_line(
                f"The treasurer entered this account on {output.format_time(response.account_entered_ms)[:10]}."
            )
        else:
            output.print_line("No account yet: ask the treasurer to run `coopnode treasury set-account`.")
    for summary in response.currencies:
        output.print_line()
        rows = [(row.member_name, row.balance.text, row.outstanding.text) for row in summary.members]
        rows.append(("co-op fees", summary.coop_fees.text, ""))
        if summary.clawbacks.minor:
            rows.append(("patronage refunds taken back", summary.clawbacks.text, ""))
        output.print_table(("member", ">balance", ">outstanding"), rows)
        for row in summary.members:
            if row.uncovered.minor:
                output.print_line(
                    f"Without payment from {row.awaited_member_name}, {row.member_name} has to pay in "
                    f"{row.uncovered.text} for other members."
                )
            if row.withheld.minor < 0:
                if row.payable.minor > 0:
                    output.print_line(f"Pay {row.member_name} {row.payable.text} now.")
                output.print_line(
                    f"{row.member_name} need not pay {format_minor(-row.withheld.minor, row.currency)} "
                    f"until {row.awaited_member_name} has paid for earlier months."
                )
            elif row.withheld.minor:
                output.print_line(
                    f"Pay {row.member_name} {row.payable.text} now. "
                    f"{row.withheld.text} waits for payment from {row.awaited_member_name}."
                )
            elif row.can_settle and not row.payable.minor:
                output.print_line(f"Mark the statement of {row.member_name} as paid to set off its fee.")
    for trade in response.discrepancies:
        label = "Awaiting confirmation" if trade.is_awaiting_confirmation else "Discrepancy"
        output.print_line(
            f"{label}: {trade.seller_name} reports billable sales of {_format_report(trade.sold)} to "
            f"{trade.buyer_name}, who reports {_format_report(trade.bought)}. Only amounts that both confirm are "
            f"included. {trade.advice}".rstrip()
        )


@add_command(treasury, "set-cost", "6.50 --description 'small server and its domain'", "0")
@click.argument("amount")
@click.option("--currency", default="", type=CURRENCY, help="Currency. Default: the configured currency.")
@click.option("--description", default="", help="What the amount covers.")
def set_node_cost(state: CliContext, amount: str, *, currency: str, description: str) -> None:
    """Report your node's monthly cost; 0 removes the report."""
    response = state.execute(rpc_schemas.SetNodeCost(amount=amount, currency=currency, description=description))
    message = "Saved. Only members can see it."
    if not any(int(char) for char in amount if char.isdecimal()):
        message = "Your cost report was removed."
    output.print_published(response, message)


@treasury.command("export")
@click.argument("period", required=False, default="")
@click.option(
    "--format",
    "export_format",
    type=click.Choice(["hledger", "csv"]),
    default="hledger",
    show_default=True,
    help="Output format.",
)
@with_examples("coopnode treasury export 2026 > treasury.journal")
@pass_state
def export_journal(state: CliContext, period: str, *, export_format: str) -> None:
    """Export the journal for plain-text accounting or as CSV."""
    click.echo(state.execute(rpc_schemas.ExportJournal(format=export_format, period=period)).text, nl=False)


def _print_treasury(response: rpc_schemas.TreasuryReportView) -> None:
    output.print_line(f"The fee is {response.fee_bp / 100:g} % of each sale.")
    if not response.currencies:
        output.print_line("No sales or journal entries in this period.")
    for totals in response.currencies:
        output.print_line()
        _print_currency(totals, response.member_count)
    for trade in response.discrepancies:
        output.print_line()
        _print_dispute(trade)


def _print_dispute(trade: rpc_schemas.DisputedTradeView) -> None:
    month = format_month(trade.month)
    label = "Awaiting confirmation" if trade.is_awaiting_confirmation else "Disputed"
    output.print_line(f"{label}: sales by {trade.seller_name} to {trade.buyer_name} in {month}")
    for name, amount, fee in (
        (trade.seller_name, trade.sold, trade.sold_fee),
        (trade.buyer_name, trade.bought, trade.bought_fee),
    ):
        output.print_line(f"  {name} reports {_format_report(amount)}{f' (fee {fee.text})' if fee else ''}.")
    if trade.proven is not None and trade.proven_fee is not None:
        output.print_line(
            f"  Signed orders prove {trade.proven.text} (fee {trade.proven_fee.text}), which counts here."
        )
    elif trade.proof_deadline_ms is not None:
        output.print_line("  Unproven. Proof has been requested; both members have a week to respond.")
    elif not trade.is_awaiting_confirmation:
        advice = trade.advice or "The treasurer can ask for the signed orders:"
        output.print_line(f"  Unproven: each report binds only its author. {advice}")
        output.print_line(
            f"  coopnode treasury request-proof {trade.seller} {trade.buyer} {month} --currency {trade.currency}"
        )


def _print_currency(totals: rpc_schemas.CurrencyReportView, member_count: int) -> None:
    output.print_line(
        f"Balance: {totals.balance.text}. Income in this period: {totals.income.text}; expenses: "
        f"{totals.expenses.text}."
    )
    if reporting := totals.node_costs.reporting_members:
        output.print_line(
            f"{reporting} of {member_count} members report node costs of {totals.node_costs.total.text} per month."
        )
    columns = ("member", ">sold", ">bought", ">guests bought", ">fee", ">paid", ">outstanding")
    rows = []
    for member in totals.members:
        amounts = (
            member.sold,
            member.bought,
            member.guest_purchases,
            member.fee,
            member.fee_paid,
            member.fee_outstanding,
            PriceSchema.from_minor(member.patronage_refund.minor + member.patronage_refund_paid.minor, totals.currency),
            member.patronage_refund_paid,
        )
        rows.append((member.member_name, *(amount.text for amount in amounts)))
    output.print_table((*columns, ">patronage refund", ">refund paid"), rows)
    for member in totals.members:
        if member.clawback.minor:
            output.print_line(
                f"{member.member_name} is also charged {member.clawback.text} of patronage refunds taken back."
            )
    for row in totals.approvals:
        output.print_line(f"Approved by vote {row.proposal[:8]}: {row.amount.text}, {row.spent.text} spent.")
    if entries := [(output.format_time(entry.at_ms)[:10], *_format_entry(entry)) for entry in totals.entries]:
        output.print_table(("date", "entry", "kind", "payer or payee", ">amount", "note"), entries)
    for entry in totals.excess_entries:
        output.print_line(f"Exceeds what was approved or is due: {entry.amount.text} to {entry.payee} ({entry.id})")


def _format_entry(entry: rpc_schemas.JournalEntryView) -> tuple[str, ...]:
    if entry.reverses:
        return entry.id, entry.kind, entry.payee, f"-{entry.amount.text}", f"reverses {entry.reverses}"
    note = ""
    if entry.reversal:
        note = f"reversed by {entry.reversal.id}{'' if entry.is_void else ' in a later period'}"
    return entry.id, entry.kind, entry.payee, entry.amount.text, note


def _print_statement(statement: rpc_schemas.DetailedStatementView) -> None:
    rows = [
        (section.title.lower(), item.order_number, item.member_name, item.amount.text)
        for section in statement.sections
        for item in section.items
    ]
    output.print_table(("item", "order", "member", ">amount"), [*rows, ("balance", "", "", statement.balance.text)])
    due = statement.payable if statement.withheld.minor < 0 else statement.outstanding
    if minor := due.minor:
        text = format_minor(abs(minor), statement.currency)
        output.print_line(f"The co-op owes you: {text}" if minor > 0 else f"You owe the co-op: {text}")
    elif not statement.uncovered.minor:
        output.print_line(
            "Nothing is due now." if statement.withheld.minor else "Nothing is outstanding with the co-op."
        )


def _print_settlement(result: rpc_schemas.StatementSettlement) -> None:
    amount = format_minor(abs(result.amount.minor), result.amount.currency)
    direction = "paid to" if result.amount.minor > 0 else "received from"
    output.print_line(f"Recorded: {amount} {direction} the member. The entry is visible to all members.")
    if result.warning:
        output.print_line(str(result.warning))
    if result.withheld.minor > 0:
        output.print_line(f"Do not pay the other {result.withheld.text} yet: the co-op has not received it.")
    output.print_publication_status(result.publication)


add_operation(treasury, rpc_schemas.GetTreasuryReport, _print_treasury, "", "2026-12")
add_operation(
    treasury,
    rpc_schemas.ReverseJournalEntry,
    "Reversed by {result.id}. Both stay visible.",
    "5be1c09a --reason 'Wrong amount'",
)
add_operation(treasury, rpc_schemas.MarkStatementPaid, _print_settlement, "Mill 2026-12")
add_operation(
    treasury,
    rpc_schemas.RequestProof,
    "Proof requested. Both nodes respond automatically; `coopnode treasury show` has the result.",
    "Mill Bakery 2026-12",
)
add_subcommands(treasury)
