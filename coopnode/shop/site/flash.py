"""Messages that a page shows after a redirect. The URL carries only a key, so a link cannot put text on a page."""

from __future__ import annotations

from coopnode.common.i18n import translate_message

_TEXTS: dict[tuple[str, bool], str] = {}


def flash(key: str, text: str, *, for_buyers: bool = False) -> str:
    """Define a message and return its key, for the query parameter `done`. *text* is extracted for translation.

    Buyers' account pages show only the messages *for_buyers*, and the admin only the others.
    """
    _TEXTS[key, for_buyers] = text
    return key


def get_flash_message(key: str, *, for_buyers: bool = False) -> str:
    """Return a message in the current locale, or "" for an unknown key. Templates have it as `done`."""
    return translate_message(_TEXTS.get((key, for_buyers), ""))


SAVED = flash("saved", "Saved.")
ACCOUNT_SAVED = flash("saved", "Saved.", for_buyers=True)
REMOVED = flash("gone", "Removed.")
ORDER_UPDATED = flash("order_updated", "The order has been updated.")
PROPOSED = flash("proposed", "Proposal submitted. It is now visible to the other members.")
AWAITING_BLOCK = flash("awaiting_block", "Submitted. The co-op usually records it within seconds.")
