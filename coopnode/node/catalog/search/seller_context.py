"""What a listing's index document depends on besides the listing itself."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from msgspec import Struct

from coopnode.common.regions import list_official_languages
from coopnode.node.catalog.categories.classifier import NO_MAPPINGS, CategoryMappings


class SellerContext(Struct, frozen=True):
    """How to read all of one seller's listings."""

    mappings: CategoryMappings
    """The seller's choices of co-op categories."""
    writes_compounds: bool = False
    """Whether a title that names no language may be in one that joins its nouns."""


NO_CONTEXT = SellerContext(NO_MAPPINGS)


def list_title_languages(profile: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the ISO 639 codes of the languages in which a seller's listings may be, if they name none."""
    official = list_official_languages(profile.get("country", ""))
    spoken = [tag.partition("-")[0] for tag in profile.get("languages", ())]
    return tuple(language for language in spoken if language in official) or tuple(spoken) or official
