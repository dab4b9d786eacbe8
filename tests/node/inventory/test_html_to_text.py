"""Tests for converting HTML descriptions to length-limited plain text."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.node.inventory.html_to_text import html_to_text, truncate_utf8
from coopnode.protocol.validation import is_control

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("source", "text"),
    [
        ("Just text.", "Just text."),
        ("two\nlines", "two\nlines"),
        ("<p>One.</p><p>Two.</p>", "One.\n\nTwo."),
        ("<p>wrapped\nin the\n  source</p>", "wrapped in the source"),
        ("a<br>b<br/>c", "a\nb\nc"),
        ("<ul><li>red</li><li>blue</li></ul>", "- red\n- blue"),
        ("<ul><li><p>red</p></li><li> <div>blue</div></li></ul>", "- red\n\n- blue"),
        ("<ul><li></li></ul>red", "red"),
        ("<b>bold</b> and <i>slanted</i>", "bold and slanted"),
        ("Salt &amp; pepper &lt;ground&gt; 85&nbsp;% &#8364;", "Salt & pepper <ground> 85 % €"),
        ("before<script>alert('x')</script>after", "beforeafter"),
        ("<style>p { color: red }</style><p>seen</p>", "seen"),
        ("<svg><text>no</text></svg>yes", "yes"),
        ("<script>never closed", ""),
        pytest.param(f"a&#{'9' * 5_000};b", "a b", id="invalid character reference"),
        ("3 < 5 and 5 > 3", "3 < 5 and 5 > 3"),
        ("a<!-- hidden -->b", "ab"),
        ("a<!-- <b>hidden</b> -->b<!-- never closed", "ab"),
        ("a <b without end", "a <b without end"),
        ("<![if !x]>odd", "<![if !x]>odd"),
        ("bell\x07 and nul\0 and \x1b[31mred", "bell and nul and [31mred"),
        ("a\r\nb\rc", "a\nb\nc"),
        ("a\n\n\n\n\nb", "a\n\nb"),
        ("  much   space\t here ", "much space here"),
        ("<table><tr><td>M8</td><td>13 mm</td></tr></table>", "M8 13 mm"),
        ("شاي أخضر 🍵 <b>עברית</b>", "شاي أخضر 🍵 עברית"),
        ("", ""),
    ],
)
def test_html_becomes_plain_text(source: str, text: str) -> None:
    assert html_to_text(source) == text


def test_truncation_adds_ellipsis_at_character_boundary() -> None:
    assert truncate_utf8("abcdefgh", 8) == "abcdefgh"
    assert truncate_utf8("abcdefghi", 8) == "abcde…"
    assert truncate_utf8("🍵🍵🍵", 9) == "🍵…"
    assert truncate_utf8("abc def", 7) == "abc def"
    assert truncate_utf8("abcd efgh", 8) == "abcd…"
    assert truncate_utf8("long", 2) == "lo"


def test_long_description_is_truncated() -> None:
    text = html_to_text("<p>" + "ä" * 100_000 + "</p>")
    assert len(text.encode()) <= 8_000
    assert text.endswith("ä…")


@pytest.mark.timeout(5)
@pytest.mark.parametrize(
    "fragment",
    ["<a ", "<br \n", "<a b='", '<a b="> ', "<!--", "<!", "</", "<p", "<?", "<", "&#", "<![CDATA[", "<script>"],
)
def test_malformed_markup_is_processed_quickly(fragment: str) -> None:
    assert len(html_to_text(fragment * 40_000).encode()) <= 8_000


@given(st.text(alphabet=st.sampled_from("<>/!-[]&;#abpsx \n\0'\"=é🍵script"), max_size=200), st.integers(3, 60))
def test_any_input_yields_clean_text_within_limit(source: str, max_bytes: int) -> None:
    text = html_to_text(source, max_bytes)
    assert len(text.encode()) <= max_bytes
    assert not any(is_control(char) and char != "\n" for char in text)
    assert text == text.strip()
