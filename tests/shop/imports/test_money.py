"""Tests for exact parsing and formatting of prices and quantities."""

from __future__ import annotations

import cProfile

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.common import i18n
from coopnode.common.errors import ParseError
from coopnode.common.money import (
    currency_exponent,
    detect_decimal_separator,
    format_milli,
    format_minor,
    parse_amount,
    parse_number,
    parse_price,
    parse_quantity,
    parse_typed_quantity,
)
from coopnode.protocol.limits import MAX_PRICE_MINOR, MAX_QUANTITY_MILLI

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("text", "currency", "price_minor"),
    [
        ("1.234,50", "EUR", 123450),
        ("1,234.50", "EUR", 123450),
        ("12", "EUR", 1200),
        ("€ 4,20", "EUR", 420),
        ("4.20 EUR", "EUR", 420),
        ("4.20eur", "EUR", 420),
        ("EUR4,2", "EUR", 420),
        ("1.234.567", "EUR", 123456700),
        ("1.234.567,89", "EUR", 123456789),
        ("1 234,50", "EUR", 123450),
        ("1\u202f234,50 €", "EUR", 123450),
        ("1'234.50 Fr.", "CHF", 123450),
        ("1’234.50", "CHF", 123450),
        (".99", "USD", 99),
        ("$.99", "USD", 99),
        ("$5", "USD", 500),
        ("EUR.99", "EUR", 99),
        ("Rs.500", "INR", 50000),
        ("Fr. 500", "CHF", 50000),
        ("kr 1 234,50", "SEK", 123450),
        ("4,-", "EUR", 400),
        ("12,- €", "EUR", 1200),
        ("1.200,– EUR", "EUR", 120000),
        ("12.- CHF", "CHF", 1200),
        ("+4,20", "EUR", 420),
        ("0.500", "EUR", 50),
        ("4.2000", "EUR", 420),
        ("0", "EUR", 0),
        ("1000", "JPY", 1000),
        ("1,000", "JPY", 1000),
        ("¥1,234,567", "JPY", 1234567),
        ("1000.00", "JPY", 1000),
        ("1.250", "KWD", 1250),
        ("1,250", "KWD", 1250),
        ("1.5 KWD", "KWD", 1500),
        ("1,234.500", "KWD", 1234500),
        ("5000", "CLP", 5000),
        ("1.000.000 ₫", "VND", 1000000),
    ],
)
def test_price_is_parsed_exactly(text: str, currency: str, price_minor: int) -> None:
    assert parse_price(text, currency) == price_minor


@pytest.mark.parametrize(
    ("text", "currency", "message"),
    [
        ("4.205,123", "EUR", "too many decimals: EUR allows 2"),
        ("0.125", "EUR", "too many decimals: EUR allows 2"),
        ("4.50", "JPY", "too many decimals: JPY allows 0"),
        ("1.2345", "KWD", "too many decimals: KWD allows 3"),
        ("-4.20", "EUR", "negative"),
        ("−4.20", "EUR", "negative"),
        ("4.20-", "EUR", "negative"),
        ("-12,- €", "EUR", "negative"),
        ("12,- USD", "EUR", "not a price in EUR"),
        ("(4.20)", "EUR", "negative"),
        ("€ -4.20", "EUR", "negative"),
        ("4.20 USD", "EUR", "not a price in EUR"),
        ("£4.20", "EUR", "not a price in EUR"),
        ("12 per kg", "EUR", "not a price in EUR"),
        ("free", "EUR", "not a price"),
        ("Rs..99", "INR", "not a price"),
        ("1e5", "EUR", "not a number"),
        ("1.2.3", "EUR", "not a number"),
        ("1,234,5", "EUR", "not a number"),
        ("1.234.50", "EUR", "not a number"),
        ("12,34,567.00", "EUR", "not a number"),
        ("4.205", "EUR", "could mean 4205 or 4.205"),
        ("9" * 30, "EUR", "too many digits"),
        ("99999999999999999", "EUR", "exceeds the maximum price"),
        ("٤٫٢٠", "EUR", "not a price"),
        ("\x1b[31m", "EUR", "not a number|not a price"),
    ],
)
def test_invalid_price_is_rejected_with_reason(text: str, currency: str, message: str) -> None:
    with pytest.raises(ParseError, match=message):
        parse_price(text, currency)


def test_dash_for_zero_cents_overrides_the_files_separator() -> None:
    assert parse_price("1.200,-", "EUR", decimal=".") == 120000


def test_decimal_separator_disambiguates_three_digits() -> None:
    assert parse_price("1.234", "EUR", decimal=",") == 123400
    assert parse_quantity("1.234", decimal=".") == 1234
    assert parse_quantity("1,234", decimal=".") == 1_234_000
    with pytest.raises(ParseError, match="too many decimals: EUR allows 2"):
        parse_price("1.234", "EUR", decimal=".")


@pytest.mark.parametrize(
    ("texts", "separator"),
    [
        (["4,20", "12", "1.000"], ","),
        (["€ 4.20", "1,234"], "."),
        (["1.234.567"], ","),
        (["1.234"], None),
        (["4,20", "4.20"], None),
        (["", "free", "12"], None),
    ],
)
def test_decimal_separator_is_inferred_from_unambiguous_numbers(texts: list[str], separator: str | None) -> None:
    assert detect_decimal_separator(texts) == separator


def test_exponents_follow_iso_4217() -> None:
    assert [currency_exponent(code) for code in ("JPY", "KRW", "CLP", "VND", "ISK")] == [0] * 5
    assert [currency_exponent(code) for code in ("KWD", "BHD", "OMR", "JOD", "TND")] == [3] * 5
    assert [currency_exponent(code) for code in ("EUR", "USD", "CHF", "PLN")] == [2] * 4


def test_amount_may_be_negative() -> None:
    assert [parse_amount(text, "EUR") for text in ("4,20", " -4.20 ", "-0")] == [420, -420, 0]
    with pytest.raises(ParseError):
        parse_amount("--4", "EUR")


def test_price_is_formatted_with_currency_exponent() -> None:
    assert format_minor(420, "EUR") == "4.20 EUR"
    assert format_minor(5, "EUR") == "0.05 EUR"
    assert format_minor(1000, "JPY") == "1000 JPY"
    assert format_minor(1250, "KWD") == "1.250 KWD"
    assert format_minor(-1, "EUR") == "-0.01 EUR"


@given(st.integers(0, MAX_PRICE_MINOR), st.sampled_from(["EUR", "JPY", "KWD", "CLF"]))
def test_price_round_trips(price_minor: int, currency: str) -> None:
    assert parse_price(format_minor(price_minor, currency), currency) == price_minor


@given(st.integers(0, MAX_PRICE_MINOR), st.booleans())
def test_price_with_thousands_separators_round_trips(price_minor: int, is_german: bool) -> None:
    units, cents = divmod(price_minor, 100)
    text = f"{units:,}.{cents:02d}"
    if is_german:
        text = text.translate(str.maketrans(",.", ".,"))
    assert parse_price(text, "EUR") == price_minor


@given(st.integers(0, MAX_QUANTITY_MILLI))
def test_quantity_round_trips(quantity_milli: int) -> None:
    assert parse_quantity(format_milli(quantity_milli), decimal=".") == quantity_milli


@given(st.text())
def test_any_text_is_a_valid_price_or_rejected(text: str) -> None:
    message = ""
    price_minor = 0
    try:
        price_minor = parse_price(text, "EUR")
    except ParseError as error:
        message = str(error)
    assert 0 <= price_minor <= MAX_PRICE_MINOR
    assert message.isprintable()


def test_quantities_use_thousandths() -> None:
    assert [parse_quantity(text) for text in ("2.5", "2,5", "12", "0.125")] == [2500, 2500, 12000, 125]
    assert [format_milli(milli) for milli in (2500, 12000, 125, 100, 0)] == ["2.5", "12", "0.125", "0.1", "0"]


@pytest.mark.parametrize("text", ["-1", "0.0001", "1.000", "many", "", "9999999999999"])
def test_invalid_quantity_is_rejected(text: str) -> None:
    with pytest.raises(ParseError):
        parse_quantity(text)


def test_number_keeps_full_precision() -> None:
    assert str(parse_number("0.1234567890123456789")) == "0.1234567890123456789"


@pytest.mark.parametrize(
    ("locale", "country", "text", "expected_milli"),
    [
        ("en", "GB", "2.750", 2_750),
        ("en", "GB", "1,125", None),
        ("de", "DE", "2,750", 2_750),
        ("de", "DE", "2.745", 2_745),  # as a form fills it in
        ("de", "DE", "1.000", None),
        ("en", "DE", "1.000", None),
    ],
)
def test_typed_quantity_follows_the_locale(locale: str, country: str, text: str, expected_milli: int | None) -> None:
    with i18n.use_locale(locale), i18n.use_country(country):
        if expected_milli is None:
            with pytest.raises(ParseError, match="ambiguous"):
                parse_typed_quantity(text)
        else:
            assert parse_typed_quantity(text) == expected_milli


def test_pence_are_a_price_only_in_pounds() -> None:
    assert parse_price("85p", "GBP") == 85
    with pytest.raises(ParseError):
        parse_price("85p", "EUR")


@pytest.mark.parametrize("text", ["1 " * 125_000 + "!", "9" * 250_000], ids=["groups", "digits"])
def test_long_text_is_refused_without_a_call_for_each_character(text: str) -> None:
    with cProfile.Profile(builtins=False) as profile, pytest.raises(ParseError, match="is not a number"):
        parse_typed_quantity(text)
    assert sum(entry.callcount for entry in profile.getstats()) < 10_000
