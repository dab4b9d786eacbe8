"""Extraction of shopping items from pasted lists, recipes and emails.

Doubtful lines are kept, because an extra item is easier to notice than a missing one. The items are parsed elsewhere.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from coopnode.modules.shopping.parser import lexicon, line_splitting, table_rows
from coopnode.modules.shopping.parser.line_scanner import skip_request_phrase
from coopnode.modules.shopping.parser.table_rows import ShoppingListEntry

MAX_LINES = 1_000
"""Limit on both lines and items."""
_BULLET = re.compile(
    r"\s*(?:[-*+\u2013\u2014]\s+|-(?=[^\W_])|[•‣◦▪●·○■□☐◻⬜]\s*|\[ ?\]\s*|[0-9]{1,3}[.)]\s+(?=\S)"
    r"|[\u2600-\u27bf\U0001f300-\U0001faff]\ufe0f?\s+)"
)
_CHECKED_BOX = re.compile(r"\s*(?:[-*+]\s+)?(?:\[[xX✓✔]\]|[☑☒✅✓✔])\s*")
_CHAT_PREFIX = re.compile(
    r"\[?[0-9]{1,2}[./][0-9]{1,2}[./][0-9]{2,4},? [0-9]{1,2}:[0-9]{2}[^\]:-]{0,4}[:0-9]{0,3}\]?[ -]+[^:]{1,40}: "
)
"""The prefix of a message copied from a chat: "[24.12.26, 10:12:33] Anna: "."""
_STREET = re.compile(
    r"[\w.-]*(?:stra(?:ß|ss)e|str\.|weg|gasse|allee|platz) [0-9]+ ?[a-z]?"
    r"|[0-9]+ ?[a-z]?,? (?:(?:rue|avenue|boulevard|place|chemin) .+|[\w ]+ (?:street|road|lane|avenue))",
    re.IGNORECASE,
)
_TOWN = re.compile(r"(?:[A-Z]{1,2}-)?[0-9]{4,5} [^\W\d].*")
_QUOTE = re.compile(r"\s*(?:>\s*)+")
_BRACKETS = re.compile(r"\([^()]*\)")
_FOR = re.compile(r"\s(?:for|für|pour)\s")
_HEADING = re.compile(r"#+ [^\W\d]")
_ZERO_WIDTH = dict.fromkeys(map(ord, "\ufeff\u200b\u200e\u200f\u2060\u00ad"))
"""Invisible characters from web pages and files, which would split words."""
_THANKS = re.compile(r"(?:thanks|thank you|thx|cheers|danke|vielen dank|merci)\b[^0-9,]*[!.]", re.IGNORECASE)
"""Matches a thank-you line that `CLOSINGS` does not list: "Thanks a million!"."""
_IMAGE_FILENAME = re.compile(r"\S+\.(?:jpe?g|png|gif|webp)", re.IGNORECASE)
_AMOUNT = re.compile(r"\.?[0-9¼-¾⅐-⅞]")
_NEXT_SENTENCE = re.compile(r"\w{4}[.!?] \w")
_CLAUSE_SEPARATOR = re.compile(r"[,!]| and | und | et ")
_CLOSING_STARTS = frozenset(phrase.split()[0] for phrase in lexicon.CLOSINGS)
_PROSE_WORDS = lexicon.FUNCTION_WORDS | lexicon.SENTENCE_OPENERS
_MAX_BULLETS = 3
_MAX_SHORT_ITEM_WORDS = 3
"""Number of words up to which a phrase is short enough to pass as a shopping item rather than prose."""
_MIN_SENTENCE_WORDS = 5
"""A line with at least this many words that ends like a sentence is treated as prose."""
_MAX_ITEM_WORDS = 12
"""Longer lines are unlikely to be items, however they end."""


@dataclass(frozen=True)
class _TextLine:
    """A line of text with its bullet, checkbox and quote markers removed."""

    raw: str
    text: str
    has_bullet: bool
    is_checked: bool
    is_quoted: bool
    paragraph: int = 0
    """Index of the block between blank lines."""

    @property
    def has_item_marker(self) -> bool:
        """Whether the line has a bullet or starts with a quantity."""
        return self.has_bullet or _AMOUNT.match(self.text) is not None

    @cached_property
    def segments(self) -> list[str]:
        """The line split into one segment per item."""
        return line_splitting.split_items(self.text)

    @cached_property
    def item_texts(self) -> list[str]:
        """The text of each shopping list item on this line."""
        if len(self.segments) == 1:
            return [] if self.is_noise else [self.text]
        if len(self.segments) > MAX_LINES:
            return self.segments[: MAX_LINES + 1]  # Over the limit regardless of content.
        items = (strip_markers(item) for item in self.segments if not _is_condition(item))
        return [item for item in items if not is_noise_line(item)]

    @cached_property
    def is_noise(self) -> bool:
        """Whether the line names no item to buy, as with a heading or greeting."""
        return is_noise_line(self.text)

    @cached_property
    def is_sentence(self) -> bool:
        """Whether the line is prose rather than a shopping list item."""
        words = [word.strip(",") for word in _strip_decoration(_BRACKETS.sub("", self.text)).split()]
        if len(words) < _MAX_SHORT_ITEM_WORDS:
            return False
        is_instruction = words[0] in lexicon.COOKING_IMPERATIVES and (
            not lexicon.FUNCTION_WORDS.isdisjoint(words) or any(map(str.isdigit, self.text))
        )
        is_instruction = is_instruction or (words[0].endswith("ez") and len(words[0]) > _MIN_SENTENCE_WORDS)
        if (is_instruction and words[1] not in lexicon.CONNECTORS) or (
            words[-1] in lexicon.GERMAN_COOKING_VERBS and words[-2] != "zum"
        ):
            return True
        if sum(word[0].isupper() for word in self.text.split()) * 3 >= len(words) * 2:
            return False  # Title case suggests a product name, however long.
        if len(words) > _MAX_ITEM_WORDS and _NEXT_SENTENCE.search(self.text):
            return True
        if (
            words[0] in lexicon.COOKING_IMPERATIVES
            and len(words) >= _MIN_SENTENCE_WORDS
            and self.text[-1] == "."
            and self.segments == [self.text]
        ):
            return True  # "Mix flour and salt; cut in butter."
        item_start = skip_request_phrase(words)
        if item_start and _AMOUNT.match(words[item_start]):
            return False  # "could you bring 2 kg of flour?"
        if self.text.count(",") * _MAX_SHORT_ITEM_WORDS >= len(words):
            return False  # More likely a list than a sentence.
        has_end_mark = self.text[-1] in ".!?"
        if self.has_item_marker:
            is_prose = len(words) > 2 * _MAX_ITEM_WORDS or (len(words) > _MAX_ITEM_WORDS and self.text[-1] == ".")
        elif len(words) > _MAX_ITEM_WORDS:
            is_prose = has_end_mark or not _PROSE_WORDS.isdisjoint(words)
        else:
            is_prose = len(words) >= _MIN_SENTENCE_WORDS and (has_end_mark or words[0] in lexicon.SENTENCE_OPENERS)
        return is_prose and len(self.segments) == 1


def extract_entries(text: str, max_items: int) -> list[ShoppingListEntry]:
    """Return the shopping list items in *text* in order, stopping soon after *max_items*."""
    lines = text.splitlines()
    if table := table_rows.parse_table([line for line in lines if line.strip()]):
        return table
    # An email may contain a table, where only tabs identify it reliably.
    table = table_rows.parse_table([line for line in lines if "\t" in line.strip()])
    text_lines = list(_iter_text_lines([line for line in lines if not table or "\t" not in line.strip()]))
    # A single long product name can look like a sentence.
    candidates = _take_until_limit(max_items, _iter_item_lines(text_lines)) or (
        [] if table else _take_until_limit(max_items, _iter_item_lines(text_lines, lenient=True))
    )
    # Ignore quoted lines in a reply, unless all are quoted, as in a forwarded list.
    candidates = [candidate for candidate in candidates if not candidate.is_quoted] or candidates
    # Checked items are already bought, unless all are checked and the marks are just bullets.
    candidates = [candidate for candidate in candidates if not candidate.is_checked] or candidates
    result = table
    for candidate in candidates:
        if len(result) > max_items:
            break
        is_single = len(candidate.segments) == 1
        result += (
            ShoppingListEntry(candidate.raw if is_single else item, item, is_clean=True)
            for item in candidate.item_texts
        )
    return result


def _take_until_limit(max_items: int, lines: Iterator[_TextLine]) -> list[_TextLine]:
    """Take lines from *lines*, stopping once they hold more than *max_items* shopping list items."""
    taken = []
    item_count = 0
    for candidate in lines:
        taken.append(candidate)
        item_count += 0 if candidate.is_quoted or candidate.is_checked else len(candidate.item_texts)
        if item_count > max_items:
            break
    return taken


def strip_markers(line: str) -> str:
    """Return *line* without its bullet, number or checkbox."""
    return _parse_markers(line).text


def is_noise_line(text: str) -> bool:
    """Return whether a line names no item: a heading, greeting, thanks, or email or recipe header."""
    plain = _strip_decoration(text)
    if (
        not any(map(str.isalnum, plain))
        or text.endswith(":")
        or plain in lexicon.LIST_HEADINGS
        or plain in lexicon.INSTRUCTION_HEADINGS
        or _is_closing(text, plain)
    ):
        return True
    words = [word.strip(",:") for word in plain.split()]
    if skip_request_phrase([*words, ""]) == len(words) or _HEADING.match(text):
        return True  # "could you get", "## Dairy"
    if plain.startswith(lexicon.FORMAL_GREETING):
        return True
    if words[0] in lexicon.GREETINGS and (len(words) == 1 or (len(words) < _MIN_SENTENCE_WORDS and text[-1] in ",!.")):
        return True
    name, colon, rest = text.partition(":")
    if (colon and rest[:1] == " " and name.strip().casefold() in lexicon.HEADER_FIELDS) or _IMAGE_FILENAME.fullmatch(
        text
    ):
        return True
    is_yield = any(" ".join(words[:length]) in lexicon.RECIPE_METADATA for length in (1, 2, 3))
    is_servings = (
        words[-1] in lexicon.SERVING_WORDS
        and len(words) <= _MAX_SHORT_ITEM_WORDS
        and (words[0] in lexicon.FOR or words[0][0].isdigit())
    )
    return (is_yield or is_servings) and any(map(str.isdigit, text))


def _iter_text_lines(lines: Sequence[str]) -> Iterator[_TextLine]:
    paragraph = 0
    for line in lines:
        if line.strip():
            yield _parse_markers(line, paragraph)
        else:
            paragraph += 1


def _iter_item_lines(lines: Sequence[_TextLine], *, lenient: bool = False) -> Iterator[_TextLine]:
    """Yield the lines that name items to buy, skipping prose.

    If *lenient*, only prose that starts with one of the `SENTENCE_OPENERS` is skipped.
    """
    headings = [_parse_heading(line.text) for line in lines]
    # Before a list heading, only marked lines count.
    in_list = not any(words is lexicon.LIST_HEADINGS for words, _ in headings)
    outer_paragraphs = _find_title_and_closing(lines)
    in_instructions = is_street = False
    for line, (words, rest) in zip(lines, headings, strict=True):
        follows_street = is_street
        is_street = _STREET.fullmatch(line.text) is not None
        if is_street or (follows_street and _TOWN.fullmatch(line.text)):
            continue
        if line.raw.rstrip() == "--" or (line is not lines[0] and _is_closing(line.text)):
            return
        if words is not None:
            in_instructions = words is lexicon.INSTRUCTION_HEADINGS
            in_list = in_list or words is lexicon.LIST_HEADINGS
            if rest and not in_instructions:
                yield replace(line, text=rest)
            continue
        is_item = (
            lenient and line.text.partition(" ")[0].casefold() not in lexicon.SENTENCE_OPENERS
        ) or not line.is_sentence
        if (
            is_item
            and not in_instructions
            and line.paragraph not in outer_paragraphs
            and (in_list or line.has_item_marker)
            and not line.is_noise
        ):
            yield line
        elif line.is_sentence and not in_instructions:
            yield from (replace(line, text=item) for item in _iter_requested_items(line.text))


def _is_condition(part: str) -> bool:
    """Return whether a clause is a condition rather than an item: "and if you have time"."""
    words = part.casefold().split()
    words = words[1:] if words[0] in lexicon.CONJUNCTIONS else words
    return (
        len(words) > _MAX_SHORT_ITEM_WORDS and words[0] in lexicon.SENTENCE_OPENERS and not any(map(str.isdigit, part))
    )


def _iter_requested_items(text: str) -> Iterator[str]:
    """Yield the shopping list items that a prose sentence asks for."""
    for match in lexicon.REQUEST_PATTERN.finditer(text):
        words = match[1].split()
        while words and words[-1] in lexicon.REQUEST_ENDINGS:
            words.pop()
        request = " ".join(words)
        if (
            request
            and words[0].casefold() not in lexicon.NON_ITEM_WORDS
            and (len(words) <= _MAX_SHORT_ITEM_WORDS or len(line_splitting.split_items(request)) > 1)
        ):
            yield request


def _find_title_and_closing(lines: Sequence[_TextLine]) -> set[int]:
    """Return the paragraph numbers of one-line titles and sign-offs before and after a shopping list in an email or
    note.
    """
    sizes = Counter(line.paragraph for line in lines)
    if len(sizes) == 1 or min(sizes.values(), default=0) > 1:
        return set()
    counted = Counter(line.paragraph for line in lines if line.has_item_marker and not line.is_sentence)
    if not any(line.is_sentence for line in lines) or max(counted.values(), default=0) < _MAX_SHORT_ITEM_WORDS:
        return set()
    return {
        paragraph for paragraph, size in sizes.items() if size == 1 and not min(counted) <= paragraph <= max(counted)
    }


def _parse_heading(text: str) -> tuple[frozenset[str] | None, str]:
    """Parse a heading such as "Ingredients: 3 eggs, salt" into (kind, text after the colon).

    The kind is `LIST_HEADINGS`, `INSTRUCTION_HEADINGS`, or None if the line is not a known heading.
    """
    heading, _, rest = text.partition(":")
    plain = _strip_decoration(_FOR.split(_BRACKETS.sub("", heading))[0])
    return next(
        (words for words in (lexicon.LIST_HEADINGS, lexicon.INSTRUCTION_HEADINGS) if plain in words), None
    ), rest.strip()


def _parse_markers(line: str, paragraph: int = 0) -> _TextLine:
    text = " ".join((line if line.isascii() else line.translate(_ZERO_WIDTH)).split())
    text = _CHAT_PREFIX.sub("", text, count=1) if text[:1].isdigit() or text[:1] == "[" else text
    quote = _QUOTE.match(text)
    text = text[quote.end() :] if quote else text
    checkbox = _CHECKED_BOX.match(text)
    text = text[checkbox.end() :] if checkbox else text
    has_bullet = checkbox is not None
    for _ in range(_MAX_BULLETS):
        mark = _BULLET.match(text)
        if mark is None or mark.end() == len(text):
            break
        text = text[mark.end() :]
        has_bullet = True
    return _TextLine(line, text.strip(), has_bullet, checkbox is not None, quote is not None, paragraph)


def _strip_decoration(text: str) -> str:
    """Return a heading in lowercase without decoration: "**Zutaten:**" becomes "zutaten"."""
    return text.strip(" \t#*_=:.!?,;-\u2013\u2014\u2026").casefold()


def _is_closing(text: str, plain: str | None = None) -> bool:
    plain = _strip_decoration(text) if plain is None else plain
    if plain in lexicon.CLOSINGS:
        return True
    words = plain.split(maxsplit=_MIN_SENTENCE_WORDS)
    if len(words) > _MIN_SENTENCE_WORDS or words[:1] == [] or words[0].rstrip(",!") not in _CLOSING_STARTS:
        return False
    return _CLAUSE_SEPARATOR.split(plain)[0].strip() in lexicon.CLOSINGS or _THANKS.fullmatch(text) is not None
