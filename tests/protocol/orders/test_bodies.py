"""The types of order events have exactly the fields that the protocol validates, with the same value types."""

from __future__ import annotations

from inspect import getclosurevars
from typing import Any, get_args, get_origin, get_type_hints, is_typeddict

import pytest

from coopnode.protocol.orders.bodies import EventBody, QuoteBody, QuotedPayment, RequestBody
from coopnode.protocol.orders.events import EVENT_SCHEMAS, OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.validation import FieldValidator

pytestmark = pytest.mark.quick


OWN_TYPES = {OrderEventKind.REQUEST_QUOTE: RequestBody, OrderEventKind.QUOTE: QuoteBody}
TYPES_BY_VALIDATOR = {
    "binary": bytes,
    "boolean": bool,
    "decimal_validator": int | str,
    "integer": int,
    "one_of": str,
    "text": str,
    "validate_coordinates": dict[str, int],
    "validate_currency": str,
    "validate_region": str,
}
UNVALIDATED_FIELDS: dict[type, set[str]] = {QuotedPayment: {"at_door", "check", "national_account"}}
"""Release 0.3 accepts any value for these, so a newer node must too."""


def get_trusted_hints(body_type: type) -> dict[str, Any]:
    """Leave out the unvalidated fields. Exactly those must be `object`, which mypy lets nobody use without a check."""
    hints = get_type_hints(body_type)
    unvalidated = UNVALIDATED_FIELDS.get(body_type, set())
    assert {name for name, hint in hints.items() if hint is object} == unvalidated
    return {name: hint for name, hint in hints.items() if name not in unvalidated}


def assert_matches(hint: Any, validator: FieldValidator, path: str) -> None:
    factory = validator.__qualname__.partition(".")[0]
    arguments = getclosurevars(validator).nonlocals
    if factory == "_map_schema":
        fields = arguments["required"] | arguments["optional"]
        hints = get_trusted_hints(hint) if is_typeddict(hint) else dict.fromkeys(fields, get_args(hint)[1])
        assert hints.keys() == fields.keys(), path
        for name, field in fields.items():
            assert_matches(hints[name], field, f"{path}.{name}")
    elif factory == "array":
        assert get_origin(hint) is list, path
        assert_matches(get_args(hint)[0], arguments["item"], path)
    elif factory == "tuple_of":
        for _, column in () if hint is Any else arguments["checks"]:
            assert_matches(get_args(hint)[0], column, path)
    else:
        assert hint == TYPES_BY_VALIDATOR[factory], path


@pytest.mark.parametrize("body_type", [RequestBody, QuoteBody, EventBody])
def test_type_matches_the_validators_of_its_events(body_type: type) -> None:
    hints = get_trusted_hints(body_type)
    validated = {"event"}
    for kind, (required, optional) in EVENT_SCHEMAS.items():
        if OWN_TYPES.get(kind, EventBody) is body_type:
            for name, validator in (required | optional).items():
                assert_matches(hints[name], validator, f"{kind}.{name}")
                validated.add(name)
    assert hints.keys() == validated


def misspell_fields(order: OrderState) -> None:
    """Checked by mypy, which reports each comment as unused if it stops rejecting that line."""
    order.lines[0].quoted["tax_inclued"]  # type: ignore[typeddict-item]
    order.history[0].body["reasn"] = ""  # type: ignore[typeddict-unknown-key]
    (order.quote or {}).get("on_statment")  # type: ignore[typeddict-item]
    (order.request or {}).get("contry", "")  # type: ignore[typeddict-item]
