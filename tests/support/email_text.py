"""Read an email, also where the shop is not installed."""

from __future__ import annotations

from email.message import EmailMessage


def get_text(email: EmailMessage) -> str:
    """Return an email's text without its attachments."""
    body = email.get_body(("plain",))
    assert body is not None
    return str(body.get_content())
