"""Keep the layout of a template's source out of its pages, so that templates can be indented freely.

Indentation is dropped. A line break is dropped next to a block-level tag and at the start and end of an element's
content; elsewhere it becomes a space. This happens once, when a template is compiled, and never affects the values
that it prints. Write `&#10;` for a line break inside `<pre>` or `<textarea>`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from jinja2.ext import Extension
from jinja2.lexer import TOKEN_DATA, Token, TokenStream

_BLOCK_ELEMENTS = (
    "html|head|base|link|meta|title|body|header|nav|main|aside|footer|article|section|div|h[1-6]|p|pre|blockquote|br|"
    "ul|ol|li|dl|dt|dd|details|summary|figure|figcaption|form|fieldset|legend|optgroup|option|"
    "table|caption|thead|tbody|tfoot|tr|th|td|g|circle|path|rect"
)
"""HTML and SVG elements next to which browsers show no whitespace."""
_NO_SPACE_AFTER = re.compile(rf"</({_BLOCK_ELEMENTS})\b|<(?!img|input)\w")
_NO_SPACE_BEFORE = re.compile(rf"<({_BLOCK_ELEMENTS})\b|</")
_TAG_START = re.compile(r"</?\w+")
_INDENTATION = re.compile(r"^ +", re.MULTILINE)


class WhitespaceExtension(Extension):
    """Removes indentation and line breaks from HTML templates."""

    def preprocess(self, source: str, name: str | None, filename: str | None = None) -> str:
        """Remove indentation. Line breaks stay for now, so that errors name the right line."""
        return _INDENTATION.sub("", source)

    def filter_stream(self, stream: TokenStream) -> Iterator[Token]:
        """Join the lines of the template's literal text."""
        last_tag = ""  # A tag spans several tokens if its attributes contain expressions.
        for token in stream:
            if token.type != TOKEN_DATA:
                yield token
                continue
            text = ""
            for index, line in enumerate(re.split(r"\n+", token.value)):
                follows_edge = text.endswith(">") and _NO_SPACE_AFTER.match(last_tag)
                if index > 0 and not follows_edge and not _NO_SPACE_BEFORE.match(line):
                    text += " "
                text += line
                if tags := _TAG_START.findall(line):
                    last_tag = tags[-1]
            yield Token(token.lineno, TOKEN_DATA, text)
