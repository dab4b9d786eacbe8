"""Tests for translation completeness and locale-specific formatting."""

from __future__ import annotations

import re

import msgspec
import pytest

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError, ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import format_money, parse_price
from coopnode.node.governance import labels
from coopnode.shop.site import filters
from tests.tools.translations import (
    TRANSLATED_LANGUAGES,
    MessageId,
    compile_catalog,
    extract_messages,
    get_catalog_path,
    load_catalog,
)

PLACEHOLDER = re.compile(r"\{[^}]+\}")


@pytest.fixture(scope="module")
def extracted() -> set[MessageId]:
    return {message_id for message_id, _ in extract_messages()}


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("language", TRANSLATED_LANGUAGES)
def test_every_message_is_translated(language: str, extracted: set[MessageId]) -> None:
    """`make translations` adds new messages, which must then be translated by hand."""
    translations = {entry.id: entry.string for entry in load_catalog(language) if entry.id}
    singular_ids = {entry if isinstance(entry, str) else entry[0] for entry in extracted}
    assert {entry if isinstance(entry, str) else entry[0] for entry in translations} == singular_ids
    for message_id, translation in translations.items():
        forms = (translation,) if isinstance(translation, str) else tuple(translation or ("",))
        assert all(forms), message_id
        placeholders = set(PLACEHOLDER.findall(message_id if isinstance(message_id, str) else " ".join(message_id)))
        for form in forms:
            assert set(PLACEHOLDER.findall(form)) <= placeholders, message_id
            assert set(PLACEHOLDER.findall(form)) >= placeholders - {"{number}"}, message_id
            assert '"' not in form, "translations may be used in HTML attributes"


@pytest.mark.parametrize("language", TRANSLATED_LANGUAGES)
def test_compiled_catalog_is_up_to_date(language: str) -> None:
    # Compared outside the assertion, because pytest needs minutes to show the difference.
    is_current = get_catalog_path(language, "mo").read_bytes() == compile_catalog(load_catalog(language))
    assert is_current, "run `make translations`"


def test_timestamps_in_a_message_are_marked_up_and_values_are_escaped() -> None:
    message = Message("<From> {start:datetime}: {rest}", start=0, rest=Message("{name} & co", name="<b>\u202e"))
    assert filters.render_message(message) == (
        '&lt;From&gt; <time datetime="1970-01-01T00:00Z">1 Jan 1970, 00:00 UTC</time>: &lt;b&gt; &amp; co'
    )
    assert filters.render_message(Message("<b>{0}")) == "&lt;b&gt;{0}"


@pytest.mark.parametrize(
    ("accepted", "language"),
    [
        ("", "en"),
        ("de-CH,de;q=0.9,en;q=0.8", "de-CH"),
        ("it, fr;q=0.7, de;q=0.8", "de"),
        ("fr;q=0, en-GB", "en-GB"),
        ("nonsense;;;q=x,fr", "fr"),
        ("zh", "en"),
    ],
)
def test_language_is_negotiated_from_accept_language(accepted: str, language: str) -> None:
    assert i18n.negotiate_locale(accepted) == language


@pytest.mark.parametrize(
    ("language", "expected"),
    [
        ("en", ("€1,234.50", "CHF\u00a01,234.50", "12,000", "2.5 kg in stock", "5.5 %", "14 Mar 2027, 18:00 UTC")),
        (
            "de",
            ("1.234,50\u00a0€", "1.234,50\u00a0CHF", "12.000", "2,5 kg vorrätig", "5,5 %", "14.03.2027, 18:00 UTC"),
        ),
        (
            "fr",
            (
                *("1\u202f234,50\u00a0€", "1\u202f234,50\u00a0CHF", "12\u202f000"),
                *("2,5 kg en stock", "5,5 %", "14 mars 2027, 18:00 UTC"),
            ),
        ),
    ],
)
def test_numbers_money_and_dates_are_localized(language: str, expected: tuple[str, ...]) -> None:
    with i18n.use_locale(language):
        assert expected == (
            format_money(123_450, "EUR"),
            format_money(123_450, "CHF"),
            i18n.format_integer(12_000),
            filters.format_stock({"available": True, "quantity": "2.5"}, "KGM"),
            filters.format_percent(550),
            i18n.format_datetime(1_805_047_200_000),
        )


@pytest.mark.parametrize(
    ("amount_minor", "currency", "expected"),
    [
        (-5, "EUR", "-€0.05"),
        (1_000, "JPY", "JP¥1,000"),
        (1_250, "KWD", "KWD\u00a01.250"),
        (1_251, "IQD", "IQD\u00a01.251"),  # ISO 4217 has three decimals here; CLDR would round to none
        (100, "ZZZ", "ZZZ\u00a01.00"),
        (10**32 + 1, "USD", "US$1" + ",000" * 10 + ".01"),
    ],
)
def test_money_is_never_rounded_for_display(amount_minor: int, currency: str, expected: str) -> None:
    assert format_money(amount_minor, currency) == expected


@pytest.mark.parametrize(("language", "expected"), [("en", "'a'; b; c"), ("de", "„a“; b; c"), ("fr", "« a » ; b ; c")])
def test_punctuation_is_localized(language: str, expected: str) -> None:
    with i18n.use_locale(language):
        assert labels.join_clauses(labels.quote_text("a"), "b", "c") == expected


@pytest.mark.parametrize(
    ("milli", "unit", "expected"),
    [
        (100_000, "", "100 pieces"),
        (100_000, "C62", "100 pieces"),
        (3_000, "PR", "3 pairs"),
        (8_000, "XRO", "8 rolls"),
        (500_000, "XST", "500 sheets"),
        (6_000, "XBO", "6 units"),
        (2_000, "KGM", "2 kg"),
        (2_500, "", "2.5"),
    ],
)
def test_package_size_names_its_unit(milli: int, unit: str, expected: str) -> None:
    assert filters.format_package_size(milli, unit) == expected


def test_decimal_places_are_kept_or_trimmed_as_requested() -> None:
    assert [i18n.format_decimal(number) for number in ("1", "1.0", "-1234.500")] == ["1", "1.0", "-1,234.500"]
    assert [i18n.format_scaled(value, 3) for value in (0, 2_500, 10_000, -1)] == ["0", "2.5", "10", "-0.001"]


def test_error_is_translated_from_its_message_id_and_values() -> None:
    with pytest.raises(ParseError) as raised:
        parse_price("{dear}", "EUR")
    error = InvalidInputError("{reason:sentence}", reason=raised.value)
    stored = msgspec.json.decode(msgspec.json.encode(error.message), type=Message)
    with i18n.use_locale("de"):
        assert stored.translate() == "„{dear}“ ist kein Preis."
        assert str(error) == "'{dear}' is not a price."
        assert Message("{count:,}", count=12_000).translate() == "12.000"
        assert i18n.translate_message("Page not found.") == "Seite nicht gefunden."
        assert i18n.ngettext("{number} day", "{number} days", 1) == "1 Tag"
    assert i18n.get_locale() == "en"
