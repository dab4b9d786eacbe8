"""Parsers for user input: durations, percentages, policy values and ballots.

Kept cheap to import because the CLI uses it before contacting a node. Invalid or ambiguous input raises
InvalidInputError; for example, a bare `2` for the fee could mean 2% or 0.02%.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import Any

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.inputs import parse_percentage
from coopnode.common.unicode import normalize_unicode
from coopnode.protocol.durations import DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS

_UNITS_MS = {"s": SECOND_MS, "m": MINUTE_MS, "h": HOUR_MS, "d": DAY_MS, "w": 7 * DAY_MS, "y": 365 * DAY_MS}
MAX_DURATION_MS = 10 * 366 * DAY_MS
MAX_DENOMINATOR = 10_000
MAX_SCORE = 5
ABSTAIN = "abstain"
_ANSWER_ALIASES = {"yes": "yes", "y": "yes", "no": "no", "n": "no", "abstain": ABSTAIN, "abstention": ABSTAIN}
BallotChoice = str | int | list[int]


def parse_duration(text: str) -> int:
    """Parse "20s", "10m", "12h", "7d", "2w", "1y" or "0" into milliseconds."""
    cleaned = text.strip().lower()
    match = re.fullmatch(r"([0-9]{1,9})\s*(s|m|h|d|w|y)(?:ec|in|ours?|ays?|eeks?|ears?)?", cleaned)
    if cleaned == "0":
        duration_ms = 0
    elif match is None:
        duration_ms = -1
    else:
        duration_ms = int(match[1]) * _UNITS_MS[match[2]]
    if not 0 <= duration_ms <= MAX_DURATION_MS:
        raise InvalidInputError(
            "'{text}' is not a valid duration: use 20s, 10m, 12h, 7d, 2w or 1y, up to 10 years.",
            text=truncate_input(text),
        )
    return duration_ms


def parse_share(text: str) -> Fraction:
    """Parse a quorum or threshold, such as "2/3" or "75 %", into an exact fraction.

    A rounded third is rejected, because two of three votes would miss a threshold of 66.67 %.
    """
    if "/" in text:
        match = re.fullmatch(r"([0-9]{1,5})\s*/\s*([0-9]{1,5})", text.strip())
        if match is None or not 0 < int(match[2]) <= MAX_DENOMINATOR or int(match[1]) > int(match[2]):
            raise InvalidInputError("'{text}' is not a valid fraction: use one from 0 to 1, such as 2/3.", text=text)
        return Fraction(int(match[1]), int(match[2]))
    share = Fraction(parse_percentage(text), 10_000)
    for third in (Fraction(1, 3), Fraction(2, 3)):
        if abs(share - third) < Fraction(1, 1_000):
            raise InvalidInputError(
                "'{text}' is not exactly {third}. Enter {third}, or {share} if you mean that value.",
                text=text,
                third=str(third),
                share=str(share),
            )
    return share


def parse_rule_changes(values: Mapping[str, str | None]) -> dict[str, Any]:
    """Parse the non-empty parts of a voting rule: {"notice": "1s"} becomes {"notice_ms": 1000}."""
    durations = {
        f"{name}_ms": parse_duration(text) for name in ("notice", "window", "timelock") if (text := values.get(name))
    }
    return durations | {
        name: list(parse_share(text).as_integer_ratio())
        for name in ("quorum", "threshold")
        if (text := values.get(name))
    }


def parse_policy_value(name: str, text: str) -> int | str:
    """Parse a policy parameter's value in the unit that its name ends with (`_bp` or `_ms`)."""
    stripped = text.strip()
    if name.endswith("_bp"):
        match = re.fullmatch(r"([0-9]{1,9})\s*bp", stripped.lower())
        if match is not None:
            return int(match[1])
        if stripped.endswith("%"):
            return parse_percentage(stripped)
        problem = Message("is ambiguous") if re.fullmatch(r"[0-9.,]+", stripped) else Message("is not a percentage")
        raise InvalidInputError(
            "'{text}' {reason}: use a percentage such as 1.5% or basis points such as 150bp.", text=text, reason=problem
        )
    if name.endswith("_ms"):
        return parse_duration(stripped)
    return int(stripped) if re.fullmatch(r"-?[0-9]{1,15}", stripped) else text


def parse_choice(text: str, method: str, options: Sequence[str], name: str = "") -> BallotChoice:
    """Parse a ballot for a poll. For numeric polls, `name` is the parameter being set.

    Options are identified by their text, a prefix, or their 1-based number.
    """
    stripped = text.strip()
    answer = _ANSWER_ALIASES.get(stripped.lower())
    if answer == ABSTAIN:
        return ABSTAIN
    if method == "yes_no":
        if answer is None:
            raise InvalidInputError("'{text}' is not a valid answer: use yes, no or abstain.", text=text)
        return answer
    if method == "number":
        number = parse_policy_value(name, stripped)
        if not isinstance(number, int):
            raise InvalidInputError("'{text}' is not a number: enter a number or abstain.", text=text)
        return number
    if method in ("score", "star"):
        return _parse_scores(stripped, options)
    parts = re.split(r"\s*>\s*" if ">" in stripped else r"\s*[,;]\s*", stripped)
    if len(parts) == 1 and re.fullmatch(r"[0-9]+(\s+[0-9]+)+", stripped):
        parts = stripped.split()
    chosen = [parse_option(part, options) for part in parts if part]
    if len(set(chosen)) < len(chosen) or not chosen:
        raise InvalidInputError("List each option once, {example}.", example=_format_example(method, options))
    return chosen if method == "ranked" else sorted(chosen)


def parse_election_choice(text: str, method: str, candidates: Sequence[str]) -> BallotChoice:
    """Parse a ballot for an election. "no" or "none" is a vote against everybody, and can also end a ranking."""
    match = re.fullmatch(r"(?:(.+)[>,;])?\s*(?:no|none)", text.strip(), re.IGNORECASE)
    if match is None or (match[1] and method != "ranked"):
        return parse_choice(text, method, candidates)
    chosen = parse_choice(match[1], method, candidates) if match[1] else []
    return reject_other_candidates(chosen if isinstance(chosen, list) else [], method, len(candidates))


def reject_other_candidates(choice: list[int], method: str, candidate_count: int) -> list[int]:
    """Return an election ballot that is against every candidate whom `choice`, which can be empty, does not support."""
    if method == "ranked":
        return [*choice, candidate_count] if len(choice) < candidate_count else choice
    return choice if choice or method == "approval" else [0] * candidate_count


def normalize_option(text: str) -> str:
    """Return an option's text without differences in case, spacing, Unicode form and invisible characters."""
    visible = "".join(char for char in normalize_unicode("NFKC", text) if unicodedata.category(char) != "Cf")
    return " ".join(visible.casefold().split())


def parse_option(text: str, options: Sequence[str]) -> int:
    """Return the 0-based index of the option that `text` identifies."""
    query = normalize_option(text)
    names = [normalize_option(label) for label in options]
    exact = [index for index, name in enumerate(names) if name == query]
    if len(exact) == 1:
        return exact[0]
    if query.isdecimal() and 1 <= int(query) <= len(options):
        return int(query) - 1
    prefix_matches = [index for index, name in enumerate(names) if query and name.startswith(query)]
    if len(prefix_matches) == 1:
        return prefix_matches[0]
    listing = ", ".join(f"{number} {label}" for number, label in enumerate(options, 1))
    problem = Message("matches several options") if prefix_matches or exact else Message("is not one of the options")
    raise InvalidInputError(
        "'{text}' {reason}: {options}. Enter the name or the number.",
        text=text.strip(),
        reason=problem,
        options=listing,
    )


def _parse_scores(text: str, options: Sequence[str]) -> list[int]:
    """Parse "Anna=5, Bert=2" into one score per option. Omitted options score 0."""
    scores: dict[int, int] = {}
    rest = text
    while rest:
        match = re.match(r"(.+?)\s*[=:]\s*([0-9]+)(?:\s*[,;]\s*|\s+|$)", rest)
        if match is None or int(match[2]) > MAX_SCORE:
            raise InvalidInputError(
                "'{text}' is not a valid score: give each option 0 to 5 points, {example}.",
                text=rest,
                example=_format_example("score", options),
            )
        index = parse_option(match[1], options)
        if index in scores:
            raise InvalidInputError("'{option}' is scored twice: list each option once.", option=options[index])
        scores[index] = int(match[2])
        rest = rest[match.end() :]
    if not scores:
        raise InvalidInputError("Give points from 0 to 5, {example}.", example=_format_example("score", options))
    return [scores.get(index, 0) for index in range(len(options))]


def _format_example(method: str, options: Sequence[str]) -> Message:
    """Return an example ballot for error messages."""
    sample = [*options[:2]]
    if method in ("score", "star"):
        scores = (f"{label}={points}" for label, points in zip(sample, (5, 2), strict=False))
        return Message("such as '{ballot}'", ballot=", ".join(scores))
    if method == "ranked":
        return Message("best first, such as '{ballot}'", ballot=" > ".join(sample))
    return Message("such as '{ballot}'", ballot=", ".join(sample))
