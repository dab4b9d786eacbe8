"""Error reporting for the command line.

User-correctable errors are printed to standard error as one sentence or, with `--json`, as one line of JSON::

    {"error": {"code": "not_found", "message": "Order '7c1f' does not exist."}}

The exit code is 2 for usage errors and 1 otherwise. Bugs still produce a traceback.
"""

from __future__ import annotations

import errno
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import IO, Any

import click

from coopnode.common.errors import NodeError

_DISK_FULL_ERRNOS = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
_KNOWN_ERRORS = (
    ("coopnode.node.storage.database", "StorageError", "storage", "{}"),
    ("coopnode.shop.imports.table_sources", "UnreadableFileError", "bad_input", "{}"),
    ("coopnode.node.catalog.search.index", "CorruptIndexError", "corrupt_index", "{}"),
    ("coopnode.protocol.errors", "ProtocolError", "rejected", "Rejected: {}."),
)
"""Module, class name, error code and message format. Importing the classes would slow every command."""


class CommandError(click.ClickException):
    """A failed command, with a machine-readable code."""

    def __init__(self, message: str, code: str) -> None:
        from coopnode.common.safe_text import sanitize_text

        super().__init__(sanitize_text(message))
        self.code = code
        self.as_json = False

    def show(self, file: IO[Any] | None = None) -> None:
        """Print the error to standard error."""
        if self.as_json:
            import json  # not at the top, where it would slow down `--help`

            if self.code == "aborted":  # An unanswered prompt has left its line open.
                click.echo(file=file, err=True)
            click.echo(json.dumps({"error": {"code": self.code, "message": self.message}}), file, err=True)
        else:
            super().show(file)


class JsonUsageError(CommandError):
    """A usage error of a command that was called with `--json`."""

    exit_code = 2


@contextmanager
def report_errors(*, as_json: bool) -> Iterator[None]:
    """Convert user-correctable errors to exceptions that click prints without a traceback."""
    try:
        yield
    except Exception as error:
        converted = _convert_click_error(error) if as_json else None
        converted = converted or _convert_error(error)
        if converted is None:
            raise
        converted.as_json = as_json
        raise converted from error


def _convert_click_error(error: Exception) -> CommandError | None:
    if isinstance(error, click.UsageError):
        return JsonUsageError(error.format_message(), "usage")
    if isinstance(error, click.ClickException):
        return CommandError(error.format_message(), "error")
    if isinstance(error, click.Abort):
        return CommandError("Aborted.", "aborted")
    return None


def _convert_error(error: Exception) -> CommandError | None:
    """Convert an exception to a `CommandError`. Return None for bugs and for errors that click handles itself."""
    if isinstance(error, (click.exceptions.Exit, click.ClickException, click.Abort, BrokenPipeError)):
        return None
    if isinstance(error, NodeError):
        return CommandError(str(error), error.code)
    for module, name, code, message in _KNOWN_ERRORS:
        # A module that is not loaded cannot have raised the error.
        if module in sys.modules and isinstance(error, getattr(sys.modules[module], name)):
            return CommandError(message.format(error), code)
    if isinstance(error, OSError):
        return _convert_os_error(error)
    if isinstance(error, UnicodeEncodeError) or isinstance(error.__cause__, UnicodeEncodeError):
        return CommandError(
            "The command contains text that is not valid UTF-8. Check that your terminal uses UTF-8 and try again.",
            "bad_encoding",
        )
    return None


def _convert_os_error(error: OSError) -> CommandError | None:
    if error.errno in _DISK_FULL_ERRNOS:
        return CommandError("The disk is full. Free some space and try again; no data was lost.", "no_space")
    if error.errno == errno.EPIPE or error.strerror is None:
        return None
    suffix = f" ({os.fsdecode(error.filename)})" if isinstance(error.filename, (str, bytes)) else ""
    return CommandError(f"System error: {error.strerror}{suffix}.", "system")
