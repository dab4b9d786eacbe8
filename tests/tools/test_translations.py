"""Tests for translation completeness and locale-specific formatting."""

from __future__ import annotations

import re

import pytest

from coopnode.common import i18n
from coopnode.web.rendering import filters
from tests.tools.translations import (
    TRANSLATED_LANGUAGES,
    compile_catalog,
    extract_messages,
    get_catalog_path,
    load_catalog,
)

PLACEHOLDER = re.compile(r"\{\w+\}")


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("language", TRANSLATED_LANGUAGES)
def test_every_message_is_translated(language: str) -> None:
    """`make translations` adds new messages, which must then be translated by hand."""
    translations = {entry.id: entry.string for entry in load_catalog(language) if entry.id}
    extracted = {message_id for message_id, _ in extract_messages()}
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
    assert get_catalog_path(language, "mo").read_bytes() == compile_catalog(load_catalog(language))


@pytest.mark.parametrize("language", i18n.LANGUAGES)
def test_timestamps_in_text_are_detected(language: str) -> None:
    with i18n.use_locale(language):
        for month in range(12):
            time_ms = (1_800_000_000 + month * 30 * 86_400) // 60 * 60_000
            text = f"From {i18n.format_datetime(time_ms)} on <b>."
            (before, _), (timestamp, time), (after, _) = i18n.split_datetimes(text)
            assert (before, timestamp, after) == ("From ", i18n.format_datetime(time_ms), " on <b>.")
            assert time is not None
            assert time.timestamp() * 1_000 == time_ms
            assert (
                filters.mark_up_times(text)
                == f'From <time datetime="{time:%Y-%m-%dT%H:%MZ}">{timestamp}</time> on &lt;b&gt;.'
            )


@pytest.mark.parametrize(
    ("accepted", "language"),
    [
        ("", "en"),
        ("de-CH,de;q=0.9,en;q=0.8", "de"),
        ("it, fr;q=0.7, de;q=0.8", "de"),
        ("fr;q=0, en-GB", "en"),
        ("nonsense;;;q=x,fr", "fr"),
        ("zh", "en"),
    ],
)
def test_language_is_negotiated_from_accept_language(accepted: str, language: str) -> None:
    assert i18n.negotiate_locale(accepted) == language


@pytest.mark.parametrize(
    ("language", "expected"),
    [
        ("en", ("€1,234.50", "1,234.50\u00a0CHF", "12,000", "2.5 kg in stock", "5.5 %", "14 Mar 2027, 18:00 UTC")),
        (
            "de",
            ("1.234,50\u00a0€", "1.234,50\u00a0CHF", "12.000", "2,5 kg vorrätig", "5,5 %", "14. März 2027, 18:00 UTC"),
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
            filters.format_money(123_450, "EUR"),
            filters.format_money(123_450, "CHF"),
            i18n.format_integer(12_000),
            filters.format_stock({"available": True, "quantity": "2.5"}, "KGM"),
            filters.format_percent(550),
            i18n.format_datetime(1_805_047_200_000),
        )


def test_error_messages_are_translated_by_template() -> None:
    assert i18n.translate_message("row 3: price: 'dear' is not a number") == "row 3: price: 'dear' is not a number"
    with i18n.use_locale("de"):
        assert i18n.translate_message("row 3: price: 'dear' is not a number") == "Zeile 3: price: „dear“ ist keine Zahl"
        assert i18n.translate_message("Page not found.") == "Seite nicht gefunden."
        assert i18n.translate_message("Something else: new") == "Something else: new"
        assert i18n.ngettext("{number} day", "{number} days", 1) == "1 Tag"
    assert i18n.get_locale() == "en"
