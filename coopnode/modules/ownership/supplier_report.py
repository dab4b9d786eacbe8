"""What each member has bought from a supplier: by the supplier's report, or by the group buys."""

from __future__ import annotations

import csv
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial

from msgspec import Struct, field

from coopnode.common.errors import InvalidInputError, ParseError, truncate_input
from coopnode.common.i18n import _
from coopnode.common.money import format_minor, parse_amount
from coopnode.common.unicode import normalize_unicode
from coopnode.modules.ownership.rpc_schemas import UNCONFIRMED, DivideRebate
from coopnode.node.state.trading_names import SHORT_ID_LENGTH
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import SUPPLIER_PURCHASES, decode_record
from coopnode.protocol.durations import to_month
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.treasury.journal import JournalEntry
from coopnode.shop.treasury.operations import parse_period

_ROUNDING_MINOR = 5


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
    purchases = Counter[bytes]()
    rows = _read_rows(text)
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


class PurchaseTally(Struct):
    """The group buys with one supplier's name in one year and currency. Amounts are in minor units, by member."""

    supplier: str
    """Empty for group buys from members."""
    year: int
    currency: str
    claimed: Counter[bytes] = field(default_factory=Counter)
    """Net purchases according to the organizers."""
    by_organizer: Counter[bytes] = field(default_factory=Counter)
    own: Counter[bytes] = field(default_factory=Counter)
    """Net purchases according to each participant's own orders."""
    canceled: Counter[bytes] = field(default_factory=Counter)
    """By how much those orders were reduced after they had been accepted."""
    billed: Counter[bytes] = field(default_factory=Counter)
    """The totals of those orders, with tax, deposits and freight."""
    line_counts: Counter[bytes] = field(default_factory=Counter)
    by_possible_year: Counter[int] = field(default_factory=Counter)
    """The sum of `billed` and `canceled` under each year to which it can belong, by the participants' clocks."""

    def is_understated(self, member_id: bytes) -> bool:
        """Return whether the organizers report less for a member than the rounding of each line explains."""
        return self.claimed[member_id] < self.own[member_id] - self.line_counts[member_id] - _ROUNDING_MINOR


def tally_group_buys(tx: Transaction, members: Collection[bytes]) -> dict[tuple[str, int, str], PurchaseTally]:
    """Add up what organizers and participants have published, by normalized supplier, year and currency."""
    tallies: dict[tuple[str, int, str], PurchaseTally] = {}
    authors = tx.catalogs.get_collection_roots(SUPPLIER_PURCHASES)
    for author in (member for member in members if member in authors):
        for key, value in tx.catalogs.iter_records(StreamId(author, STREAM_MEMBERS), SUPPLIER_PURCHASES):
            with suppress(ProtocolError):
                row = decode_record(SUPPLIER_PURCHASES, key, value)
                years = [to_month(row[name]) // 100 for name in ("at_ms", "joined_ms", "billed_ms") if name in row]
                supplier = row.get("supplier", "")
                subject = _normalize(supplier), years[0], row["currency"]
                tally = tallies.setdefault(subject, PurchaseTally(supplier, *subject[1:]))
                parts = {member: minor for member, minor in row["purchases"] if member in members}
                if key.startswith(b"share/"):
                    canceled_minor = max(0, row.get("peak_minor", 0) - parts.get(author, 0))
                    tally.own[author] += parts.get(author, 0)
                    tally.canceled[author] += canceled_minor
                    tally.billed[author] += row.get("total_minor", 0)
                    tally.line_counts[author] += row.get("lines", 0)
                    tally.by_possible_year.update(dict.fromkeys(years, row.get("total_minor", 0) + canceled_minor))
                elif supplier:
                    tally.claimed.update(parts)
                    tally.by_organizer[author] += sum(parts.values())
    return tallies


def sum_group_buys(
    tx: Transaction, names: Mapping[bytes, str], rebate: JournalEntry, request: DivideRebate, total_minor: int
) -> dict[bytes, int]:
    """Return the net purchases by member in a year's group buys with a rebate's supplier.

    These are the organizers' claims, so this raises InvalidInputError unless they add up to the supplier's total
    and cover what each member reports themselves. An organizer's own part is what remains, so they gain by inventing
    a round, or by misnaming, canceling or billing as freight what others got. The treasurer must confirm all of these.
    """
    supplier = rebate.record.get("name", "")
    year = parse_period(request.year, rebate.at_ms).first // 100
    tallies = tally_group_buys(tx, names)
    tally = tallies.pop((_normalize(supplier), year, rebate.currency), PurchaseTally(supplier, year, rebate.currency))
    purchases = tally.claimed
    money = partial(format_minor, currency=rebate.currency)

    def list_amounts(amounts: Counter[bytes]) -> str:
        return ", ".join(f"{names[member]} {money(minor)}" for member, minor in (+amounts).most_common()) or _("none")

    if not 0 < purchases.total() == total_minor:
        raise InvalidInputError(
            "That year's group buys with '{name}' add up to {sum} without tax, not to {total}. By organizer: {parts}. "
            "Check these, or use the supplier's report.",
            name=supplier,
            sum=money(purchases.total()),
            total=money(total_minor),
            parts=list_amounts(tally.by_organizer),
        )
    for member, minor in tally.own.items():
        if tally.is_understated(member):
            raise InvalidInputError(
                "{name} reports purchases of {own}, but the organizers report {sum}. Check the invoices, and enter "
                "the purchases by member.",
                name=names[member],
                own=money(minor),
                sum=money(purchases[member]),
            )
    if not request.checked:
        left_out = [*_describe_extra_charges(tally, names), *_describe_other_purchases(tallies.values(), year)]
        raise InvalidInputError(
            "Check these amounts against the supplier's invoices, and confirm that. By organizer: {parts}. Claimed "
            "without an order, such as an organizer's own part: {claimed}. Ordered, but canceled or returned: "
            "{canceled}. Paid, but without a rebate: {left_out}. If one is wrong, enter the purchases by member.",
            code=UNCONFIRMED,
            parts=list_amounts(tally.by_organizer),
            claimed=list_amounts(purchases - tally.own),
            canceled=list_amounts(tally.canceled),
            left_out="; ".join(left_out) or _("none"),
        )
    return +purchases


def _describe_extra_charges(tally: PurchaseTally, names: Mapping[bytes, str]) -> Iterator[str]:
    """Yield what was billed beyond the goods. The sum alone would hide that one small member was cheated."""
    if extras := tally.billed - tally.own:
        member = max(extras, key=lambda member: (extras[member] / tally.billed[member], member))
        yield _(
            "{sum} as tax, deposits and freight (the largest part of a member's bills: {name}, {percent}%)",
            sum=format_minor(extras.total(), tally.currency),
            percent=100 * extras[member] // tally.billed[member],
            name=names[member],
        )


def _describe_other_purchases(tallies: Iterable[PurchaseTally], year: int) -> Iterator[str]:
    for tally in sorted(tallies, key=lambda tally: (tally.supplier, tally.year, tally.currency)):
        if billed_minor := tally.by_possible_year[year]:
            supplier = tally.supplier or _("suppliers who are members")
            yield f"{supplier} ({tally.year}) {format_minor(billed_minor, tally.currency)}"


def _read_rows(text: str) -> list[tuple[int, str, str]]:
    """Return (line number, name, amount) for each row that is not empty."""
    delimiter = next((mark for mark in "\t;" if mark in text), ",")
    reader = csv.reader(text.lstrip("\ufeff").splitlines(), delimiter=delimiter)
    rows = []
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
