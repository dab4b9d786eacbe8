"""The fonts of PDF documents, and markup that picks a font for each character.

FiraGO covers Latin, Greek, Cyrillic, Georgian, Thai, Hebrew, Arabic and Devanagari letters. Chinese, Japanese and
Korean need a font that is installed on the system.
"""

from __future__ import annotations

import io
import unicodedata
from functools import cache
from itertools import groupby
from pathlib import Path
from xml.sax.saxutils import escape

import pymupdf_fonts
from reportlab.pdfbase import pdfmetrics
from reportlab.pdfbase.ttfonts import TTFont

# FiraGO's names in pymupdf-fonts, a package that holds nothing but fonts.
REGULAR = "figo"
BOLD = "figbo"
SYSTEM_FONT_DIRS = [Path("/usr/share/fonts"), Path("/usr/local/share/fonts")]
FALLBACK_FONT_FILES = ("DroidSansFallback*.ttf", "wqy-microhei.ttc", "wqy-zenhei.ttc", "NanumGothic.ttf")
PLACEHOLDER = "?"
"""Stands for a character that no font has, since PDF/A forbids the missing-glyph symbol."""


@cache
def load_font(name: str) -> TTFont:
    """Register REGULAR or BOLD for use in documents."""
    font = TTFont(name, io.BytesIO(pymupdf_fonts.myfont(name)))
    pdfmetrics.registerFont(font)
    return font


def mark_up(text: str, font_name: str) -> str:
    """Return plain text as paragraph markup, with fallback fonts for the characters that *font_name* lacks."""
    primary = load_font(font_name)
    runs = []

    def choose_font(char: str) -> TTFont | None:
        if char.isspace() or _has_glyph(primary, char):
            return primary
        return next((font for font in _load_fallback_fonts() if _has_glyph(font, char)), None)

    for font, group in groupby(text, choose_font):
        chars = "".join(group)
        if font is None:
            runs.append(PLACEHOLDER * sum(map(_is_visible, chars)))
        elif font is primary:
            spaced = (char if char == "\n" or _has_glyph(font, char) else " " for char in chars)
            runs.append(escape("".join(spaced)).replace("\n", "<br/>"))
        else:
            runs.append(f'<font name="{font.fontName}">{escape(chars)}</font>')
    return "".join(runs)


def _is_visible(char: str) -> bool:
    """Return False for direction marks and variation selectors, which come along with pasted text."""
    return unicodedata.category(char) != "Cf" and not unicodedata.name(char, "").startswith("VARIATION SELECTOR")


def _has_glyph(font: TTFont, char: str) -> bool:
    return bool(font.face.charToGlyph.get(ord(char)))


@cache
def _load_fallback_fonts() -> list[TTFont]:
    paths = (
        path for pattern in FALLBACK_FONT_FILES for root in SYSTEM_FONT_DIRS for path in sorted(root.rglob(pattern))
    )
    fonts = [TTFont(path.stem, str(path)) for path in paths]
    for font in fonts:
        pdfmetrics.registerFont(font)
    return fonts
