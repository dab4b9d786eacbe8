"""Validate and normalize email addresses with email-validator, which is loaded on first use and makes no lookups."""

from __future__ import annotations

from coopnode.common.errors import InvalidInputError, truncate_input

MAX_ADDRESS_CHARS = 254


def normalize_email(text: str, *, prefer_ascii: bool = False) -> str:
    """Return the normal form of exactly one address without a display name, or "" for any other text.

    The domain is in lowercase Unicode, or with *prefer_ascii* in Punycode, which every mail server accepts.
    """
    text = text.strip()
    # Mail software decodes an RFC 2047 encoded word, which can yield another address or none.
    if not 0 < len(text) <= MAX_ADDRESS_CHARS or "=?" in text:
        return ""
    import email_validator

    try:
        address = email_validator.validate_email(text, check_deliverability=False, test_environment=True)
    except ValueError:
        return ""
    return (address.ascii_email if prefer_ascii else None) or address.normalized


def parse_email(text: str, *, is_required: bool = False) -> str:
    """Return the normal form of an entered address, or "" for none. Raises InvalidInputError for the field `email`."""
    address = normalize_email(text)
    if not address and (is_required or text.strip()):
        raise InvalidInputError("'{text}' is not a valid email address.", text=truncate_input(text)).for_field("email")
    return address
