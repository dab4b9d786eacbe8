"""Submitted forms: parsing them into requests, and their errors, which `templates/macros/forms.html` shows."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import Literal, TypeVar, get_args, get_origin

from msgspec import Struct, structs

from coopnode.common import money, regions
from coopnode.common.errors import (
    InvalidInputError,
    NameInUseError,
    NodeError,
    ParseError,
    TranslatableError,
    parsing_input,
    truncate_input,
)
from coopnode.common.i18n import Message, get_zone
from coopnode.common.inputs import InputField, format_last_day, iter_input_fields, parse_last_day_ms, parse_percentage
from coopnode.common.text import fold_name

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
        if isinstance(error, InvalidFormError):
            return cls({"": error.message, **error.errors})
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


class InvalidFormError(InvalidInputError):
    """Some fields of a form are invalid. Its own message and field are those of the first."""

    def __init__(self, errors: FormErrors) -> None:
        field = next(iter(errors))
        super().__init__(errors[field])
        self.field = field
        self.errors = errors


def parse_form(request_type: type[StructT], form: Mapping[str, str], /, **given: object) -> StructT:
    """Build a request from the form fields of the same names. Raises InvalidInputError, naming the field.

    Reads texts, whole numbers, lists of them (one per line), choices (`Literal`), checkboxes for flags that are off by
    default, and the kinds of `Input`. Pass as *given* the other fields, and those that the browser must not choose.
    """
    errors = FormErrors()
    for field in iter_input_fields(request_type):
        if field.name in given or not (field.form_name in form or field.is_required):
            continue
        text = form.get(field.form_name, "").replace("\r\n", "\n").strip()
        parse = partial(_parse_value, field, form)
        with errors.catch():
            if field.value_type is bool and not field.default:
                given[field.name] = bool(text)
            elif get_origin(field.value_type) is Literal and not field.is_repeated:
                if text in get_args(field.value_type):
                    given[field.name] = text
                elif text or field.is_required:
                    raise InvalidInputError("Select one of the options.").for_field(field.form_name)
            elif field.value_type not in (str, int):
                continue
            elif field.is_repeated:
                given[field.name] = tuple(parse(line.strip()) for line in text.splitlines() if line.strip())
            elif text or field.is_required or field.value_type is str:
                given[field.name] = parse(text)
    if errors:
        raise InvalidFormError(errors)
    return request_type(**given)


def format_form(request_type: type[Struct], saved: Struct) -> dict[str, str]:
    """Return the texts for editing *saved*, which has a field for each `Input` of the request. See `parse_form`."""
    values = structs.asdict(saved)
    return {
        field.form_name: _format_value(field.input.kind, values[field.name], values.get("currency", ""))
        for field in iter_input_fields(request_type)
        if field.input and values[field.name] is not None
    }


def read_currency(form: Mapping[str, str]) -> str:
    """Return the ISO 4217 code in the field `currency`. Raises InvalidInputError, naming the field."""
    try:
        return regions.parse_currency(form.get("currency", ""))
    except InvalidInputError as error:
        raise error.for_field("currency") from None


def read_integer(form: Mapping[str, str], name: str) -> int | None:
    """Return the whole number in a field, or None if it is empty. Raises InvalidInputError, naming the field."""
    text = form.get(name, "").strip()
    return _parse_integer(name, text) if text else None


def _parse_value(field: InputField, form: Mapping[str, str], text: str) -> int | str:
    name = field.form_name
    kind = field.input and field.input.kind
    if field.value_type is str:
        return read_currency(form) if kind == "currency" and (text or field.is_required) else text
    if kind == "amount":
        return money.parse_price_input(text, read_currency(form), name)
    if kind == "percentage":
        return parse_percentage(text, name)
    if kind == "quantity":
        with parsing_input(name):
            return money.parse_typed_quantity(text)
    return parse_last_day_ms(text, get_zone(), name) if kind == "date" else _parse_integer(name, text)


def _format_value(kind: str, value: int | str, currency: str) -> str:
    if isinstance(value, str):
        return value
    if kind == "amount":
        return money.format_amount(value, currency)
    if kind == "percentage":
        return money.format_tax_rate(value)
    if kind == "quantity":
        return money.format_milli(value)
    return format_last_day(value, get_zone()) if kind == "date" else str(value)


def _parse_integer(name: str, text: str) -> int:
    # Only a time or an amount of money, such as the balance that a page showed, can be negative or large.
    if not re.fullmatch("-?[0-9]{1,16}" if name.endswith(("_minor", "_ms")) else "[0-9]{1,9}", text):
        error = InvalidInputError("'{text}' is not valid. Enter it as a whole number.", text=truncate_input(text))
        raise error.for_field(name)
    return int(text)


def require_free_name(
    form: Mapping[str, str], names: Iterable[str], derive_key: Callable[[str], object] = fold_name
) -> None:
    """Raise NameInUseError if saving a form's `name` would replace another entry than its `saved_name`.

    Operations create or replace by name, which suits scripts. Someone who fills in an empty form expects a new entry.
    """
    key = derive_key(form.get("name", ""))
    for name in names:
        if derive_key(name) == key and name != form.get("saved_name"):
            raise NameInUseError(name).for_field("name")
