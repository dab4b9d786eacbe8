"""User-facing errors, each with a message that says what to do next.

The CLI prints the message without a traceback and exits with 1; the HTTP API responds with the error's status. Invalid
data from peers raises `ProtocolError` instead.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Self

from coopnode.common.i18n import Message

_MAX_INPUT_LENGTH = 60
"""Maximum length of user input quoted in a message."""


class TranslatableError(Exception):
    """An error with a message ID and values. `str()` gives the English text.

    Example: `NotFoundError("There is no discount named '{name}'.", name=name)`. Never pass an f-string: the message ID
    must be a literal so that it can be extracted for translation.
    """

    def __init__(self, message: str | Message, /, **values: object) -> None:
        self.message = message if isinstance(message, Message) else Message(message, **values)
        super().__init__(self.message)


class NodeError(TranslatableError):
    """An error that the user can correct. `status` is its HTTP status code, and `code` its machine-readable code."""

    def __init__(
        self, message: str | Message, /, *, status: int = 409, code: str = "conflict", **values: object
    ) -> None:
        super().__init__(message, **values)
        self.status = status
        self.code = code
        self.field = ""

    def for_field(self, name: str) -> Self:
        """Name the input field that caused the error, so that a form can show the message beside it."""
        self.field = name
        return self


class NotFoundError(NodeError):
    """The requested object does not exist."""

    def __init__(self, message: str | Message, /, **values: object) -> None:
        super().__init__(message, status=404, code="not_found", **values)


class InvalidInputError(NodeError):
    """The input is invalid."""

    def __init__(self, message: str | Message, /, *, code: str = "bad_input", **values: object) -> None:
        super().__init__(message, status=400, code=code, **values)


class NameInUseError(InvalidInputError):
    """A new entry would replace the one called *name*."""

    def __init__(self, name: str) -> None:
        super().__init__(
            Message("This name is already used by '{name}'. Open that to change it, or choose another name.", name=name)
        )


def truncate_input(value: object) -> str:
    """Collapse user input to one short line for use in a message."""
    line = " ".join(str(value).split())
    return line if len(line) <= _MAX_INPUT_LENGTH else f"{line[: _MAX_INPUT_LENGTH - 1]}…"


class ParseError(TranslatableError, ValueError):
    """A value, such as a cell of an imported file, cannot be parsed. The message omits the row number."""


@contextmanager
def parsing_input(field: str = "") -> Iterator[None]:
    """Turn a ParseError in the block into an InvalidInputError, and have a form show either beside *field*."""
    try:
        yield
    except ParseError as error:
        raise InvalidInputError("{reason:sentence}", reason=error).for_field(field) from error
    except NodeError as error:
        error.field = error.field or field
        raise
