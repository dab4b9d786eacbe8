"""User-facing errors, each with a message that says what to do next.

The CLI prints the message without a traceback and exits with 1; the HTTP API responds with the error's status. Invalid
data from peers raises `ProtocolError` instead.
"""

from __future__ import annotations

_MAX_INPUT_LENGTH = 60
"""Maximum length of user input quoted in a message."""


class NodeError(Exception):
    """An error that the user can correct. `status` is its HTTP status code."""

    def __init__(self, message: str, *, status: int = 409, problem: str = "conflict") -> None:
        super().__init__(message)
        self.status = status
        self.problem = problem


class NotFoundError(NodeError):
    """The requested object does not exist."""

    def __init__(self, message: str) -> None:
        super().__init__(message, status=404, problem="not_found")


class InvalidInputError(NodeError):
    """The input is invalid."""

    def __init__(self, message: str, *, problem: str = "bad_input") -> None:
        super().__init__(message, status=400, problem=problem)


def truncate_input(value: object) -> str:
    """Collapse user input to one short line for use in a message."""
    line = " ".join(str(value).split())
    return line if len(line) <= _MAX_INPUT_LENGTH else f"{line[: _MAX_INPUT_LENGTH - 1]}…"


class ParseError(ValueError):
    """A cell cannot be parsed. The message is shown to the seller and does not include the row number."""
