"""The types of the effects name exactly the fields that the protocol validates."""

from __future__ import annotations

from typing import get_args

import pytest

from coopnode.protocol.governance.effect_types import Effect, Spending, get_parameter_name, list_candidates
from coopnode.protocol.governance.effects import EFFECTS

pytestmark = pytest.mark.quick


def test_types_have_the_validated_fields() -> None:
    typed = {
        get_args(effect.__annotations__["kind"])[0]: (effect.__required_keys__, effect.__optional_keys__)
        for effect in get_args(Effect)
    }
    assert typed == {
        kind: ({"kind", *definition.fields}, set(definition.optional_fields or ()))
        for kind, definition in EFFECTS.items()
    }


def test_only_an_effects_own_fields_are_read() -> None:
    spending = Spending(kind="spend", amount_minor=1, currency="EUR", to="Rent")
    spending["name"] = "fee_bp"  # type: ignore[typeddict-unknown-key]  # mypy reports an unused ignore
    assert (get_parameter_name(spending), list_candidates(spending)) == ("", [])
    assert get_parameter_name({"kind": "set_by_median", "name": "fee_bp"}) == "fee_bp"
    assert list_candidates({"kind": "elect", "office": "editor", "candidates": [b"a"], "term_ms": 1}) == [b"a"]
