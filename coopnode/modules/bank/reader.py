"""Detect the format of a bank statement file and read it."""

from __future__ import annotations

import codecs
import io
import re
import zipfile
import zlib
from collections.abc import Callable
from contextlib import suppress

from coopnode.common.errors import InvalidInputError, ParseError
from coopnode.modules.bank.camt_reader import read_camt
from coopnode.modules.bank.csv_locale import get_code_page
from coopnode.modules.bank.csv_reader import CsvLayout, read_csv
from coopnode.modules.bank.csv_table import open_table
from coopnode.modules.bank.models import BankStatement
from coopnode.shop.imports.table_sources import TableSource

MAX_FILE_BYTES = 20 * 1024 * 1024
_MAX_LINES = 1_000_000
_MAX_LINE_CHARS = 256 * 1024
_MAX_ZIP_FILES = 2_000
_ZIP_EXTRAS = re.compile(r"^__MACOSX/|(?:/|\.pdf|\.DS_Store)$", re.IGNORECASE)
_MT940_BALANCE = re.compile(r"^:60[FM]?:", re.MULTILINE)
_OFX_START = re.compile(r"\s*+(?:OFXHEADER\s*:|(?:<[?!][^>]*+>\s*+)*+<OFX[\s>])", re.IGNORECASE)
_BAI2_START = re.compile(r"\s*+01,[^,\n]*,[^,\n]*,[0-9]{6},[^\r\n]*+\s+(?:02|88),")
_CSV_SYNTAX = re.compile(r'[;,\t|"]')


def read_statements(data: bytes, layout: CsvLayout) -> list[BankStatement]:
    """Return the statements in a camt, MT940, OFX, BAI2 or CSV file, or a ZIP file of these. *layout* is for CSV.

    Raises:
        CsvLayoutError: The columns or formats of a CSV file have to be specified.
        InvalidInputError: The file is damaged, too large or not a statement. No part of it is returned.
    """
    _check_size(len(data))
    return [statement for content in _unpack(data) or [data] for statement in _read_file(content, layout)]


def find_table(data: bytes, layout: CsvLayout) -> TableSource | None:
    """Return the table of a single CSV file, which may be zipped, or None. Raises InvalidInputError."""
    _check_size(len(data))
    content, *others = _unpack(data) or [data]
    text, legacy_data = _decode(content, layout.country)
    with suppress(ParseError):  # `read_statements` reports it
        return None if others or _find_reader(content, text) else open_table(text, layout.recipes, legacy_data)
    return None


def _check_size(size_bytes: int) -> None:
    if size_bytes > MAX_FILE_BYTES:
        raise InvalidInputError(
            "This file is larger than {limit} MB. Export a shorter period.", limit=MAX_FILE_BYTES >> 20
        )


def _unpack(data: bytes) -> list[bytes]:
    """Return the files in a ZIP file by name, or [] if it is none, a spreadsheet, damaged or encrypted."""
    if not data.startswith(b"PK"):
        return []
    try:
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            files = [file for file in archive.infolist() if not _ZIP_EXTRAS.search(file.filename)]
            _check_size(sum(file.file_size for file in files))
            # The other compression methods are unpacked without a bound, whatever size is declared.
            if len(files) > _MAX_ZIP_FILES or any(
                file.compress_type > zipfile.ZIP_DEFLATED or file.filename in ("[Content_Types].xml", "mimetype")
                for file in files
            ):
                return []
            return [
                archive.open(file).read(file.file_size + 1) for file in sorted(files, key=lambda file: file.filename)
            ]
    except (zipfile.BadZipFile, zlib.error, RuntimeError, EOFError, ValueError, OverflowError):
        return []


def _read_file(data: bytes, layout: CsvLayout) -> list[BankStatement]:
    try:
        text, legacy_data = _decode(data, layout.country)
        read = _find_reader(data, text)
        return read(text) if read else [read_csv(text, layout, legacy_data)]
    except ParseError as error:
        raise InvalidInputError("This file cannot be read as a bank statement: {reason}.", reason=error) from error


def _find_reader(data: bytes, text: str) -> Callable[[str], list[BankStatement]] | None:
    """Return the reader for a standard format, or None if the file may be CSV. Raises ParseError."""
    if data.startswith((b"PK\x03\x04", b"%PDF")):
        raise ParseError("it is an archive, a spreadsheet or a PDF; unpack it or export it in another format")
    if _OFX_START.match(text):
        from coopnode.modules.bank.ofx_reader import read_ofx

        return read_ofx
    if text.lstrip().startswith("<"):
        return lambda _: read_camt(data)
    blocks = (text[end - _MAX_LINE_CHARS : end] for end in range(_MAX_LINE_CHARS, len(text), _MAX_LINE_CHARS))
    if text.count("\n") > _MAX_LINES or any("\n" not in block and "\r" not in block for block in blocks):
        raise ParseError("it is not a camt.053, MT940, OFX, BAI2 or CSV file")
    if _BAI2_START.match(text):
        from coopnode.modules.bank.bai2_reader import read_bai2

        return read_bai2
    if _is_mt940(text):
        from coopnode.modules.bank.mt940_reader import read_mt940

        return read_mt940
    return None


def _is_mt940(text: str) -> bool:
    """Check the preamble too, because a payer can write a whole statement into a CSV file's remittance text."""
    preamble, tag, _ = text.partition(":20:")
    return bool(tag) and not _CSV_SYNTAX.search(preamble) and _MT940_BALANCE.search(text) is not None


def _decode(data: bytes, country: str = "") -> tuple[str, bytes]:
    """Return the text, and its bytes if the code page is assumed. A wrong one garbles names, but not amounts."""
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return data.decode("utf-16", errors="replace"), b""
    try:
        return data.decode("utf-8-sig"), b""
    except UnicodeDecodeError:
        return data.decode(get_code_page(country), errors="replace"), data
