"""The names of the only cookies, besides the language, that may change a cacheable page.

They are unique per member, because browsers share cookies between the ports of a host.
"""

from __future__ import annotations


def get_session_cookie_name(member_id: bytes) -> str:
    """Return the name of the session cookie of an admin user."""
    return f"coopnode_{member_id.hex()[:12]}"


def get_buyer_cookie_name(member_id: bytes) -> str:
    """Return the name of a buyer's session cookie."""
    return f"buyer_{member_id.hex()[:12]}"
