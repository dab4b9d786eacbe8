"""Which lines of a pasted text ask for something: in a list, a recipe or an e-mail.

Never says what a line means (`reading` does). The thing to understand: a line that only looks odd is kept, since a
buyer strikes out a word too many more easily than one finds out what is missing.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from coopnode.shopping import rows, several
from coopnode.shopping.grammar import past_asking
from coopnode.shopping.phrasebook import (
    CLOSINGS,
    COOKED,
    COOKING,
    EATERS,
    ENDINGS,
    FOR,
    FORMALLY,
    GREETINGS,
    HEADERS,
    JOINTS,
    LISTS,
    METHODS,
    NOT_BOUGHT,
    REQUESTS,
    SERVES,
    TALK,
    THE,
    TOGETHER,
)
from coopnode.shopping.rows import Entry

MAX_LINES = 1_000
"""Of a text that is read, and things in it."""
_MARK = re.compile(
    r"\s*(?:[-*+\u2013\u2014]\s+|-(?=[^\W_])|[•‣◦▪●·○■□☐◻⬜]\s*|\[ ?\]\s*|[0-9]{1,3}[.)]\s+(?=\S)"
    r"|[\u2600-\u27bf\U0001f300-\U0001faff]\ufe0f?\s+)"
)
_TICK = re.compile(r"\s*(?:[-*+]\s+)?(?:\[[xX✓✔]\]|[☑☒✅✓✔])\s*")
_CHAT = re.compile(
    r"\[?[0-9]{1,2}[./][0-9]{1,2}[./][0-9]{2,4},? [0-9]{1,2}:[0-9]{2}[^\]:-]{0,4}[:0-9]{0,3}\]?[ -]+[^:]{1,40}: "
)
"""Before each message that was copied out of a chat: "[24.12.26, 10:12:33] Anna: "."""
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
_UNSEEN = dict.fromkeys(map(ord, "\ufeff\u200b\u200e\u200f\u2060\u00ad"))
"""Signs without a width, which come along from web pages and files, and break words."""
_HEARTY = re.compile(r"(?:thanks|thank you|thx|cheers|danke|vielen dank|merci)\b[^0-9,]*[!.]", re.IGNORECASE)
"""More than the words of `CLOSINGS`: "Thanks a million!"."""
_PICTURE = re.compile(r"\S+\.(?:jpe?g|png|gif|webp)", re.IGNORECASE)
_AMOUNT = re.compile(r"\.?[0-9¼-¾⅐-⅞]")
_NEXT_SENTENCE = re.compile(r"\w{4}[.!?] \w")
_JOINED = re.compile(r"[,!]| and | und | et ")
_CLOSE = frozenset(phrase.split()[0] for phrase in CLOSINGS)
_TOLD = THE | TALK
_MOST_MARKS = 3
_SHORT = 3
"""Words of a thing that stands between commas."""
_SENTENCE = 5
"""Words of a line that ends like a sentence, from which on it is one."""
_LONG = 12
"""More words than a thing has, wherever they end."""


@dataclass(frozen=True)
class _Marked:
    """A line without what stands before it."""

    raw: str
    text: str
    bullet: bool
    ticked: bool
    quoted: bool
    block: int = 0
    """Lines without an empty one between them have the same."""

    @property
    def is_counted(self) -> bool:
        """Whether it is marked as one of a list, or says how much."""
        return self.bullet or _AMOUNT.match(self.text) is not None

    @cached_property
    def things(self) -> list[str]:
        """What stands on the line, one thing each."""
        return several.split(self.text)

    @cached_property
    def asked(self) -> list[str]:
        """What is left of the things without the talk between them."""
        if len(self.things) == 1:
            return [] if self.is_talk else [self.text]
        if len(self.things) > MAX_LINES:
            return self.things[: MAX_LINES + 1]  # too many, whatever they say
        things = (unmarked(thing) for thing in self.things if not _is_condition(thing))
        return [thing for thing in things if not is_talk(thing)]

    @cached_property
    def is_talk(self) -> bool:
        """Whether it asks for nothing."""
        return is_talk(self.text)

    @cached_property
    def is_sentence(self) -> bool:
        """Whether it tells something instead of naming a thing."""
        words = [word.strip(",") for word in _plain(_BRACKETS.sub("", self.text)).split()]
        if len(words) < _SHORT:
            return False
        does = words[0] in COOKING and (not THE.isdisjoint(words) or any(map(str.isdigit, self.text)))
        does = does or (words[0].endswith("ez") and len(words[0]) > _SENTENCE)
        if (does and words[1] not in JOINTS) or (words[-1] in COOKED and words[-2] != "zum"):
            return True
        if sum(word[0].isupper() for word in self.text.split()) * 3 >= len(words) * 2:
            return False  # The Name of a Product, however Long
        if len(words) > _LONG and _NEXT_SENTENCE.search(self.text):
            return True
        if words[0] in COOKING and len(words) >= _SENTENCE and self.text[-1] == "." and self.things == [self.text]:
            return True  # "Mix flour and salt; cut in butter."
        asked = past_asking(words)
        if asked and _AMOUNT.match(words[asked]):
            return False  # "could you bring 2 kg of flour?"
        if self.text.count(",") * _SHORT >= len(words):
            return False  # rather a list than a sentence
        ends = self.text[-1] in ".!?"
        if self.is_counted:
            tells = len(words) > 2 * _LONG or (len(words) > _LONG and self.text[-1] == ".")
        elif len(words) > _LONG:
            tells = ends or not _TOLD.isdisjoint(words)
        else:
            tells = len(words) >= _SENTENCE and (ends or words[0] in TALK)
        return tells and len(self.things) == 1


def entries(text: str, most: int) -> list[Entry]:
    """Return what *text* asks for, one thing each, in order; of more than *most* things not all."""
    lines = text.splitlines()
    if table := rows.entries([line for line in lines if line.strip()]):
        return table
    # A table may also stand in an e-mail. Only tabs are a sure sign of it there.
    table = rows.entries([line for line in lines if "\t" in line.strip()])
    marked = list(_blocks([line for line in lines if not table or "\t" not in line.strip()]))
    # A long name alone may look like a sentence.
    found = _up_to(most, _things(marked)) or ([] if table else _up_to(most, _things(marked, lenient=True)))
    # A reply quotes what it answers; a text that is all quoted is a list that was passed on.
    found = [one for one in found if not one.quoted] or found
    # Ticked is what is in the basket already; if all are, the ticks are bullets.
    found = [one for one in found if not one.ticked] or found
    made = table
    for one in found:
        if len(made) > most:
            break
        alone = len(one.things) == 1
        made += (Entry(one.raw if alone else thing, thing, is_plain=True) for thing in one.asked)
    return made


def _up_to(most: int, lines: Iterator[_Marked]) -> list[_Marked]:
    """Return all lines, or so many that they ask for too much: then nobody reads the rest."""
    found, things = [], 0
    for one in lines:
        found.append(one)
        things += 0 if one.quoted or one.ticked else len(one.asked)
        if things > most:
            break
    return found


def unmarked(line: str) -> str:
    """Return *line* without its bullet, number or box."""
    return _marked(line).text


def is_talk(text: str) -> bool:
    """Whether a line asks for nothing: a headline, a greeting, a thank-you, the head of an e-mail or a recipe."""
    plain = _plain(text)
    if (
        not any(map(str.isalnum, plain))
        or text.endswith(":")
        or plain in LISTS
        or plain in METHODS
        or _closes(text, plain)
    ):
        return True
    words = [word.strip(",:") for word in plain.split()]
    if past_asking([*words, ""]) == len(words) or _HEADING.match(text):
        return True  # "could you get", "## Dairy"
    if plain.startswith(FORMALLY):
        return True
    if words[0] in GREETINGS and (len(words) == 1 or (len(words) < _SENTENCE and text[-1] in ",!.")):
        return True
    name, colon, rest = text.partition(":")
    if (colon and rest[:1] == " " and name.strip().casefold() in HEADERS) or _PICTURE.fullmatch(text):
        return True
    served = words[0] in SERVES or " ".join(words[:2]) in SERVES or " ".join(words[:3]) in SERVES
    eaten = words[-1] in EATERS and len(words) <= _SHORT and (words[0] in FOR or words[0][0].isdigit())
    return (served or eaten) and any(map(str.isdigit, text))


def _blocks(lines: Sequence[str]) -> Iterator[_Marked]:
    block = 0
    for line in lines:
        if line.strip():
            yield _marked(line, block)
        else:
            block += 1


def _things(lines: Sequence[_Marked], *, lenient: bool = False) -> Iterator[_Marked]:
    """Pass over what is said around the things; if *lenient*, only over sentences that begin like one."""
    heads = [_headline(line.text) for line in lines]
    wanted = not any(words is LISTS for words, _ in heads)  # before the list's headline only what is marked or counted
    ends = _ends(lines)
    cooking = at_home = False
    for line, (words, rest) in zip(lines, heads, strict=True):
        lives, at_home = at_home, _STREET.fullmatch(line.text) is not None
        if at_home or (lives and _TOWN.fullmatch(line.text)):
            continue
        if line.raw.rstrip() == "--" or (line is not lines[0] and _closes(line.text)):
            return
        if words is not None:
            cooking, wanted = words is METHODS, wanted or words is LISTS
            if rest and not cooking:
                yield replace(line, text=rest)
            continue
        asks = (lenient and line.text.partition(" ")[0].casefold() not in TALK) or not line.is_sentence
        if asks and not cooking and line.block not in ends and (wanted or line.is_counted) and not line.is_talk:
            yield line
        elif line.is_sentence and not cooking:
            yield from (replace(line, text=thing) for thing in _requested(line.text))


def _is_condition(part: str) -> bool:
    """Whether a stretch between commas is no thing: "and if you have time"."""
    words = part.casefold().split()
    words = words[1:] if words[0] in TOGETHER else words
    return len(words) > _SHORT and words[0] in TALK and not any(map(str.isdigit, part))


def _requested(text: str) -> Iterator[str]:
    """Return what is asked for in the midst of a sentence."""
    for found in REQUESTS.finditer(text):
        words = found[1].split()
        while words and words[-1] in ENDINGS:
            words.pop()
        said = " ".join(words)
        if said and words[0].casefold() not in NOT_BOUGHT and (len(words) <= _SHORT or len(several.split(said)) > 1):
            yield said


def _ends(lines: Sequence[_Marked]) -> set[int]:
    """Return the blocks that are a title or a closing word: one line before or after the list, in a text that talks."""
    sizes = Counter(line.block for line in lines)
    if len(sizes) == 1 or min(sizes.values(), default=0) > 1:
        return set()
    counted = Counter(line.block for line in lines if line.is_counted and not line.is_sentence)
    if not any(line.is_sentence for line in lines) or max(counted.values(), default=0) < _SHORT:
        return set()
    return {block for block, size in sizes.items() if size == 1 and not min(counted) <= block <= max(counted)}


def _headline(text: str) -> tuple[frozenset[str] | None, str]:
    """Return of which kind a headline is, and what follows it on its line: "Zutaten (für 4): 3 Eier, Salz"."""
    head, _, rest = text.partition(":")
    plain = _plain(_FOR.split(_BRACKETS.sub("", head))[0])
    return next((words for words in (LISTS, METHODS) if plain in words), None), rest.strip()


def _marked(line: str, block: int = 0) -> _Marked:
    text = " ".join((line if line.isascii() else line.translate(_UNSEEN)).split())
    text = _CHAT.sub("", text, count=1) if text[:1].isdigit() or text[:1] == "[" else text
    quote = _QUOTE.match(text)
    text = text[quote.end() :] if quote else text
    tick = _TICK.match(text)
    text = text[tick.end() :] if tick else text
    bullet = tick is not None
    for _ in range(_MOST_MARKS):
        mark = _MARK.match(text)
        if mark is None or mark.end() == len(text):
            break
        text, bullet = text[mark.end() :], True
    return _Marked(line, text.strip(), bullet, tick is not None, quote is not None, block)


def _plain(text: str) -> str:
    """Return the words of a headline without what decorates them: "**Zutaten:**"."""
    return text.strip(" \t#*_=:.!?,;-\u2013\u2014\u2026").casefold()


def _closes(text: str, plain: str | None = None) -> bool:
    plain = _plain(text) if plain is None else plain
    if plain in CLOSINGS:
        return True
    words = plain.split(maxsplit=_SENTENCE)
    if len(words) > _SENTENCE or words[:1] == [] or words[0].rstrip(",!") not in _CLOSE:
        return False
    return _JOINED.split(plain)[0].strip() in CLOSINGS or _HEARTY.fullmatch(text) is not None
