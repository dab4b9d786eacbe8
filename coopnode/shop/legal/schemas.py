"""API schemas for legal texts."""

from __future__ import annotations

from typing import Annotated

from coopnode.common.schemas import ApiResponse, HexHash, describe_field


class LegalTextVersion(ApiResponse, frozen=True):
    """Identifies one version of a legal text."""

    kind: Annotated[str, describe_field("One of imprint, terms, privacy and withdrawal.")]
    language: Annotated[str, describe_field("ISO 639 code.")]
    digest: Annotated[
        HexHash,
        describe_field("SHA-256 of the text. /members/{member}/{kind}?version={digest} shows an order's version."),
    ]


class LegalText(LegalTextVersion, frozen=True):
    """A legal text."""

    text: Annotated[str, describe_field("Markdown, limited to headings, lists and links.")]


class LegalTextsResponse(ApiResponse, frozen=True, kw_only=True):
    """A member's current legal texts in all languages."""

    texts: tuple[LegalText, ...]
