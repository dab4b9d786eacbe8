"""Write small spreadsheets."""

from __future__ import annotations

import zipfile
from collections.abc import Sequence
from pathlib import Path

_OPENDOCUMENT = "urn:oasis:names:tc:opendocument:xmlns"


def write_ods(path: Path, rows: list[tuple[str | float, ...]], **sheets: Sequence[tuple[str | float, ...]]) -> Path:
    """Write a minimal OpenDocument spreadsheet with `rows` in its first sheet, followed by the named `sheets`."""

    def format_cell(value: str | float) -> str:
        kind = f'"float" office:value="{value}"' if not isinstance(value, str) else '"string"'
        return f"<table:table-cell office:value-type={kind}><text:p>{value}</text:p></table:table-cell>"

    tables = ""
    for name, sheet in {"Sheet1": rows, **sheets}.items():
        body = "".join(f"<table:table-row>{''.join(map(format_cell, row))}</table:table-row>" for row in sheet)
        tables += f'<table:table table:name="{name}">{body}</table:table>'
    namespaces = " ".join(f'xmlns:{name}="{_OPENDOCUMENT}:{name}:1.0"' for name in ("office", "table", "text"))
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("mimetype", "application/vnd.oasis.opendocument.spreadsheet")
        archive.writestr("META-INF/manifest.xml", f'<manifest:manifest xmlns:manifest="{_OPENDOCUMENT}:manifest:1.0"/>')
        archive.writestr(
            "content.xml",
            f"<office:document-content {namespaces}><office:body><office:spreadsheet>{tables}"
            "</office:spreadsheet></office:body></office:document-content>",
        )
    return path


def edit_ods(path: Path, old: str, new: str) -> Path:
    """Replace the last occurrence of a text in a spreadsheet's XML."""
    with zipfile.ZipFile(path) as archive:
        members = {name: archive.read(name).decode() for name in archive.namelist()}
    assert old in members["content.xml"]
    with zipfile.ZipFile(path, "w") as archive:
        for name, text in members.items():
            archive.writestr(name, new.join(text.rsplit(old, 1)))
    return path
