"""What the public may see of a co-op's decisions. Everything else is for members only.

See protocol/spec/consensus.md, section 17.
"""

from __future__ import annotations

_IMPERSONAL_EFFECTS = frozenset({"resolve", "set_parameter", "set_by_median", "set_rule", "spend"})


def is_about_person(effect_kind: str) -> bool:
    """Return whether a proposal with this kind of effect decides about a person.

    These are elections, recalls, admissions, reinstatements, key replacements, suspensions, expulsions and appeals.
    An unknown kind counts as personal, so that a new effect stays private until it is listed as impersonal.
    """
    return effect_kind not in _IMPERSONAL_EFFECTS
