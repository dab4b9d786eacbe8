"""Parse rows of the tax table, and add them without contradicting others. Pure functions."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import tzinfo

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, ParseError, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.inputs import FOREVER_MS, parse_period_ms
from coopnode.common.money import format_tax_rate, parse_tax_rate, parse_tax_rate_input
from coopnode.protocol import validation
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.orders.events import MAX_LINE_TAXES
from coopnode.shop.invoices.tax_ids import EU_COUNTRIES
from coopnode.shop.orders import addresses
from coopnode.shop.taxes import places
from coopnode.shop.taxes.models import (
    COMBINED_RATE_COUNTRIES,
    DEPOSIT_CLASS,
    REGIONAL_TAX_COUNTRIES,
    DestinationRate,
    TaxExemption,
    format_place,
)
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from coopnode.shop.taxes.table import TaxTable


def parse_rates(request: SetTaxRate, zone: tzinfo, now_ms: int) -> list[DestinationRate]:
    """Return one row for each of the request's postal codes. Raises InvalidInputError, naming the field."""
    country, region = places.parse_place(request.destination)
    from_ms, until_ms = parse_period_ms(request.first_day, request.last_day, zone, now_ms)
    priority = 1 if request.priority is None else request.priority
    if not 1 <= priority <= MAX_LINE_TAXES:
        raise InvalidInputError("Enter a priority from 1 to {limit}.", limit=MAX_LINE_TAXES).for_field("priority")
    rate = DestinationRate(
        country,
        parse_tax_rate_input(request.percent, "percent"),
        tax_class=parse_tax_class(request.tax_class),
        name=parse_label(request.name, "name", 100),
        priority=priority,
        from_ms=from_ms,
        until_ms=until_ms,
        # In the EU, shipping is always taxed like the goods (Directive 2006/112/EC, Article 78).
        exempts_shipping=request.exempts_shipping and country not in EU_COUNTRIES,
        by_origin=request.by_origin,
        registration=parse_label(request.registration, "registration", 40),
    )
    rates = []
    for first, last in places.parse_postcodes(request.postcode):
        state = region
        if not state and country in REGIONAL_TAX_COUNTRIES:
            state = addresses.find_region(country, first)
        places.check_postcode(country, state, first)
        places.check_postcode(country, state, last)
        rates.append(replace(rate, region=state, postcode=first, last_postcode=last))
    return rates


def parse_exemption(table: TaxTable, entered: TaxExemption) -> TaxExemption:
    """Normalize a certificate, and check that it names a tax of the table. Raises InvalidInputError for its field."""
    try:
        country, region = places.parse_place(entered.place)
    except InvalidInputError as error:
        raise error.for_field("place") from None
    place = format_place(country, region)
    rates = table.list_rates(place)
    is_home = country == table.origin.country and region == table.origin.region
    if not rates and not is_home:
        error_text = Message("You collect no tax for {place}. Enter a place from your tax table.", place=place)
        raise InvalidInputError(error_text).for_field("place")
    names = {rate.name.casefold(): rate.name for rate in rates}
    tax = entered.tax.strip().casefold()
    # A state's certificate covers its local taxes, but one for PST does not cover GST.
    is_ambiguous = len(names) > 1 and country not in COMBINED_RATE_COUNTRIES
    if (tax or is_ambiguous) and tax not in names:
        choices = truncate_input(", ".join(names.values()))
        raise InvalidInputError("Enter the tax that it covers: {choices}.", choices=choices).for_field("tax")
    if not (certificate := parse_label(entered.certificate, "certificate", 100)):
        raise InvalidInputError("Enter the certificate number.").for_field("certificate")
    return TaxExemption(place, names.get(tax, ""), certificate, entered.until_ms)


def parse_tax_class(text: str) -> str:
    """Return a class as the table stores it. Raises InvalidInputError for the field `tax_class`."""
    with suppress(ParseError):  # "7,0 %" names the same products as "7"
        return format_tax_rate(parse_tax_rate(text))
    return parse_label(text.casefold(), "tax_class", 40)


def parse_label(text: str, field: str, max_bytes: int) -> str:
    """Return a text on one line. Raises InvalidInputError for *field* if no record could carry it."""
    label = " ".join(text.split())
    try:
        validation.text(0, max_bytes)(label, field)
    except ProtocolError as error:
        raise InvalidInputError("Invalid input: {detail}.", detail=error.detail).for_field(field) from error
    return label


def choose_priority(rates: Sequence[DestinationRate], new: DestinationRate, *, can_replace: bool) -> int:
    """Return the priority for a row that was entered without one.

    Raises:
        InvalidInputError: It could as well be charged on top of another tax as instead of it.
    """
    if new.country in EU_COUNTRIES or new.tax_class == DEPOSIT_CLASS:
        return 1
    others = [rate for rate in rates if _can_meet(rate, new) and rate.tax_class != DEPOSIT_CLASS]
    for rate in others:
        if rate.name.casefold() == new.name.casefold():
            return rate.priority
    if not others:
        return 1
    is_same_area = all(rate.region == new.region and rate.postcodes == new.postcodes for rate in others)
    if is_same_area and len({rate.priority for rate in others}) == 1 and (can_replace or not new.name):
        return others[0].priority
    unused = min(set(range(1, MAX_LINE_TAXES)) - {rate.priority for rate in others}, default=MAX_LINE_TAXES)
    # A row that starts later may be meant to succeed the other.
    if is_same_area and not can_replace and all(rate.name and rate.from_ms == new.from_ms for rate in (new, *others)):
        return unused
    other = max(others, key=lambda rate: rate.priority)
    raise InvalidInputError(
        "{other} also applies there. Enter priority {unused} to charge both, or {used} to charge the more local one.",
        other=describe_rate(other),
        unused=unused,
        used=other.priority,
    ).for_field("priority")


def is_plain(rates: Iterable[DestinationRate], country: str) -> bool:
    """Return whether a country's rows have no names, priorities or dates, as in version 0.3."""
    return not any(
        rate.name or rate.priority > 1 or rate.from_ms or rate.until_ms < FOREVER_MS
        for rate in rates
        if rate.country == country
    )


def describe_displaced(rates: Sequence[DestinationRate], new: DestinationRate) -> Iterator[Message]:
    """Say which rates a plain row replaces, altogether or in its part of their area."""
    for rate in rates:
        is_wider = rate.region in ("", new.region) and rate.covers_postcode(new.postcode)
        if is_wider and _can_meet(rate, new) and rate.tax_class == new.tax_class and rate.tax_bp != new.tax_bp:
            yield Message(
                "{new} is now charged instead of {old}. To charge both, give each a name and a priority.",
                new=describe_rate(new),
                old=describe_rate(rate),
            )


def add_rates(
    rates: Sequence[DestinationRate], additions: Iterable[DestinationRate], *, can_replace: bool
) -> list[DestinationRate]:
    """Return the table with further rows. With *can_replace*, each takes its period from the rows of the same scope.

    Raises:
        InvalidInputError: Two rows would apply to the same sale, and neither is more specific.
    """
    additions = list(dict.fromkeys(additions))
    by_scope = defaultdict(list)
    for rate in rates:
        by_scope[_get_scope(rate)].append(rate)
    numbers = {(rate.place, rate.name): rate.registration for rate in (*rates, *additions) if rate.registration}
    for new in additions if can_replace else ():
        scope = _get_scope(new)
        by_scope[scope] = [rest for rate in by_scope[scope] for rest in _subtract_period(rate, new)]
    kept = (rate for rows in by_scope.values() for rate in rows)
    # A number belongs to the tax, so it outlasts a change of rate.
    numbered = (replace(rate, registration=numbers.get((rate.place, rate.name), "")) for rate in (*kept, *additions))
    merged = list(dict.fromkeys(numbered))
    _check_overlaps(merged)
    return merged


def check_local_rates(rates: Sequence[DestinationRate], additions: Sequence[DestinationRate]) -> None:
    """Raise InvalidInputError if a file's local rates would displace the state's rate instead of adding to it."""
    statewide = {
        (rate.place, rate.tax_class, rate.priority): rate
        for rate in (*rates, *additions)
        if rate.region and not rate.postcode
    }
    highest = {
        (rate.place, rate.tax_class, rate.priority): rate
        for rate in sorted(additions, key=lambda rate: rate.rate_bp)
        if rate.postcode
    }
    for key, rate in highest.items():
        if key in statewide and 0 < rate.rate_bp < statewide[key].rate_bp:
            raise InvalidInputError(
                "{first} would be charged instead of {second}. Give local rates another priority to charge both.",
                first=describe_rate(rate),
                second=describe_rate(statewide[key]),
            )


def check_leftovers(rates: Sequence[DestinationRate], additions: Sequence[DestinationRate], now_ms: int) -> None:
    """Raise InvalidInputError if a file that replaces local rates leaves an old one at some of its postal codes."""
    scopes = set(map(_get_scope, additions))
    from_ms = max(now_ms, min((new.from_ms for new in additions), default=0))
    leftovers = [rate for rate in rates if _get_scope(rate) not in scopes and rate.until_ms > from_ms]
    # Sweep over the postal codes, keeping the old and the new row that reach furthest.
    furthest: dict[tuple[str, str, bool], DestinationRate] = {}
    for rate in sorted(
        (rate for rate in (*leftovers, *additions) if rate.postcode), key=lambda rate: rate.postcode_span
    ):
        is_new = _get_scope(rate) in scopes
        other = furthest.get((rate.place, rate.tax_class, not is_new))
        if other and _can_meet(rate, other):
            raise InvalidInputError(
                "{rate} would still apply at postal codes of this file. Remove or end it first, or add it to the file.",
                rate=describe_rate(other if is_new else rate),
            )
        key = rate.place, rate.tax_class, is_new
        furthest[key] = max(rate, furthest.get(key, rate), key=lambda rate: rate.postcode_span[1])


def find_lapsing_rate(rates: Sequence[DestinationRate], now_ms: int, notice_ms: int) -> DestinationRate | None:
    """Return a row that has ended or ends within *notice_ms*, and that no other follows in time."""
    by_scope = defaultdict(list)
    for rate in rates:
        by_scope[_get_scope(rate)].append(rate)
    for rate in (rate for rate in rates if rate.until_ms <= now_ms + notice_ms):
        needed_ms = max(rate.until_ms, now_ms)
        if not any(other.from_ms <= needed_ms < other.until_ms for other in by_scope[_get_scope(rate)]):
            return rate
    return None


def describe_rate(rate: DestinationRate) -> str:
    """Return a row in a few words, such as "CA-BC PST 7 %"."""
    words = rate.place, rate.postcodes, rate.name, f"{format_tax_rate(rate.tax_bp)} %"
    return " ".join(filter(None, words))


def _get_scope(rate: DestinationRate) -> tuple[object, ...]:
    return rate.place, rate.postcodes, rate.tax_class, rate.priority


def _can_meet(rate: DestinationRate, other: DestinationRate) -> bool:
    """Return whether some address is covered by both rows."""
    if rate.country != other.country or (rate.region and other.region and rate.region != other.region):
        return False
    return rate.postcode_span[0] <= other.postcode_span[1] and other.postcode_span[0] <= rate.postcode_span[1]


def _subtract_period(rate: DestinationRate, new: DestinationRate) -> Iterator[DestinationRate]:
    if rate.from_ms < new.from_ms:
        yield replace(rate, until_ms=min(rate.until_ms, new.from_ms))
    if rate.until_ms > new.until_ms and new.from_ms:  # as after a tax holiday
        yield replace(rate, from_ms=max(rate.from_ms, new.until_ms))


def _check_overlaps(rates: Iterable[DestinationRate]) -> None:
    """Sweep over the postal codes, keeping the rows whose ranges are still open."""
    open_rates = defaultdict[object, list[DestinationRate]](list)
    for rate in sorted(rates, key=lambda rate: (rate.postcode_span[0], -rate.postcode_span[1])):
        first, last = rate.postcode_span
        rivals = open_rates[rate.place, rate.tax_class, rate.priority]
        rivals[:] = [rival for rival in rivals if rival.postcode_span[1] >= first]
        for rival in rivals:
            if rival.until_ms <= rate.from_ms or rate.until_ms <= rival.from_ms:
                continue
            names = {"first": describe_rate(rival), "second": describe_rate(rate)}
            if rival.postcode_span == (first, last):
                message = Message(
                    "{first} and {second} would apply at the same time. Replace the first (--replace), or give each a "
                    "name and a priority of its own to charge both.",
                    **names,
                )
                raise InvalidInputError(message).for_field("first_day" if rate.from_ms else "percent")
            if rival.postcode_span[1] < last:
                message = Message("The postal codes of {first} and {second} overlap. Shorten one range.", **names)
                raise InvalidInputError(message).for_field("postcode")
        rivals.append(rate)
