"""The site operator's legal pages. They belong to this site alone and are not replicated."""

from __future__ import annotations

from enum import StrEnum

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.storage import Transaction

MAX_LEGAL_PAGE_LENGTH = 60_000


class LegalPage(StrEnum):
    """A legal page. The value is its path."""

    IMPRINT = "imprint"
    TERMS = "terms"
    PRIVACY = "privacy"

    @property
    def heading(self) -> Message:
        """The page's title."""
        return _HEADINGS[self]


_HEADINGS = {
    LegalPage.IMPRINT: Message("Imprint"),
    LegalPage.TERMS: Message("Terms and conditions"),
    LegalPage.PRIVACY: Message("Privacy notice"),
}


def load_legal_page(tx: Transaction, page: LegalPage) -> str:
    """Return a page's text in the markup of guides, or "" if it is not published."""
    return (tx.meta.get(f"legal_page:{page}") or b"").decode()


def save_legal_page(tx: Transaction, page: LegalPage, text: str) -> None:
    """Publish a page, or withdraw it if `text` is blank. Raises InvalidInputError."""
    text = text.replace("\r\n", "\n").strip()
    if len(text) > MAX_LEGAL_PAGE_LENGTH:
        message = Message("The text must not exceed {limit:,} characters.", limit=MAX_LEGAL_PAGE_LENGTH)
        raise InvalidInputError(message).for_field(page.value)
    tx.meta.set(f"legal_page:{page}", text.encode(errors="replace") or None)
