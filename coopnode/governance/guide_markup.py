"""Parser for the guides' minimal markup: headings, lists, links and images.

Produces no HTML; the renderer must escape the text. Unrecognized markup is kept as text.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from itertools import groupby

_IMAGE_PATTERN = re.compile(r"!\[([^\[\]]{0,200})\]\((https?://[^\s()<>]{1,500})\)")
# Allow local paths, but not "//" or "/\", which browsers treat as another host.
_LINK_PATTERN = re.compile(
    r"(?<!!)\[([^\[\]]{1,200})\]\((https?://[^\s()<>]{1,500}|/(?![/\\])[^\s()<>]{0,500})\)"
    r"|(https?://[^\s()<>\[\]]{0,500}[^\s()<>\[\].,;:!?])"
)
_IMAGE_NAME_LENGTH = 32


class MarkupKind(StrEnum):
    """The kind of a markup block."""

    HEADING = "heading"
    ITEMS = "items"
    IMAGE = "image"
    TEXT = "text"


@dataclass(frozen=True, slots=True)
class MarkupSpan:
    """Text with an optional link. For an image, its alt text and source URL."""

    text: str
    url: str = ""


@dataclass(frozen=True, slots=True)
class MarkupBlock:
    """A heading, list, image or paragraph."""

    kind: MarkupKind
    rows: tuple[tuple[MarkupSpan, ...], ...]


def parse_markup(text: str) -> list[MarkupBlock]:
    """Parse text into blocks."""
    blocks = []
    for kind, lines in groupby(map(str.strip, text.splitlines()), key=_classify_line):
        rows = tuple(_parse_line(kind, line) for line in lines if kind)
        if kind in (MarkupKind.HEADING, MarkupKind.IMAGE):
            blocks += [MarkupBlock(kind, (row,)) for row in rows]
        elif kind:
            blocks.append(MarkupBlock(kind, rows))
    return blocks


def extract_images(text: str) -> dict[str, str]:
    """Return the source URLs of a text's images, keyed by their local names."""
    return {
        get_image_name(block.rows[0][0].url): block.rows[0][0].url
        for block in parse_markup(text)
        if block.kind is MarkupKind.IMAGE
    }


def get_image_name(url: str) -> str:
    """Return the local name under which an external image is served."""
    return hashlib.sha256(url.encode()).hexdigest()[:_IMAGE_NAME_LENGTH]


def _classify_line(line: str) -> MarkupKind | None:
    if not line:
        return None
    if _IMAGE_PATTERN.fullmatch(line):
        return MarkupKind.IMAGE
    if line.startswith("#") and line.lstrip("#").startswith(" "):
        return MarkupKind.HEADING
    return MarkupKind.ITEMS if line.startswith(("- ", "* ")) else MarkupKind.TEXT


def _parse_line(kind: MarkupKind | None, line: str) -> tuple[MarkupSpan, ...]:
    if kind is MarkupKind.IMAGE and (match := _IMAGE_PATTERN.fullmatch(line)):
        return (MarkupSpan(match[1], match[2]),)
    if kind is MarkupKind.HEADING:
        line = line.lstrip("#")
    return tuple(_iter_spans((line[2:] if kind is MarkupKind.ITEMS else line).strip()))


def _iter_spans(line: str) -> Iterator[MarkupSpan]:
    end = 0
    for match in _LINK_PATTERN.finditer(line):
        if match.start() > end:
            yield MarkupSpan(line[end : match.start()])
        yield MarkupSpan(match[1] or match[3], match[2] or match[3])
        end = match.end()
    if end < len(line):
        yield MarkupSpan(line[end:])
