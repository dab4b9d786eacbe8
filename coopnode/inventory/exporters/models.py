"""Seller information included in exports."""

from __future__ import annotations

from dataclasses import dataclass
from urllib.parse import quote


@dataclass(frozen=True, slots=True)
class ExportSeller:
    """The seller's name, hex member ID and node URL, and the time of the export."""

    name: str
    member: str
    url: str
    now_ms: int

    def listing_url(self, sku: str) -> str:
        """Return the URL of a listing's page."""
        return f"{self.url.rstrip('/')}/listing/{self.member}/{quote(sku, safe='')}"
