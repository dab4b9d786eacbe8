"""Characters that no font has."""

from __future__ import annotations

from coopnode.shop.invoices.pdf_fonts import REGULAR, mark_up


def test_invisible_characters_of_pasted_text_leave_no_placeholder() -> None:
    assert mark_up("\u202a+49 30 1\u202c\u2060\ufe0f", REGULAR) == "+49 30 1"
