"""A member's legal texts: how they are split into `legal` records, chosen by language and identified in orders.

See protocol/spec/catalog.md, section 1.13.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Iterable
from enum import StrEnum
from typing import Any

from coopnode.protocol.catalog import records
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_LEGAL_PART_BYTES, MAX_LEGAL_PARTS

FALLBACK_LANGUAGE = "en"
_LANGUAGE = re.compile("[a-z]{2,3}")


class LegalTextKind(StrEnum):
    """The legal texts that a member can publish."""

    IMPRINT = "imprint"
    TERMS = "terms"
    PRIVACY = "privacy"
    WITHDRAWAL = "withdrawal"


_KEY = re.compile(rf"({'|'.join(LegalTextKind)})/({_LANGUAGE.pattern})/([0-{MAX_LEGAL_PARTS - 1}])".encode())


def validate_language(value: Any, name: str) -> None:
    """Validate the language of a legal text: an ISO 639 code without a region."""
    if type(value) is not str or not _LANGUAGE.fullmatch(value):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' must be 2 or 3 lowercase letters (ISO 639)")


def split_text(kind: LegalTextKind, language: str, text: str) -> dict[bytes, dict[str, str] | None]:
    """Return the value of each of a text's records by key. None deletes a part that a longer version has left.

    Raises ProtocolError (wrong_shape, too_large).
    """
    validate_language(language, "language")
    parts: dict[bytes, dict[str, str] | None] = {}
    for number in range(MAX_LEGAL_PARTS):
        part = text.encode()[:MAX_LEGAL_PART_BYTES].decode(errors="ignore")  # never splits a character
        parts[f"{kind}/{language}/{number}".encode()] = {"text": part} if part else None
        text = text[len(part) :]
    if text:
        raise ProtocolError(RejectionReason.TOO_LARGE, f"a legal text must fit in {MAX_LEGAL_PARTS} records")
    return parts


def join_texts(rows: Iterable[tuple[bytes, bytes]]) -> dict[LegalTextKind, dict[str, str]]:
    """Return the texts in a catalog's `legal` records, given as (key, value), by kind and language."""
    parts: dict[tuple[str, str], dict[int, str]] = {}
    for key, value in rows:
        if match := _KEY.fullmatch(key):
            try:
                text = records.decode_record(records.LEGAL, key, value)["text"]
            except ProtocolError:
                continue
            parts.setdefault((match[1].decode(), match[2].decode()), {})[int(match[3])] = text
    texts: dict[LegalTextKind, dict[str, str]] = {kind: {} for kind in LegalTextKind}
    for (kind, language), numbered in sorted(parts.items()):
        if max(numbered) < len(numbered):  # a text with a gap could mean something else
            texts[LegalTextKind(kind)][language] = "".join(numbered[number] for number in sorted(numbered))
    return texts


def select_language(available: Collection[str], tag: str) -> str:
    """Return which of a text's languages applies to a reader with the BCP 47 *tag*, or "" if there is none."""
    for language in (tag.partition("-")[0].lower(), FALLBACK_LANGUAGE):
        if language in available:
            return language
    return min(available, default="")


def hash_text(text: str) -> bytes:
    """Return the digest that identifies one version of a text."""
    return hashlib.sha256(text.encode()).digest()
