"""Parse and format prices (integers in minor units, such as cents) and quantities (integers in thousandths).

Values never pass through a float and money is never rounded. In "1.234" the point may be a decimal or a thousands
separator. Such a number is rejected unless the caller supplies the separator (see `detect_decimal_separator`), because
a wrong guess is off by a factor of 1000.
"""

from __future__ import annotations

import re
import string
from collections.abc import Iterable
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError, ParseError, parsing_input
from coopnode.protocol import decimals
from coopnode.protocol.limits import MAX_PRICE_MINOR, MAX_QUANTITY_MILLI

# ISO 4217, list one. All other currencies have two decimals.
_NO_DECIMALS = "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF"
_THREE_DECIMALS = "BHD IQD JOD KWD LYD OMR TND"
_FOUR_DECIMALS = "CLF UYW"
_EXPONENTS = {
    **dict.fromkeys(_NO_DECIMALS.split(), 0),
    **dict.fromkeys(_THREE_DECIMALS.split(), 3),
    **dict.fromkeys(_FOUR_DECIMALS.split(), 4),
}
_CURRENCY_SYMBOLS: dict[str, tuple[str, ...]] = {
    "€": ("EUR",),
    "£": ("GBP", "EGP", "FKP", "GIP", "SHP"),
    "$": ("USD", "CAD", "AUD", "NZD", "SGD", "HKD", "MXN", "CLP", "COP", "ARS", "TWD", "UYU"),
    "us$": ("USD",),
    "a$": ("AUD",),
    "ca$": ("CAD",),
    "r$": ("BRL",),
    "¥": ("JPY", "CNY"),
    "円": ("JPY",),
    "₩": ("KRW",),
    "₫": ("VND",),
    "₹": ("INR",),
    "rs": ("INR", "PKR", "LKR", "NPR", "MUR"),
    "₺": ("TRY",),
    "₴": ("UAH",),
    "₪": ("ILS",),
    "₽": ("RUB",),
    "руб": ("RUB", "BYN"),
    "грн": ("UAH",),
    "₦": ("NGN",),
    "fr": ("CHF", "XAF", "XOF", "XPF"),
    "sfr": ("CHF",),
    "kr": ("SEK", "NOK", "DKK", "ISK"),
    "zł": ("PLN",),
    "kč": ("CZK",),
    "ft": ("HUF",),
    "lei": ("RON", "MDL"),
    "euro": ("EUR",),
}
_ABBREVIATIONS = frozenset({"rs", "fr", "sfr", "kr"})
_SPACES = str.maketrans(dict.fromkeys("\u00a0\u202f\u2009\t", " ") | {"\u2019": "'", "\u2212": "-"})
_PLAIN_PRICE = re.compile(r"[0-9]{1,7}[.,][0-9]{2}")
_PENCE = re.compile(r"([0-9]{1,3}) ?p")
_NUMBER = re.compile(r"[0-9]+(?:[., '][0-9]+)*")
_FIGURE = re.compile(r"(?P<sign>-?)(?P<number>\+?[.,]?[0-9](?:[0-9.,' ]*[0-9])?) ?(?P<magnitude>[A-Za-z]*)")
_MONEY = re.compile(
    r"(?P<before>[€£$]|[A-Z]{3})? ?(?P<amount>.{1,60}?) ?(?P<after>[€£$]|(?<![A-Za-z])(?!Mio|Mrd)[A-Za-z]{3})?"
)
_MAGNITUDES = {"k": 3, "K": 3, "M": 6, "mn": 6, "Mio": 6, "million": 6, "bn": 9, "Mrd": 9, "Md": 9}
"""Powers of ten. "Billion" is left out because it means 10^12 in German and French."""
_NUMERIC_PART = re.compile(r"[0-9](?:.*[0-9])?", re.DOTALL)
_ZERO_FRACTION_SUFFIXES = frozenset({",-", ".-", ",–", ".–", ",—", ".—"})
# Below Decimal's precision of 28 digits, so arithmetic never rounds.
_MAX_DIGITS = 24
_MAX_EXAMINED_CHARS = 1_000
"""A stranger can fill a form's field with 250,000 characters, which are parsed on the event loop."""


def currency_exponent(currency: str) -> int:
    """Return the number of decimals of `currency` (ISO 4217)."""
    return _EXPONENTS.get(currency, 2)


def parse_price(text: str, currency: str, *, decimal: str | None = None) -> int:
    """Parse a price ("1.234,50", "€ 4,20", "4.20 EUR") into minor units of `currency`.

    `decimal` is the file's decimal separator, if known. Raises ParseError if the text is not a number, is negative, has
    too many decimals or names another currency.
    """
    places = currency_exponent(currency)
    if places == 2 and _PLAIN_PRICE.fullmatch(text):  # most prices of a large import
        return int(text[:-3] + text[-2:])
    if currency == "GBP" and (pence := _PENCE.fullmatch(text.strip())):
        return int(pence[1])
    if places == 0:
        separators: str | None = ""
    elif decimal is None and places > 2:
        separators = ".,"
    else:
        separators = decimal
    return _to_price_minor(parse_number(_strip_currency(text, currency), decimal=separators), currency, text)


def _to_price_minor(price: Decimal, currency: str, text: str) -> int:
    if price < 0:
        raise ParseError("'{text}' is negative", text=_excerpt(text))
    price_minor = _scale_exactly(price, places := currency_exponent(currency))
    if price_minor is None:
        raise ParseError(
            "'{text}' has too many decimals: {currency} allows {places}",
            text=_excerpt(text),
            currency=currency,
            places=places,
        )
    if price_minor > MAX_PRICE_MINOR:
        raise ParseError("'{text}' exceeds the maximum price", text=_excerpt(text))
    return price_minor


def parse_price_input(text: str, currency: str, field: str = "", *, is_signed: bool = False) -> int:
    """Parse an amount that a user typed into minor units. Raises InvalidInputError for *field*.

    With *is_signed* it may be negative; see `parse_amount`.
    """
    with parsing_input(field):
        return parse_amount(text, currency) if is_signed else parse_price(text, currency)


def parse_money(text: str, default_currency: str = "") -> tuple[int, str]:
    """Parse "12k EUR" or "€ 1200" into minor units and an ISO 4217 code. Raises InvalidInputError."""
    match = _MONEY.fullmatch(" ".join(text.split()))
    symbol = "" if match is None or (match["before"] and match["after"]) else match["before"] or match["after"]
    candidates = (default_currency,) if symbol is None else _CURRENCY_SYMBOLS.get(symbol, (symbol.upper(),))
    guess = "" if symbol == "$" else candidates[0]  # too many countries have dollars
    currency = default_currency if default_currency in candidates else guess
    # Without this check, "5 mil" would be 5 units of a currency named MIL.
    if match is None or not currency or (currency != default_currency and not i18n.is_current_currency(currency)):
        raise InvalidInputError("Enter an amount with its currency, such as 1200 EUR.")
    with parsing_input():
        return _to_price_minor(parse_figure(match["amount"]), currency, text), currency


def find_currencies(price: str) -> tuple[str, ...]:
    """Return the currencies that the symbol or code in a price may stand for, the most common first."""
    symbol = _NUMERIC_PART.sub("", price.translate(_SPACES)).strip(" .,-")
    is_code = len(symbol) == 3 and i18n.is_current_currency(symbol.upper())
    return _CURRENCY_SYMBOLS.get(symbol.casefold(), (symbol.upper(),) if is_code else ())


def parse_amount(text: str, currency: str) -> int:
    """Parse a payment amount into minor units. It may be negative, to reverse an earlier payment."""
    digits = text.strip().removeprefix("-")
    return parse_price(digits, currency) * (1 if digits == text.strip() else -1)


@lru_cache(maxsize=4_096, typed=True)  # A page of search results formats forty prices.
def format_minor(price_minor: decimals.ExactNumber, currency: str, base_quantity: int = 1) -> str:
    """Format a price so that `parse_price` can read it: "4.20 EUR", "1000 JPY", "1.250 KWD".

    A *base_quantity* above 1 is appended: "3.80 EUR per 100".
    """
    return f"{format_amount(price_minor, currency)} {currency}" + (f" per {base_quantity}" if base_quantity > 1 else "")


def format_money(amount_minor: int, currency: str) -> str:
    """Format an amount for people, in the current locale: "€1,234.50", "1.234,50 €"."""
    return i18n.format_currency(to_decimal(amount_minor, currency), currency)


def format_base_price(
    price_minor: decimals.ExactNumber | str, currency: str, base_quantity: int = 1, *, is_exact: bool = False
) -> str:
    """Format a unit price for people: "€0.0252", "€3.80 per 100".

    It is rounded to a hundredth of the minor unit unless *is_exact* is set, as on invoices, which must multiply out.
    """
    exact_minor = decimals.decode_decimal(price_minor)
    shown_minor = (
        exact_minor if is_exact or isinstance(exact_minor, int) else decimals.round_to_places(Fraction(exact_minor), 2)
    )
    price = i18n.format_currency(to_decimal(shown_minor, currency), currency)
    if base_quantity == 1:
        return price
    return i18n._("{price} per {number}", price=price, number=i18n.format_integer(base_quantity))


def format_number(number: decimals.ExactNumber | str) -> str:
    """Format a quantity for people, in the current locale: "1,200", "0,35"."""
    return i18n.format_decimal(str(decimals.encode_decimal(decimals.decode_decimal(number))))


def format_amount(amount_minor: decimals.ExactNumber, currency: str) -> str:
    """Format an amount without its currency, for form fields and files: "4.20", "-1000"."""
    if type(amount_minor) is int and amount_minor >= 0 and currency_exponent(currency) == 2:
        return f"{amount_minor // 100}.{amount_minor % 100:02d}"  # Every search result has two, and Decimal is slow.
    return f"{to_decimal(amount_minor, currency):f}"


def to_decimal(amount_minor: decimals.ExactNumber, currency: str) -> Decimal:
    """Convert minor units exactly to major units, keeping all of the currency's decimal places."""
    return Decimal(f"{decimals.encode_decimal(amount_minor)}e-{currency_exponent(currency)}")


def parse_quantity(text: str, *, decimal: str | None = None) -> int:
    """Parse a quantity ("12", "2.5", "2,5") into thousandths. Raises ParseError."""
    quantity = parse_number(text, decimal=decimal)
    quantity_milli = _scale_exactly(quantity, 3)
    if quantity_milli is None:
        raise ParseError("'{text}' has more than three decimals", text=_excerpt(text))
    if quantity_milli > MAX_QUANTITY_MILLI:
        raise ParseError("'{text}' exceeds the maximum quantity", text=_excerpt(text))
    return quantity_milli


def parse_typed_quantity(text: str) -> int:
    """Like `parse_quantity`, for a field or an option. It accepts all that `format_milli` returns.

    The locale's decimal separator is not ambiguous, so that a scale's "2.750" can be typed as it reads.
    """
    separators = i18n.format_decimal("0.5").strip("05")
    if not text.strip().endswith("0"):
        separators += "."  # Forms fill in a point in every locale, but never trailing zeros.
    elif i18n.get_locale_tag() == i18n.ENGLISH:
        separators = ""  # Without a region, this may be a German shop, where "1.000" is a thousand.
    return parse_quantity(text, decimal=separators if any(separator in text for separator in separators) else None)


def parse_quantity_input(text: str) -> decimals.Quantity:
    """Parse a quantity to order, ship or return that a user typed: "3", "0.35", "0,35". Raises InvalidInputError."""
    try:
        quantity_milli = parse_typed_quantity(text)
    except ParseError:
        raise InvalidInputError("Enter the quantity as a number, such as 3 or 0.35.") from None
    return decimals.decode_decimal(Decimal(quantity_milli) / 1_000)


def format_milli(quantity_milli: int) -> str:
    """Format a quantity given in thousandths without trailing zeros: "12", "2.5"."""
    integer, fraction = divmod(quantity_milli, 1000)
    return f"{integer}.{fraction:03d}".rstrip("0").rstrip(".")


def parse_tax_rate(text: str) -> decimals.ExactNumber:
    """Parse a percentage ("19", "8.875", "7,7 %") into basis points. Raises ParseError."""
    rate_bp = parse_number(text.replace("%", ""), decimal=".,").scaleb(2)  # no rate has a thousands separator
    if rate_bp > 10_000 or _scale_exactly(rate_bp, decimals.RATE_PLACES) is None:
        raise ParseError(
            "'{text}' is not a valid tax rate: expected 0 to 100 percent with at most four decimals",
            text=_excerpt(text),
        )
    return decimals.decode_decimal(rate_bp)


def parse_tax_rate_input(text: str, field: str = "") -> int | str:
    """Parse a typed percentage, such as "8.875", into encoded basis points. Raises InvalidInputError for *field*."""
    try:
        return decimals.encode_decimal(parse_tax_rate(text))
    except ParseError:
        raise InvalidInputError("Enter the tax rate as a percentage, such as 19 or 8.875.").for_field(field) from None


def parse_discount_input(text: str, currency: str) -> tuple[int, int]:
    """Parse "3.00" or "10%" into (minor units, basis points), one of which is 0. Raises InvalidInputError."""
    text = text.strip()
    try:
        if text.endswith("%"):
            return 0, round(parse_tax_rate(text))
        return parse_amount(text, currency) if text else 0, 0
    except ParseError:
        raise InvalidInputError("Enter the discount as an amount or a percentage, such as 3.00 or 10%.") from None


def format_tax_rate(rate_bp: decimals.ExactNumber | str) -> str:
    """Format a rate as a percentage without the sign, for form fields and files: "7", "8.875"."""
    return str(decimals.encode_decimal(Decimal(rate_bp) / 100))


def parse_number(text: str, *, decimal: str | None = None) -> Decimal:
    """Parse a non-negative number with optional thousands separators (point, comma, space, apostrophe).

    `decimal` lists the characters to treat as decimal separators in ambiguous numbers such as "1.234". If it is None,
    such numbers raise ParseError.
    """
    number = re.sub("  +", " ", text.translate(_SPACES).strip())
    if number.startswith(("-", "(")) or number.endswith("-"):
        raise ParseError("'{text}' is negative", text=_excerpt(text))
    number = number.removeprefix("+")
    if number[:1] in (".", ","):
        number = f"0{number}"
    if len(number) > _MAX_EXAMINED_CHARS or not _NUMBER.fullmatch(number):
        raise ParseError("'{text}' is not a number", text=_excerpt(text))
    if sum(map(str.isdigit, number)) > _MAX_DIGITS:
        raise ParseError("'{text}' has too many digits", text=_excerpt(text))
    integer, fraction = _split_number(number, decimal)
    return Decimal(f"{integer}.{fraction or 0}")


def parse_figure(text: str) -> Decimal:
    """Parse a number that a person typed, with an optional sign and magnitude: "-1,5", "900k", "2.5 million".

    Raises ParseError for anything that has two readings, such as "1.500", or "2m" (million or meters).
    """
    match = _FIGURE.fullmatch(text.translate(_SPACES).strip())
    if match is None or (match["magnitude"] and match["magnitude"] not in _MAGNITUDES):
        raise ParseError("'{text}' is not a number. Write it like 1500, 1.5, 900k or 2M", text=_excerpt(text))
    value = parse_number(match["number"]).scaleb(_MAGNITUDES.get(match["magnitude"], 0))
    return -value if match["sign"] else value


def detect_decimal_separator(texts: Iterable[str]) -> str | None:
    """Return the decimal separator that the numbers use, or None if they are ambiguous or inconsistent."""
    candidates = set()
    for text in texts:
        numeric_part = _NUMERIC_PART.search(text.translate(_SPACES))
        if numeric_part is None or not _NUMBER.fullmatch(numeric_part[0]):
            continue
        separator = _last_separator(numeric_part[0])
        if separator not in (".", ","):
            continue
        if numeric_part[0].count(separator) > 1:
            candidates.add("," if separator == "." else ".")
        elif not _is_ambiguous(numeric_part[0], separator):
            candidates.add(separator)
    return candidates.pop() if len(candidates) == 1 else None


def _strip_currency(text: str, currency: str) -> str:
    """Return a price text without its currency symbol or code. Raises ParseError for negative prices."""
    clean = text.translate(_SPACES).strip()
    numeric_part = _NUMERIC_PART.search(clean)
    if numeric_part is None:
        raise ParseError("'{text}' is not a price", text=_excerpt(text))
    before = clean[: numeric_part.start()].strip()
    after = clean[numeric_part.end() :].strip()
    if "-" in before or "(" in before or (after.endswith("-") and after not in _ZERO_FRACTION_SUFFIXES):
        raise ParseError("'{text}' is negative", text=_excerpt(text))
    if after[:2] in _ZERO_FRACTION_SUFFIXES:
        # The dash stands for zero cents, so "1.200,- €" is as unambiguous as "1.200,00 €".
        return _strip_currency(f"{before} {numeric_part[0]}{after[0]}00{after[2:]}", currency)
    symbol = (before + after).strip(" .,+)")
    is_common = not symbol or symbol.upper() == currency or currency in _CURRENCY_SYMBOLS.get(symbol.casefold(), ())
    if not is_common:
        # "5k" may be 5,000 kwacha, and "Q.50" fifty quetzals or half of one.
        is_ambiguous = after in _MAGNITUDES or re.fullmatch(r"\D*[.,][0-9]+\D*", clean)
        if is_ambiguous or _fold_symbol(symbol) not in map(_fold_symbol, i18n.list_currency_symbols(currency)):
            raise ParseError("'{text}' is not a price in {currency}", text=_excerpt(text), currency=currency)
        return numeric_part[0]
    separators = [char for char in before if char in ".,"]
    if len(separators) > 1:
        raise ParseError("'{text}' is not a price", text=_excerpt(text))
    # A point directly before the digits is a decimal point ("$.99"), unless it ends an abbreviation ("Rs.500").
    if clean[: numeric_part.start()].endswith((".", ",")) and symbol.casefold() not in _ABBREVIATIONS:
        return separators[0] + numeric_part[0]
    return numeric_part[0]


def _fold_symbol(symbol: str) -> str:
    """Remove case, points, spaces and marks of the writing direction."""
    return re.sub(r"[.\s\u200e\u200f]", "", symbol).casefold()


def _split_number(number: str, decimal: str | None) -> tuple[str, str]:
    """Split `number` into integer and fractional digits."""
    separator = _last_separator(number)
    if separator not in (".", ",") or number.count(separator) > 1:
        return _remove_grouping(number), ""
    integer, fraction = number.rsplit(separator, 1)
    if _is_ambiguous(number, separator):
        if decimal is None:
            raise ParseError(
                "'{number}' is ambiguous: it could mean {integer}{fraction} or {integer}.{fraction}. Write "
                "{integer}{fraction}, or use more or fewer than three decimals",
                number=number,
                integer=integer,
                fraction=fraction,
            )
        if separator not in decimal:
            return integer + fraction, ""
    return _remove_grouping(integer), fraction


def _is_ambiguous(number: str, separator: str) -> bool:
    """Return whether the single separator could mark either thousands or decimals."""
    integer, fraction = number.rsplit(separator, 1)
    return integer.isdigit() and len(fraction) == 3 and len(integer) <= 3 and not integer.startswith("0")


def _last_separator(number: str) -> str:
    return number.rstrip(string.digits)[-1:]


def _remove_grouping(number: str) -> str:
    """Remove thousands separators. Raises ParseError unless the groups have three digits."""
    separator = _last_separator(number)
    if not separator:
        return number
    first, *groups = number.split(separator)
    if not first.isdigit() or len(first) > 3 or any(len(group) != 3 or not group.isdigit() for group in groups):
        raise ParseError("'{number}' is not a number", number=number)
    return first + "".join(groups)


def _scale_exactly(number: Decimal, places: int) -> int | None:
    """Multiply by 10**places, or return None if the result is not an integer."""
    scaled = number.scaleb(places)
    return int(scaled) if scaled == scaled.to_integral_value() else None


def _excerpt(text: str) -> str:
    """Sanitize and truncate input for an error message."""
    clean = " ".join(text.lstrip()[:_MAX_EXAMINED_CHARS].split())
    return "".join(char for char in clean if char.isprintable())[:40]
