"""Builds the scored query for a search text (see `ranking` for the formula), and explains its scores.

A query has *levels*. Level 0 requires every word, and each further level requires fewer. Exact, inflected, misspelled
and synonymous matches compete on every level.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise

import msgspec
from msgspec import Struct
from tantivy import Query

from coopnode.node.catalog.search import engine, ranking, tokenizer
from coopnode.node.catalog.search.documents import KEY, LABEL, TERMS, TEXT, TITLE, code_term, gtin_term
from coopnode.node.catalog.search.engine import with_score
from coopnode.node.catalog.search.query_parser import ParsedQuery, QueryWord
from coopnode.node.catalog.search.ranking import SCORE_SCALE, RankingWeights, ScoreComponent
from coopnode.node.catalog.search.synonyms import load_thesaurus
from coopnode.node.catalog.search.title_terms import ABSENT, PAIR, REPEATED_PAIR, to_key
from coopnode.node.catalog.search.vocabulary import (
    CODE_KINDS,
    RARE_COUNT,
    MatchKind,
    Vocabulary,
    WordExpansion,
    WordMatch,
)

_MIN_CODE_LENGTH = 4
_FIELD_NAMES = {TITLE: "the title", LABEL: "the brand, category or tags", TEXT: "the description or attributes"}


class ScoredClause(Struct):
    """A part of the score, of which a listing gets the best alternative that it matches."""

    queries: list[Query] = msgspec.field(default_factory=list)
    reasons: dict[int, tuple[str, str, str]] = msgspec.field(default_factory=dict)
    """For each possible score: (component name, explanation template, word)."""

    def add(self, query: Query, score: float, name: str, template: str, word: str = "") -> None:
        """Add an alternative."""
        self.queries.append(with_score(query, round(score)))
        self.reasons.setdefault(round(score), (name, template, word))

    def explain(self, score: int) -> ScoreComponent:
        """Return the component for a listing that got *score* from this clause."""
        name, template, word = self.reasons[score]
        return ScoreComponent(name, score, template.format(word))


_TEMPLATES = {
    (kind, name): f"{kind.wording} matches." if kind in CODE_KINDS else f"{kind.wording} appears in {text}."
    for kind in MatchKind
    for name, text in _FIELD_NAMES.items()
}


class TextQuery:
    """The query for one search text in one index snapshot."""

    def __init__(
        self,
        vocabulary: Vocabulary,
        parsed: ParsedQuery,
        weights: RankingWeights,
        idfs: Sequence[int] = (),
        *,
        is_one_seller: bool = False,
    ) -> None:
        """Build the query. Pass the `idfs` of an earlier page, so that scores stay the same when the index changes.

        If *is_one_seller*, no sellers compete, and an SKU always ranks first.
        """
        self._vocabulary = vocabulary
        self._parsed = parsed
        self._weights = weights
        last = len(parsed.words) - 1
        expansions = [
            vocabulary.expand_word(word, is_open_ended=parsed.is_open_ended and position == last)
            for position, word in enumerate(parsed.words)
        ]
        self._matches = [list(expansion.matches) for expansion in expansions]
        self._bonuses: list[ScoredClause] = []
        self._compounds = [
            vocabulary.look_up(MatchKind.COMPOUND, _join_words(first.text, second.text))
            for first, second in pairwise(parsed.words)
        ]
        """The matches of each two adjacent words, written as one."""
        self._add_spanning_matches(expansions)
        if len(idfs) != len(expansions):
            total = vocabulary.searcher.num_docs - 1  # One document holds the checkpoint.
            counts = (
                expansion.doc_count or sum(match.doc_count for match in matches)
                for expansion, matches in zip(expansions, self._matches, strict=True)
            )
            idfs = [ranking.compute_idf(count, total) for count in counts]
        self.idfs = tuple(idfs)
        """The rarity of each word."""
        shares = ranking.compute_shares(idfs)
        self._words = [
            clause for clause in map(self._score_word, parsed.words, self._matches, shares) if clause.queries
        ]
        self._word_queries = [engine.match_best(clause.queries) for clause in self._words]
        self._subject = self._score_subject(expansions, shares)
        self._add_adjacency_bonuses(expansions)
        self._code = self._score_code(is_one_seller)
        is_only_code = self._code.queries and " " not in parsed.text  # An SKU may start with a minus sign.
        self.excluded = [] if is_only_code else [self._match_excluded(word) for word in parsed.excluded]
        """Listings that have what the buyer does not want."""
        self._phrases = [query for phrase in parsed.phrases for query in self._iter_phrase_queries(phrase)]
        known = len(self._words)
        is_level_0_stricter = known < len(parsed.words) or bool(self._phrases)
        most = known if is_level_0_stricter else known - 1
        self.min_matches = (len(parsed.words), *(n for n in dict.fromkeys((most, known - 1, 2, 1)) if 0 < n <= most))
        """The number of words that each level requires. Only level 0 requires the phrases."""

    @property
    def has_words(self) -> bool:
        """Whether the text asks for something. If not, it matches every listing that it does not exclude."""
        return bool(self._parsed.words or (self._parsed.text and not self._parsed.excluded))

    def build_filter(self, level: int) -> Query:
        """Return the query of a level without the clauses that only add to the score."""
        if not self.has_words:
            return engine.match_all_listings()
        query = self._match_words(level)
        return engine.match_best([query, *self._code.queries])

    def build_scored(self, level: int) -> Query:
        """Return the query of a level."""
        words = self._match_words(level) if self.has_words else engine.match_all_listings()
        bonuses = [query for _, query in self._list_bonuses(level)]
        return engine.match_best([engine.combine([words], bonuses), *self._code.queries])

    def match_literally(self) -> Query:
        """Return a query for the listings that have every word without the help of a synonym."""
        literal = (
            [match.query for match in matches if match.kind is not MatchKind.SYNONYM] for matches in self._matches
        )
        return engine.combine([engine.match_all_listings(), *map(engine.match_any, literal)])

    def explain(self, keys: Sequence[bytes], level: int) -> list[list[ScoreComponent]]:
        """Return the components of the text score for each listing key, by running every clause on its own."""
        searcher = self._vocabulary.searcher
        page = with_score(engine.match_terms(KEY, keys), 0)
        by_code: dict[bytes, list[ScoreComponent]] = {key: [] for key in keys}
        by_words: dict[bytes, list[ScoreComponent]] = {key: [] for key in keys}
        clauses = [(clause, engine.match_best(clause.queries)) for clause in (self._code, *self._words)]
        for clause, query in (*clauses, *self._list_bonuses(level)):
            for score, address in searcher.search(engine.combine([page, query]), len(keys) + 1, count=False).hits:
                components = (by_code if clause is self._code else by_words)[bytes(searcher.doc(address)[KEY][0])]
                components.append(clause.explain(round(score)))
        return [max(by_words[key], by_code[key], key=_sum_scores) for key in keys]

    def _match_words(self, level: int) -> Query:
        if level:
            return engine.match_any(self._word_queries, self.min_matches[level])
        if not self._words or len(self._words) < len(self._parsed.words):
            return Query.empty_query()
        return engine.combine([*self._word_queries, *self._phrases])

    def _score_word(self, word: QueryWord, matches: Sequence[WordMatch], share: float) -> ScoredClause:
        clause = ScoredClause()
        weights = self._weights
        field_weights = {TITLE: weights.title, LABEL: weights.label, TEXT: weights.text}
        label = f"{word.text}-free" if word.is_absent else word.typed or word.text
        for kind, name, query, *_ in matches:
            score = share * kind.percent / 100 * ranking.score_field(field_weights[name])
            clause.add(query, score, "code" if kind in CODE_KINDS else f"rank_{name}", _TEMPLATES[kind, name], label)
        return clause

    def _add_spanning_matches(self, expansions: Sequence[WordExpansion]) -> None:
        """Add the matches that stand for several query words at once to each of these words."""
        vocabulary = self._vocabulary
        texts = [word.text for word in self._parsed.words]
        spans: list[tuple[Sequence[str], Sequence[WordMatch]]] = []
        spans += zip(pairwise(texts), self._compounds, strict=True)
        if (
            len(texts) > 1
            and self._parsed.is_open_ended
            and (len(texts[-1]) < 3 or expansions[-1].doc_count < RARE_COUNT)
        ):
            # The words that follow the previous one in titles are likelier completions than the most frequent ones.
            pairs = vocabulary.complete(TERMS, PAIR + to_key(texts[-2]) + texts[-1])
            spans.append((texts[-1:], vocabulary.look_up_derived(MatchKind.PREFIX, pairs)))
        if len(texts) > 1 and any(map(load_thesaurus().starts_long_name, texts[:-1])):
            phrases = (phrase for phrase in load_thesaurus().segment(texts) if len(phrase.words) > 1)
            spans += [(phrase.words, vocabulary.expand_phrase(phrase).matches) for phrase in phrases]
        for chunk in dict.fromkeys((self._parsed.text, *self._parsed.text.split()[: len(texts)])):
            code = tokenizer.normalize_code(chunk)
            if len(code) >= _MIN_CODE_LENGTH and not code.isalpha():
                spans.append((tokenizer.tokenize(chunk), vocabulary.look_up_code(code)))
        for words, span_matches in spans:
            for text, matches in zip(texts, self._matches, strict=True):
                if text in words:
                    matches += span_matches

    def _score_subject(self, expansions: Sequence[WordExpansion], shares: Sequence[float]) -> ScoredClause:
        clause = ScoredClause()
        for word, expansion, share in zip(self._parsed.words, expansions, shares, strict=True):
            for kind, query in expansion.subjects:
                score = self._weights.subject * kind.percent * share
                clause.add(query, score, "rank_subject", "The title names '{}' as the kind of product.", word.text)
        return clause

    def _add_adjacency_bonuses(self, expansions: Sequence[WordExpansion]) -> None:
        for position, (first, second) in enumerate(pairwise(expansions)):
            clause = ScoredClause()
            score = self._weights.adjacency * SCORE_SCALE / (len(expansions) - 1)
            texts = [word.text for word in self._parsed.words[position : position + 2]]
            mark = REPEATED_PAIR if first.keys == second.keys else PAIR  # As in "half and half".
            pairs = [mark + start + end for start in first.keys for end in second.keys]
            joined = [match for match in self._compounds[position] if match.field == TITLE]
            for match in (*self._vocabulary.look_up_derived(MatchKind.EXACT, pairs), *joined):
                clause.add(match.query, score, "rank_adjacency", "The title has '{}' in this order.", " ".join(texts))
            self._add_bonus(clause)

    def _list_bonuses(self, level: int) -> list[tuple[ScoredClause, Query]]:
        bonuses = [(clause, engine.match_best(clause.queries)) for clause in self._bonuses]
        if any(self._subject.reasons):
            # Only with all words. Otherwise any mat would beat the erosion blanket in a search for "erosion mat".
            conditions = [with_score(engine.combine(self._word_queries), 0)] if level else []
            bonuses.append((self._subject, engine.combine([engine.match_best(self._subject.queries), *conditions])))
        return bonuses

    def _add_bonus(self, clause: ScoredClause) -> None:
        if any(clause.reasons):
            self._bonuses.append(clause)

    def _match_excluded(self, word: str) -> Query:
        """Return a query for the listings that have *word*, and add a bonus for those that say that they do not."""
        expansion = self._vocabulary.expand_word(QueryWord(word))
        matches = [match for match in expansion.matches if match.field != TEXT and match.kind is not MatchKind.TYPO]
        keys = {to_key(word), *(to_key(match.term) for match in matches if match.term)}
        markers = self._vocabulary.look_up_derived(MatchKind.EXACT, sorted(ABSENT + key for key in keys))
        absent = QueryWord(word, is_absent=True)
        stated = [match.query for match in (*markers, *self._vocabulary.expand_word(absent).matches)]
        if stated and absent not in self._parsed.words:
            clause = ScoredClause()
            score = ranking.score_field(self._weights.title) / (len(self._parsed.words) + 1)
            clause.add(engine.match_any(stated), score, "rank_title", "The listing says that it has no '{}'.", word)
            self._add_bonus(clause)
        return engine.combine([engine.match_any([match.query for match in matches])], (), stated)

    def _iter_phrase_queries(self, phrase: Sequence[str]) -> Iterator[Query]:
        if len(phrase) == 1:
            matches = self._vocabulary.expand_word(QueryWord(phrase[0])).matches
            yield with_score(engine.match_any([match.query for match in matches if match.kind is MatchKind.EXACT]), 0)
        for first, second in pairwise(map(to_key, phrase)):
            yield with_score(engine.match_terms(TERMS, [mark + first + second for mark in (PAIR, REPEATED_PAIR)]), 0)

    def _score_code(self, is_one_seller: bool) -> ScoredClause:
        """Score the listings whose GTIN, SKU or MPN is the whole text.

        A GTIN ranks first. Sellers choose the other codes freely, so these rank first only if the text looks like a
        code and no listing has its words. Otherwise they rank last.
        """
        clause = ScoredClause()
        text = self._parsed.text
        template = "The product code matches your search."
        code = tokenizer.normalize_code(text)
        gtins = self._vocabulary.look_up_derived(MatchKind.CODE, [gtin_term(code)] if len(code) >= 8 else ())
        for match in gtins:
            clause.add(match.query, ranking.CODE_MATCH_SCORE, "code", template)
        for match in self._vocabulary.look_up_derived(MatchKind.CODE, [code_term(code)] if code else ()):
            is_contested = not is_one_seller and (gtins or (code.isalpha() and " " in text) or self._is_named())
            clause.add(match.query, 1 if is_contested else ranking.CODE_MATCH_SCORE, "code", template)
        return clause

    def _is_named(self) -> bool:
        """Return whether the title and labels of some listing match every word."""
        words = [
            engine.match_any([match.query for match in matches if match.field != TEXT and match.kind not in CODE_KINDS])
            for matches in self._matches
        ]
        return bool(words) and engine.count_matches(self._vocabulary.searcher, engine.combine(words)) > 0


def _join_words(first: str, second: str) -> tuple[str, ...]:
    """Return two words as one, in the singular and the plural."""
    return first + to_key(second), f"{first}{to_key(second)}s{'s' * second.endswith('ss')}"


def _sum_scores(components: Sequence[ScoreComponent]) -> int:
    return sum(component.score for component in components)
