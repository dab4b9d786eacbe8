"""Submitted forms: parsing them into requests, and their errors, which `templates/macros/forms.html` shows."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import TypeVar

from msgspec import Struct

from coopnode.common.errors import InvalidInputError, NodeError, ParseError, TranslatableError, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.inputs import iter_input_fields

StructT = TypeVar("StructT", bound=Struct)


class FormValues(dict[str, object]):
    """What a template's fields show. Those without a value are empty."""

    def __missing__(self, name: str) -> str:
        return ""


class FormErrors(dict[str, Message]):
    """Messages by field name; the key "" is for the form as a whole. Pass it to the template as `errors`.

    Example:
        errors = FormErrors()
        with errors.catch("price"):
            price_minor = parse_price(form["price"], currency)
    """

    @classmethod
    def of(cls, error: TranslatableError | str | None) -> FormErrors:
        """Return the errors of a form that one problem stopped, if any. It is also shown at the field that it names."""
        if not error:
            return cls()
        if isinstance(error, NodeError):
            return cls({"": error.message, error.field: error.message})
        return cls({"": Message(error) if isinstance(error, str) else Message("{reason:sentence}", reason=error)})

    @contextmanager
    def catch(self, field: str = "") -> Iterator[None]:
        """Record an error raised in the block under *field*, or else under the field that the error names."""
        try:
            yield
        except NodeError as error:
            self.setdefault(field or error.field, error.message)
        except ParseError as error:
            self.setdefault(field, error.message)


def parse_form(request_type: type[StructT], form: Mapping[str, str], /, **given: object) -> StructT:
    """Build a request from the form fields of the same names. Raises InvalidInputError, naming the field.

    Reads texts, whole numbers, lists of them (one per line), and checkboxes for flags that are off by default. Pass as
    *given* the fields of other types, and those that the browser must not choose.
    """
    for field in iter_input_fields(request_type):
        if field.name in given or not (field.name in form or field.is_required):
            continue
        text = form.get(field.name, "").replace("\r\n", "\n").strip()
        parse = str if field.value_type is str else partial(_parse_integer, field.name)
        if field.value_type is bool and not field.default:
            given[field.name] = bool(text)
        elif field.value_type not in (str, int):
            continue
        elif field.is_repeated:
            given[field.name] = tuple(parse(line.strip()) for line in text.splitlines() if line.strip())
        elif text or field.is_required or field.value_type is str:
            given[field.name] = parse(text)
    return request_type(**given)


def read_integer(form: Mapping[str, str], name: str) -> int | None:
    """Return the whole number in a field, or None if it is empty. Raises InvalidInputError, naming the field."""
    text = form.get(name, "").strip()
    return _parse_integer(name, text) if text else None


def _parse_integer(name: str, text: str) -> int:
    # Only an amount of money, such as the balance that a page showed, can be negative or large.
    if not re.fullmatch("-?[0-9]{1,16}" if name.endswith("_minor") else "[0-9]{1,9}", text):
        error = InvalidInputError("'{text}' is not valid. Enter it as a whole number.", text=truncate_input(text))
        raise error.for_field(name)
    return int(text)
