"""Reader for the postal code files at https://download.geonames.org/export/zip/, zipped or not."""

from __future__ import annotations

import io
import re
import zipfile
import zlib

from coopnode.common.errors import InvalidInputError
from coopnode.modules.places.rpc_schemas import PostalArea
from coopnode.node.catalog.geocoding import parse_coordinates

MAX_FILE_BYTES = 32_000_000
"""Enough for any one country, but not for the whole world or for every full British postcode."""
_COLUMN_COUNT = 12
_STREAMABLE_COMPRESSION = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)
"""zipfile unpacks bzip2 and LZMA without regard to a size limit."""
_COUNTRY = re.compile("[A-Z]{2}")


def read_postal_areas(data: bytes) -> list[PostalArea]:
    """Parse a file, skipping lines without coordinates. Raises InvalidInputError if any other line is invalid."""
    data = _unzip(data) if data.startswith(b"PK\x03\x04") else data
    if len(data) > MAX_FILE_BYTES:
        raise InvalidInputError("This file is too large. Import one country at a time.")
    areas = []
    for number, line in enumerate(io.TextIOWrapper(io.BytesIO(data), "utf-8-sig", "replace"), 1):
        columns = line.rstrip("\n").split("\t", _COLUMN_COUNT)
        if not line.strip() or (len(columns) == _COLUMN_COUNT and not columns[9]):
            continue
        point = parse_coordinates(f"{columns[9]},{columns[10]}") if len(columns) == _COLUMN_COUNT else None
        if point is None or not _COUNTRY.fullmatch(columns[0]) or "\ufffd" in line:
            raise InvalidInputError(
                "Line {number} is not in the format of a GeoNames postal code file. Download the file for your country "
                "from download.geonames.org/export/zip.",
                number=number,
            )
        areas.append(PostalArea(columns[0], columns[1], columns[2], columns[4], *point))
    if not areas:
        raise InvalidInputError("This file contains no places.")
    return areas


def _unzip(data: bytes) -> bytes:
    """Return the archive's data file, cut off just beyond the size limit."""
    try:
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            files = [
                info
                for info in archive.infolist()
                if info.filename != "readme.txt" and info.compress_type in _STREAMABLE_COMPRESSION
            ]
            with archive.open(max(files, key=lambda info: info.file_size)) as file:
                return file.read(MAX_FILE_BYTES + 1)
    except (zipfile.BadZipFile, zlib.error, EOFError, ValueError, RuntimeError) as error:
        raise InvalidInputError("This ZIP file cannot be read. Download it again.") from error
