"""Inventory download, in the formats of `coopnode stock export`."""

from __future__ import annotations

import asyncio
import tempfile
from collections.abc import Iterator
from pathlib import Path

from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.inventory.exporters.registry import FORMATS
from coopnode.inventory.rpc_schemas import ExportInventory
from coopnode.web.admin.auth import AdminAuth

EXPORT_CHOICES = (("csv", "CSV"), ("ndjson", "NDJSON"), ("google", "Google Merchant"), ("dfc", "DFC"), ("ubl", "UBL"))
"""The formats offered on the page, with their untranslated labels."""
_CHUNK_BYTES = 256 * 1024


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the inventory export route."""

    async def export_inventory(request: web.Request) -> web.StreamResponse:
        """Download all of the member's listings in the given `format`."""
        export_format = FORMATS.get(request.query.get("format", "csv"))
        if export_format is None:
            raise InvalidInputError("Unknown format. Available formats: {formats}.", formats=", ".join(FORMATS))
        with tempfile.TemporaryDirectory() as temp_dir:
            file = Path(temp_dir) / f"stock{export_format.extension}"
            await admin.execute(request, ExportInventory(str(file), export_format.name))
            response = web.StreamResponse(
                headers={
                    "Content-Type": f"{export_format.media_type}; charset=utf-8",
                    "Content-Disposition": f'attachment; filename="{file.name}"',
                    "Content-Length": str(file.stat().st_size),
                    "Cache-Control": "no-store",
                }
            )
            await response.prepare(request)
            with file.open("rb") as stream:
                while chunk := await asyncio.to_thread(stream.read, _CHUNK_BYTES):
                    await response.write(chunk)
        return response

    yield admin.page_route("/admin/stock/export", export_inventory, ExportInventory)
