"""Single-line logging with redaction of secrets and personal data.

Callers should not log names, addresses or private links. As a safety net, this module redacts email addresses, URL
paths and quoted text in exception messages.
"""

from __future__ import annotations

import json
import logging
import re
import traceback
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

LOG_FORMATS = ("text", "json")
LOG_LEVELS = ("debug", "info", "warning", "error")
MAX_FRAMES = 8
"""Number of innermost stack frames logged for an exception."""
MAX_MESSAGE_LENGTH = 2_000
_ELLIPSIS = "\N{HORIZONTAL ELLIPSIS}"
_REPLACEMENT = "\N{REPLACEMENT CHARACTER}"
# Both patterns run in linear time, because logged text can be attacker-controlled.
_EMAIL = re.compile(r"(?<![^\s@<>'\"(),;:=/])[^\s@<>'\"(),;:=/]+@[^\s@<>'\"(),;:/]+")
_URL = re.compile(r"\b([a-z][a-z0-9+.-]{0,30}://)(?:[^\s/@'\"]*@)?([^\s/'\"?#<>),]+)[/?#][^\s'\"<>),]+", re.IGNORECASE)
_SECRET_PATH = re.compile(
    r"(/(?:orders?|rooms?|report|email|login|join|sign-in|setup/link|punchout/start|calendar|webhooks|accept)/)"
    r"(?!{)[^\s'\"<>),]+"
)
"""Paths that contain access tokens. Route templates, which have a brace there, are not matched."""
_SECRET_TOKEN = re.compile(r"\b(coopnode_(?=[0-9a-f]{64})|whsec_)[0-9A-Za-z+/=]+")
"""API tokens and webhook secrets."""
_QUOTED = re.compile(r"(['\"]).*['\"]", re.DOTALL)


class RedactingFormatter(logging.Formatter):
    """Formats each record as one redacted line of text or JSON."""

    def __init__(self, log_format: str) -> None:
        super().__init__()
        self._as_json = log_format == "json"

    def format(self, record: logging.LogRecord) -> str:
        """Return the redacted line, with terminal control characters removed."""
        text = redact_text(record.getMessage())
        timestamp = (
            datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        )
        error = record.exc_info[1] if record.exc_info else None
        error_fields = {} if error is None else {"error": _format_exception(error), "frames": list(_iter_frames(error))}
        if self._as_json:
            fields = {"time": timestamp, "level": record.levelname.lower(), "logger": record.name, "text": text}
            return json.dumps(fields | error_fields).replace("\x7f", "\\u007f")
        if error is not None:
            text += f" | {error_fields['error']} | {' < '.join(error_fields['frames'])}"
        return _strip_control_chars(f"{timestamp} {record.levelname} {record.name}: {text}")


def configure_logging(log_format: str, level: str) -> None:
    """Log to standard error. Libraries log from `warning` up, or from `info` if `level` is `debug`."""
    handler = logging.StreamHandler()
    handler.setFormatter(RedactingFormatter(log_format))
    root = logging.getLogger()
    level_number = logging.getLevelNamesMapping()[level.upper()]
    root.handlers = [handler]
    root.setLevel(logging.INFO if level_number <= logging.DEBUG else max(level_number, logging.WARNING))
    logging.getLogger("coopnode").setLevel(level_number)


def redact_text(text: str) -> str:
    """Remove email addresses, tokens and URL paths from text, and truncate it."""
    if "/" in text:
        text = _SECRET_PATH.sub(rf"\1{_ELLIPSIS}", _URL.sub(rf"\1\2/{_ELLIPSIS}", text))
    text = _SECRET_TOKEN.sub(rf"\1{_ELLIPSIS}", text)
    if "@" in text:
        text = _EMAIL.sub(f"{_ELLIPSIS}@{_ELLIPSIS}", text)
    return text if len(text) <= MAX_MESSAGE_LENGTH else text[:MAX_MESSAGE_LENGTH] + _ELLIPSIS


def _strip_control_chars(text: str) -> str:
    """Return the text as one line without control characters."""
    if text.isprintable():
        return text
    return "".join(_make_printable(char) for char in text)


def _make_printable(char: str) -> str:
    if char.isprintable():
        return char
    if char.isspace():
        return " "
    return _REPLACEMENT


def _format_exception(error: BaseException) -> str:
    """Describe an exception chain, redacting quoted text because it may be user input."""
    chain = []
    seen = set()
    current: BaseException | None = error
    while current is not None and id(current) not in seen:
        seen.add(id(current))
        text = redact_text(_QUOTED.sub(rf"\1{_ELLIPSIS}\1", str(current)))
        chain.append(f"{type(current).__name__}: {text}" if text else type(current).__name__)
        current = current.__cause__ or (None if current.__suppress_context__ else current.__context__)
    return ", from ".join(chain)


def _iter_frames(error: BaseException) -> Iterator[str]:
    """Yield the traceback's locations, innermost first."""
    for frame in reversed(traceback.extract_tb(error.__traceback__)[-MAX_FRAMES:]):
        yield f"{'/'.join(Path(frame.filename).parts[-3:])}:{frame.lineno} {frame.name}"
