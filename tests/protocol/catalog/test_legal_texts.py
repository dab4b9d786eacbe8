"""Legal texts: splitting into records, joining, and the choice of language."""

from __future__ import annotations

import pytest

from coopnode.protocol.catalog import legal_texts, records
from coopnode.protocol.catalog.legal_texts import LegalTextKind
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from tests.protocol.builders import raises_rejection

pytestmark = pytest.mark.quick


def test_long_text_is_split_between_characters_and_joined_again() -> None:
    text = "a" + "ä" * 9_000
    parts = legal_texts.split_text(LegalTextKind.TERMS, "de", text)
    assert parts == {
        b"terms/de/0": {"text": "a" + "ä" * 7_999},
        b"terms/de/1": {"text": "ä" * 1_001},
        b"terms/de/2": None,
        b"terms/de/3": None,
    }
    rows = [(key, records.encode_record("legal", key, value)) for key, value in parts.items() if value]
    assert legal_texts.join_texts(reversed(rows))[LegalTextKind.TERMS] == {"de": text}


def test_invalid_texts_cannot_be_split() -> None:
    with raises_rejection(RejectionReason.TOO_LARGE):
        legal_texts.split_text(LegalTextKind.TERMS, "de", "a" * 64_001)
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        legal_texts.split_text(LegalTextKind.TERMS, "de-CH", "a")


def test_unknown_keys_and_incomplete_texts_are_ignored() -> None:
    part = encode({"text": "x"})
    rows = [(key, part) for key in (b"menu/de/0", b"terms/DE/0", b"terms/de/4", b"terms/fr/1", b"terms/it/0")]
    texts = legal_texts.join_texts([*rows, (b"terms/fr/0", encode({"text": 1}))])
    assert {kind.value: found for kind, found in texts.items() if found} == {"terms": {"it": "x"}}


@pytest.mark.parametrize(
    ("available", "tag", "expected"),
    [("de en", "DE-ch", "de"), ("de en", "fr", "en"), ("it de", "fr", "de"), ("", "de", "")],
)
def test_language_falls_back_to_english_and_then_the_first(available: str, tag: str, expected: str) -> None:
    assert legal_texts.select_language(available.split(), tag) == expected


def test_digest_is_sha256() -> None:
    assert legal_texts.hash_text("abc").hex().startswith("ba7816bf8f01cfea")  # FIPS 180-2, appendix B.1
