"""What each member has bought from a supplier: by the supplier's report, or by the group buys."""

from __future__ import annotations

import csv
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from contextlib import suppress

from coopnode.common.errors import InvalidInputError, ParseError, truncate_input
from coopnode.common.money import format_minor, parse_amount
from coopnode.common.unicode import normalize_unicode
from coopnode.core.trading_names import SHORT_ID_LENGTH
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import SUPPLIER_PURCHASES, decode_record
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.treasury.journal import JournalEntry
from coopnode.protocol.treasury.models import to_month
from coopnode.storage import Transaction


def parse_purchases(text: str, names: Iterable[tuple[bytes, str]], currency: str, total_minor: int) -> dict[bytes, int]:
    """Return the purchases by member, in minor units, from CSV rows of a member's full name or ID and an amount.

    A heading and a last row with the total are skipped. A member's rows are added, so credit notes may be negative.

    Raises:
        InvalidInputError: A row is malformed or names no single member, or the sum is not *total_minor*.
    """
    members = defaultdict(set)
    for member_id, name in names:
        for label in (name, member_id.hex(), member_id.hex()[:SHORT_ID_LENGTH]):
            members[_normalize(label)].add(member_id)
    purchases, rows = Counter[bytes](), _read_rows(text)
    for line, name, amount in rows:
        matches = members[_normalize(name)]
        try:
            amount_minor = parse_amount(amount, currency)
        except ParseError as error:
            if line == rows[0][0] and not matches:
                continue
            raise InvalidInputError("Line {line}: {reason}", line=line, reason=error.message) from error
        if len(matches) == 1:
            purchases[min(matches)] += amount_minor
        elif line != rows[-1][0] or not amount_minor == purchases.total() == total_minor:
            raise InvalidInputError(
                "Line {line}: no single member is named '{name}'. Enter the full name or the member ID.",
                line=line,
                name=truncate_input(name),
            )
    if purchases.total() != total_minor:
        raise InvalidInputError(
            "The purchases add up to {sum}, not to {total}. Check the report for missing or repeated rows.",
            sum=format_minor(purchases.total(), currency),
            total=format_minor(total_minor, currency),
        )
    if -purchases or not +purchases:
        raise InvalidInputError("The report needs purchases, and no member's sum may be negative.")
    return +purchases


def sum_group_buys(
    tx: Transaction, names: Mapping[bytes, str], rebate: JournalEntry, year: str, total_minor: int
) -> dict[bytes, int]:
    """Return the net purchases by member in a year's group buys with a rebate's supplier.

    These are the organizers' claims, so this raises InvalidInputError unless they add up to the supplier's total
    and cover what each member reports themselves.
    """
    purchases, by_organizer, supplier = Counter[bytes](), Counter[str](), rebate.record.get("name", "")
    own_figures = Counter[bytes]()
    for organizer, name in names.items():
        for key, value in tx.catalogs.iter_records(StreamId(organizer, STREAM_MEMBERS), SUPPLIER_PURCHASES):
            with suppress(ProtocolError):
                row = decode_record(SUPPLIER_PURCHASES, key, value)
                subject = _normalize(row["supplier"]), row["currency"], str(to_month(row["at_ms"]) // 100)
                if subject != (_normalize(supplier), rebate.currency, year):
                    continue
                if key.startswith(b"share/"):
                    own_figures[organizer] += dict(row["purchases"]).get(organizer, 0)
                else:
                    purchases.update(parts := {member: minor for member, minor in row["purchases"] if member in names})
                    by_organizer[name] += sum(parts.values())
    if not 0 < purchases.total() == total_minor:
        raise InvalidInputError(
            "That year's group buys with '{name}' add up to {sum} without tax, not to {total}. By organizer: {parts}. "
            "Check these, or use the supplier's report.",
            name=supplier,
            sum=format_minor(purchases.total(), rebate.currency),
            total=format_minor(total_minor, rebate.currency),
            parts=", ".join(f"{name} {format_minor(minor, rebate.currency)}" for name, minor in by_organizer.items())
            or "-",
        )
    for member, minor in own_figures.items():
        if purchases[member] < minor * 99 // 100 - 5:  # shares are rounded with tax, and weighed again
            raise InvalidInputError(
                "{name} reports purchases of {own}, but the organizers report {sum}. Check the invoices, and enter "
                "the purchases by member.",
                name=names[member],
                own=format_minor(minor, rebate.currency),
                sum=format_minor(purchases[member], rebate.currency),
            )
    return +purchases


def _read_rows(text: str) -> list[tuple[int, str, str]]:
    """Return (line number, name, amount) for each row that is not empty."""
    delimiter = next((mark for mark in "\t;" if mark in text), ",")
    reader, rows = csv.reader(text.lstrip("\ufeff").splitlines(), delimiter=delimiter), []
    try:
        for row in reader:
            if cells := [cell.strip() for cell in row if cell.strip()]:
                name, amount = cells
                rows.append((reader.line_num, name, amount))
    except (csv.Error, ValueError) as error:
        raise InvalidInputError(
            "Line {line} needs a member and an amount, separated by a semicolon.", line=reader.line_num
        ) from error
    return rows


def _normalize(name: str) -> str:
    return " ".join(normalize_unicode("NFKC", name).casefold().split())
