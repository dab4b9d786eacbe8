"""Translation of recipe lines into products as they are sold: garlic for "2 large cloves garlic".

The count is dropped for portions that are not sold singly (cloves, slices) and kept for those that are (heads, loaves).
Some words may or may not name the product: chopped tomatoes come in cans, but chopped onions are onions. A line
therefore has several *readings*, and the catalog decides between them. The buyer still sees the original line.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

from coopnode.modules.shopping.parser.lexicon import CONJUNCTIONS, PREPARATION_ADVERBS, PREPARATION_PARTICIPLES
from coopnode.modules.shopping.parser.models import LineQuantity, ShoppingListLine
from coopnode.modules.shopping.parser.parse import parse_line, strip_courtesy
from coopnode.modules.shopping.product_kinds import get_expected_aisles
from coopnode.node.catalog.search import tokenizer
from coopnode.node.catalog.search.measures import parse_measure
from coopnode.node.catalog.search.synonyms import load_thesaurus

MAX_READINGS = 6
_PIECES = "C62"
_BUTTER_STICK_G = 113
_OF = r"(?:of |de |du |d['’]|von |vom )"
_SIZE = (
    r"(?:(?:very|extra|small|medium|large|big|fat|plump|thick|thin|long|good|generous|heaped|heaping|level|scant"
    r"|whole(?! cloves$)"
    r"|fresh|lg|md|sm|to|or|\w+-(?:sized?|cut|thin|thick|long)|(?:klein|gro(?:ß|ss)|dick|dünn|mittelgro(?:ß|ss))e[rsn]?"
    r"|petite?s?|grande?s?|gros(?:ses?)?|fines?|belles?|beaux?"
    r"|[0-9¼-¾⅐-⅞][0-9¼-¾⅐-⅞./-]*[ -]?(?:cm|mm|in|inch|\")(?:-\w+)?)[ ,/]+){0,5}"
)
"""Adjectives and lengths before a portion: "2 large cloves", "5cm/2in piece"."""
_PORTION_PREFIX = re.compile(
    rf"{_SIZE}(?:(?:cloves?|slices?|rashers?|sprigs?|stalks?|stems?|pieces?|chunks?|knobs?|thumbs?|wedges?|drops|dashes"
    rf"|splashes|scoops?|spears|shots?|glugs?|grinds?|squeeze|sprinkling|dollops?|(?:ribs?|sticks?)(?= (?:of )?celery)"
    rf"|sticks?(?= (?:of )?cinnamon)|handfuls?|pinch(?:es)?) {_OF}?|(?:leaf|leaves|strips?|drop|squares?) of "
    rf"|(?:zehen?|scheiben?|zweige?|st[äe]ngel|stiele?|blätter|tropfen|stücke?|handvoll|prisen?) "
    rf"|(?:gousses?|tranches?|brins?|branches?|feuilles?|morceaux?|gouttes?|noisette"
    rf"|filet(?= d'huile)|verres?(?= d(?:e |['’])(?:lait|eau|vin|huile|jus|riz|farine|sucre))) {_OF})(?=\w{{2}})",
    re.IGNORECASE,
)
_WHOLE_UNIT_PREFIX = re.compile(
    rf"{_SIZE}(?:(?:heads|loaf|loaves|sticks|ears|bunch(?:es)?|envelopes?) {_OF}?"
    rf"|(?:head|stick|ear|bulbs?|cubes?|balls?|blocks?) of "
    rf"|(?:head|stick|ear|bulbs?) (?=(?:\w+ )?(?:garlic|fennel|lettuce|romaine|cabbage|celery|broccoli|cauliflower"
    rf"|radicchio|corn|butter)\b)"
    rf"|(?:köpfe|kopf|laibe?|stangen?|würfel|knollen?|kugeln?) |(?:têtes?|miches?|briques?|boules?) {_OF})(?=\w{{2}})",
    re.IGNORECASE,
)
_PORTION_SUFFIX = re.compile(
    rf"{_SIZE}(?:(.*\b(?:garlic|celery|lemongrass|asparagus)) (?:cloves?|stalks?|sticks?|ribs?|spears?)"
    r"|(\w{4,})(?:zehen?|scheiben?|zweige?))",
    re.IGNORECASE,
)
_OPTIONAL_ENDING = re.compile(r"(?<=[^\W\d]{2})(?:\((?:e|n|en|er|s|es|x)\)|/(?:n|e|en)\b)")
"""The plural that recipe sites append: "Kartoffel(n)", "Zehe/n", "oignon(s)"."""
_LEADING_SIZE = re.compile(rf"^{_SIZE}", re.IGNORECASE)
_SMALL_PIECE = re.compile(
    r"(?:\b(?:leaf|leaves|sprigs?|slices?|rashers?|pods?|peppercorns|cloves|anise|cinnamon sticks?|threads|strands"
    r"|(?:juniper|allspice) berries|anchovy fillets?)|blatt|blätter|nelken?|zimtstangen?|girofle)$",
    re.IGNORECASE,
)
"""Ends the name of something that a recipe counts but that is sold many to a pack."""
_JUICE_OR_ZEST = re.compile(
    r"(?:the |le |la )?(?:(?:\w+ly )?(?:grated |pared |squeezed )?(?:juice|zest|rind|peel|seeds|leaves)"
    r"(?: (?:and|&) (?:\w+ly )?(?:grated )?(?:juice|zest|rind))? (?:of|from) "
    r"|(?:abgeriebene )?(?:saft|schale|abrieb)(?: und (?:saft|schale|abrieb))? (?:von )?"
    r"|(?:jus|zestes?)(?: et (?:jus|zestes?))? (?:de |d['’]))",
    re.IGNORECASE,
)
_PART = re.compile(
    r"(?<!curry)(?<!lime)(?<!vine)(?<!grape)(?<!banana)(?<!bay) (?:leaf|leaves)$"
    r"| (?:sprigs?|stems?|stalks?|fronds|florets|bulbs?(?<=fennel bulb)|zest|rind|peel|wedges?|slices?|halves|pieces"
    r"|chunks|shavings|rashers?|yolks?|pods?|threads|strands|spears)$"
    r"|(?<=cumin) seeds$|(?<=egg) whites?$|(?<=fennel) bulbs$|(?<=cinnamon) sticks?$"
    r"|(?:(?<=lemon)|(?<=lime)) juice$"
    r"|(?<=\w{4})(?:blätter|blättchen|röschen|abrieb)$|(?<=zitronen)(?:schale|saft)$|(?<=\bei)(?:gelbe?|weiß|weiss)$"
    r"|^(?:jaunes?|blancs?) d['’](?=(?:œ|oe)uf)|^zestes? d(?:e |['’])|^jus de (?=citron)",
    re.IGNORECASE,
)
"""The part of a product that a recipe uses: "basil leaves", "egg yolks", "zeste de citron"."""
_AMBIGUOUS_NOUNS = {"pepper": ("black pepper", "bell pepper"), "peppers": ("bell peppers", "bell peppers")}
"""The usual meaning of a word if it is measured and if it is counted: "1 tsp pepper", but "1 pepper"."""
_OR = re.compile(r",? (?:and/or|or|oder|ou) (?:other |any |d['’]|de )?", re.IGNORECASE)
_EXCLUSION = re.compile(r"(?:without|no|ohne|sans) [\w -]+|[\w-]+(?:[ -]free|frei)|vegan", re.IGNORECASE)


def to_product_line(line: ShoppingListLine) -> ShoppingListLine:
    """Rewrite a recipe line to name the product as sold, such as garlic for "3 cloves garlic".

    Other lines are returned unchanged.
    """
    if line.code:
        return line
    line = replace(line, words=_OPTIONAL_ENDING.sub("", line.words).replace("m.-gro", "mittelgro"))
    if line.quantity and line.quantity.unit == "XNT" and "meat" in get_expected_aisles(line.words):
        # A French "filet" is a net of oranges, but a fillet of chicken.
        line = replace(line, words=f"filet de {line.words}", quantity=LineQuantity(line.quantity.milli, _PIECES))
    is_counted = line.pack_size is None and (line.quantity is None or line.quantity.unit == _PIECES)
    without_count = replace(line, quantity=None) if is_counted else line
    if match := _PORTION_PREFIX.match(line.words):
        return replace(without_count, words=line.words[match.end() :])
    if match := _WHOLE_UNIT_PREFIX.match(line.words):
        line = replace(line, words=line.words[match.end() :])
        if is_counted and line.quantity and "stick" in match[0].lower() and line.words.lower().endswith("butter"):
            return replace(line, quantity=LineQuantity(line.quantity.milli * _BUTTER_STICK_G, "GRM"))
        return line
    if match := _PORTION_SUFFIX.fullmatch(line.words):
        return replace(without_count, words=match[1] or match[2])
    if line.quantity is None and (match := _JUICE_OR_ZEST.match(line.words)):
        fruit = parse_line(line.words[match.end() :])
        if fruit is not None and fruit.quantity is not None:  # Without a count, "jus d'orange" is itself a product.
            return to_product_line(replace(line, words=fruit.words, quantity=fruit.quantity))
    if _SMALL_PIECE.search(line.words):
        return replace(without_count, words=_LEADING_SIZE.sub("", line.words, count=1))
    return line


def list_readings(line: ShoppingListLine) -> list[str]:
    """Return the texts that may name a line's product, the most literal first.

    A remark that excludes something, such as "(no nuts)", is part of every reading, and so is a size such as (2").
    """
    notes = map(strip_courtesy, line.note.split("; "))
    constraints = "".join(f" ({note})" for note in notes if _EXCLUSION.fullmatch(note) or _is_dimension(note))
    is_counted = line.quantity is not None and line.quantity.unit == _PIECES
    readings = []
    for text in _iter_alternatives(line.words):
        if (
            "-" in text
            and " " not in text
            and _is_product_name(joined := text.replace("-", ""))
            and not _is_product_name(text)
        ):
            readings.append(joined)  # "Dosen-Tomaten"
            continue
        plain = _remove_preparation(text, keep_participles=False)
        if meanings := _AMBIGUOUS_NOUNS.get(plain.lower()):
            readings.append(meanings[is_counted])
        readings += [_remove_preparation(text, keep_participles=True), plain, _PART.sub("", plain)]
    return [reading + constraints for reading in dict.fromkeys(readings) if reading][:MAX_READINGS]


def _is_dimension(note: str) -> bool:
    """Return whether a remark is only a length or rating. A weight or volume would restate the amount."""
    tokens = tokenizer.tokenize(note)
    measure = parse_measure(tokens[0]) if len(tokens) == 1 else None
    return measure is not None and measure.unit not in ("g", "ml")


def _iter_alternatives(text: str) -> Iterator[str]:
    """Yield each product of "butter or oil". In "chicken or vegetable stock", both are a kind of stock."""
    *others, last = _OR.split(text)
    if any(map(str.isdigit, last)) or (len(others) == 1 and "," in others[0]):
        yield text  # "bague or 18 carats" (gold), "thyme, fresh or dried"
        return
    shared_noun = last.rpartition(" ")[2] if " " in last else ""
    for other in others:
        phrases = load_thesaurus().segment(tokenizer.tokenize(other))
        is_noun = bool(phrases) and bool(phrases[-1].names) and not phrases[-1].is_qualifier
        is_complete = is_noun and (len(phrases[-1].words) > 1 or not _is_product_name(f"{other} {shared_noun}"))
        if " or other " in text and get_expected_aisles(other).isdisjoint(get_expected_aisles(last)):
            is_complete = not get_expected_aisles(last)  # "raspberry or other fruit vinegar"
        yield other if is_complete or other.endswith(shared_noun) else f"{other} {shared_noun}"
    yield last


def _is_product_name(text: str) -> bool:
    """Return whether the last two words of *text* are one entry of the thesaurus."""
    phrases = load_thesaurus().segment(tokenizer.tokenize(text)[-2:])
    return len(phrases) == 1 and bool(phrases[0].names)


def _remove_preparation(text: str, *, keep_participles: bool) -> str:
    """Remove words such as "finely chopped". With *keep_participles*, a "chopped" without an adverb stays."""
    kept = []
    follows_adverb = follows_removed = False
    for word in text.split():
        first, _, rest = (key := word.casefold().strip(",")).partition("-")
        is_adverb = key in PREPARATION_ADVERBS
        is_participle = key in PREPARATION_PARTICIPLES or (
            first in PREPARATION_ADVERBS and rest in PREPARATION_PARTICIPLES
        )
        follows_removed = (
            is_adverb
            or (is_participle and (follows_adverb or not keep_participles))
            or (follows_removed and key in CONJUNCTIONS)
        )
        follows_adverb = is_adverb
        if not follows_removed:
            kept.append(word)
    return " ".join(kept).strip(" ,")
