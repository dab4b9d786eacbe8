"""The `coopnode bank` commands: importing bank statements, and paying purchases with a transfer file."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from coopnode.common.errors import NodeError
from coopnode.modules.bank import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import CURRENCY


@click.group("bank")
@with_examples("coopnode bank import statement.xml", "coopnode bank list", "coopnode bank pay transfers.xml")
def bank() -> None:
    """Match bank statements with orders, and create transfer files."""


@add_command(bank, "import", "statement.xml", "export.csv --column date=1 --column amount=Total --date-format dmy")
@click.argument("file", type=click.Path(path_type=Path, exists=True, dir_okay=False))
@click.option(
    "--column",
    "columns",
    multiple=True,
    metavar="FIELD=COLUMN",
    help="For CSV: the header or number of the column for date, amount, credit, debit, direction, currency, text, "
    "name, iban, balance, fee, status or id. Naming the amount confirms that money in is positive. Repeatable.",
)
@click.option("--skip-line", "skipped_lines", type=int, multiple=True, help="For CSV: a line to leave out. Repeatable.")
@click.option("--decimal", type=click.Choice((",", ".")), help="For CSV: the decimal separator.")
@click.option(
    "--date-format", type=click.Choice(("dmy", "mdy", "ymd")), help="For CSV: the order of day, month and year."
)
@click.option(
    "--currency", default="", type=CURRENCY, help="For CSV files that do not name it. Default: the configured currency."
)
@click.option(
    "--ignore-balances", is_flag=True, help="Import even if the entries do not add up to the closing balance."
)
def import_statement(
    state: CliContext,
    file: Path,
    *,
    columns: tuple[str, ...],
    skipped_lines: tuple[int, ...],
    decimal: str | None,
    date_format: str | None,
    currency: str,
    ignore_balances: bool,
) -> None:
    """Record the payments in a camt, MT940, OFX, BAI2, CSV or ZIP file.

    Transfers with an order's reference, or an invoice's number and amount, are recorded. Other credits are kept for
    you to review with `coopnode bank list`. Importing a transaction again has no effect.
    """
    from coopnode.modules.bank.csv_locale import get_country
    from coopnode.modules.bank.csv_reader import CsvLayout, CsvLayoutError
    from coopnode.modules.bank.csv_suggestions import TARGET_NAME
    from coopnode.modules.bank.reader import MAX_FILE_BYTES, read_statements
    from coopnode.shop.imports.grid.recipes import RecipeBook

    if not all("=" in column for column in columns):
        raise click.BadParameter("Write it like amount=Total or amount=4.", param_hint="--column")
    mapping = dict(column.split("=", 1) for column in columns)
    config = state.load_config()
    layout = CsvLayout(
        mapping,
        decimal or "",
        date_format or "",
        currency,
        default_currency=config.currency,
        country=get_country(str(config.zone)),
        skipped_lines=skipped_lines,
        recipes=RecipeBook.load(state.data_dir.columns, TARGET_NAME),
    )
    with file.open("rb") as stream:
        data = stream.read(MAX_FILE_BYTES + 1)
    try:
        request = schemas.ImportBankStatements(read_statements(data, layout), ignore_balances)
        with state.open_client() as client:
            report = client.execute(request)
            while report.has_queued:
                report.add(client.execute(schemas.RecordBankTransactions()))
    except CsvLayoutError as error:
        if not output.wants_json():
            for number, (example, field) in enumerate(error.columns, 1):
                output.print_note(f"Column {number}: {example}" + (f" (read as {field})" if field else ""))
        advice = "Correct it on the Bank page, or see --column, --skip-line, --currency, --decimal and --date-format."
        if error.lacks_signs:
            number = [field for _, field in error.columns].index("amount") + 1
            advice = f"If all are money in, add --column amount={number}. Otherwise add --column direction=COLUMN."
        raise NodeError(f"{error} {advice}", code=error.code) from error
    except NodeError as error:
        if error.code != schemas.UNBALANCED_STATEMENT:
            raise
        raise NodeError(f"{error} To import it anyway, add --ignore-balances.", code=error.code) from error
    output.exit_if_json(report)
    _print_report(report)


@add_command(bank, "list", "", "--status matched")
@click.option(
    "--status",
    type=click.Choice([status.value for status in schemas.TransactionStatus]),
    default=schemas.TransactionStatus.REVIEW.value,
    show_default=True,
    help="Which transactions to list.",
)
@click.option("--page", type=click.IntRange(1, 10**6), default=1, help=f"Page of {schemas.PAGE_SIZE} transactions.")
def list_transactions(state: CliContext, *, status: str, page: int) -> None:
    """List the transactions that need your decision, with likely orders."""
    result = state.execute(
        schemas.ListBankTransactions(schemas.TransactionStatus(status), (page - 1) * schemas.PAGE_SIZE)
    )
    output.exit_if_json(result)
    for transaction in result.transactions:
        _print_transaction(transaction)
    if not result.transactions:
        output.print_line("No transactions.")
    elif result.counts[status] > page * schemas.PAGE_SIZE:
        output.print_note(f"There are {result.counts[status]:,} in total. Add --page {page + 1} for more.")


@add_command(bank, "pay", "transfers.xml", "transfers.xml 2027-00012 --cart")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@click.argument("orders", nargs=-1)
@click.option(
    "--cart", "whole_cart", is_flag=True, help="Include the orders that were checked out together with these."
)
@click.option("--iban", default="", help="The account to pay from. Default: the one in your invoice settings.")
@click.option("--bic", default="", help="BIC of that account.")
@click.option("--account-holder", default="", help="Holder of that account. Default: your business name.")
@click.option(
    "--date", "execution_date", default="", help="When the bank should pay, such as 2027-01-15. Default: today."
)
def export_transfers(state: CliContext, file: Path, orders: tuple[str, ...], **fields: Any) -> None:
    """Write a pain.001 file that pays your purchases.

    Without ORDERS, it pays all that have an amount due and a bank account. An existing file is overwritten.
    """
    result = state.execute(schemas.ExportTransfers(list(orders), **fields))
    file.write_text(result.xml, "utf-8")
    output.exit_if_json(result)
    rows = [(transfer.order, transfer.name, transfer.iban, transfer.amount.text) for transfer in result.transfers]
    output.print_table(("order", "to", "IBAN", ">amount"), rows)
    output.print_line(f"{output.pluralize(len(rows), 'transfer')} written to {file}. Upload it to your bank.")
    output.print_note("Then run `coopnode order report-payment` for each order, so that the next file leaves it out.")


def _print_report(report: schemas.BankImportReport) -> None:
    for statement in report.statements:
        title = " ".join(filter(None, (statement.format, statement.account)))
        output.print_line(
            f"{title}: {output.pluralize(statement.entry_count, 'entry', 'entries')}. {statement.balance_check}"
        )
    output.print_fields(
        {
            "Recorded on orders": str(report.matched_count),
            "To review": report.review_count and f"{report.review_count} (run `coopnode bank list`)",
            "Imported before": report.duplicate_count,
            "Debits unrelated to orders": report.unrelated_count,
            "Not booked yet": report.pending_count,
        }
    )
    for allocation in report.exceptions:
        output.print_line(_describe_allocation(allocation))
    for transaction in report.short_payments:
        _print_transaction(transaction)


def _print_transaction(transaction: schemas.BankTransactionView) -> None:
    heading = (transaction.id, transaction.booked_on, transaction.amount.text, transaction.name, transaction.text)
    output.print_line("  ".join(filter(None, heading)))
    for allocation in transaction.allocations:
        output.print_line(f"  {_describe_allocation(allocation)}")
    if transaction.status is schemas.TransactionStatus.IGNORED:
        output.print_line(f"  Ignored: {transaction.unallocated.text}")
    if transaction.explanation:
        output.print_line(f"  {transaction.explanation}")
    if transaction.allocations and transaction.status is schemas.TransactionStatus.REVIEW:
        output.print_line(f"  Left to assign: {transaction.unallocated.text}")
    if transaction.restore_warning:
        output.print_line(f"  {transaction.restore_warning} To confirm, add --not-assigned-before.")
    if transaction.offsets:
        refunds = ", ".join(f"{offset.balance_due.text} on {offset.number}" for offset in transaction.offsets)
        output.print_line(f"  To offset the refunds that are due ({refunds}): coopnode bank offset {transaction.id}")
    if transaction.shortfall_warning:
        output.print_line(f"  {transaction.shortfall_warning}")
    if transaction.shortfall:
        output.print_line(
            f"  To grant {transaction.shortfall.text} as a discount: coopnode bank settle {transaction.id}"
        )
    for suggestion in transaction.suggestions:
        details = ", ".join(filter(None, (suggestion.customer, f"{suggestion.balance_due.text} due")))
        output.print_line(f"  Perhaps {suggestion.number} ({details}): {', '.join(map(str, suggestion.evidence))}")


def _describe_allocation(allocation: schemas.AllocationView) -> str:
    kind = "Order" if allocation.order else "Customer"
    return f"{kind} {allocation.number}, {allocation.amount.text}: {allocation.description}"


add_operation(
    bank,
    schemas.AssignBankTransaction,
    _print_transaction,
    "3f2a91c07d 2027-00012",
    "3f2a91c07d 2027-00013 --amount 9.50",
    broadcast=True,
)
add_operation(bank, schemas.SettleBankTransaction, _print_transaction, "3f2a91c07d", broadcast=True)
add_operation(bank, schemas.OffsetBankTransaction, _print_transaction, "3f2a91c07d", broadcast=True)
add_operation(bank, schemas.CreditBankTransaction, _print_transaction, '3f2a91c07d "Cedar Catering"', broadcast=True)
add_operation(bank, schemas.IgnoreBankTransaction, _print_transaction, "3f2a91c07d")
add_operation(bank, schemas.ReopenBankTransaction, _print_transaction, "3f2a91c07d", broadcast=True)
