"""Standalone worker that converts a spreadsheet to text under kernel resource limits.

A 2 KB spreadsheet can expand to gigabytes (a distant cell, a shared long string, a repeated row), and the parsing
library aborts the process when memory runs out. The worker therefore runs as a subprocess and imports nothing from
coopnode.

Arguments: FILE DIRECTORY MEMORY_BYTES TEXT_BYTES [columns] [sheets], where the last two include those that are hidden.
Each complete sheet becomes a file in DIRECTORY, named by its index, with one JSON line `[number, cells, styles]` per
non-empty row, and a `.json` file with its name and what it hides. If the sheet has any styles, `styles` has a number
for each cell with a value, separated by commas: 0 if it is plain, 1 if it is struck through, or one for its fill color.

calamine reads the values. It knows neither formats nor hidden rows, so those are read separately.
"""

from __future__ import annotations

import io
import itertools
import json
import re
import resource
import sys
import zipfile
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from decimal import ROUND_HALF_UP, Decimal
from enum import IntEnum
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Any
from xml.etree import ElementTree

if TYPE_CHECKING:
    from python_calamine import CalamineSheet, CalamineWorkbook

MAX_CPU_SECONDS = 60
"""The worker's CPU time limit: several times what the largest supported file needs."""
MAX_SHEETS = 100
MAX_COMMENTS = 200
MAX_ROW_BYTES = 1024 * 1024
_BUILT_IN_FORMATS = {
    **dict.fromkeys(("1", "3", "5", "6", "37", "38", "41", "42"), "0"),
    **dict.fromkeys(("2", "4", "7", "8", "39", "40", "43", "44"), "0.00"),
    **dict.fromkeys(("9", "10"), "0%"),
}
"""ECMA-376 part 1, section 18.8.30, without grouping."""
_FORMAT_TOKEN = re.compile(r'"([^"]*)"|\\(.)|\[\$([^]-]*)[^]]*\]|\[[^]]*\]|[_*].|(General|[0#?][0#?,.]*|;)|(.)', re.I)
_UNNAMED_TABLE = re.compile(rb"<table:table(?=[\s>])(?![^<]*\stable:name\s*=)")
_ENCRYPTED_XLSX = "EncryptedPackage\0".encode("utf-16-le")
"""The stream that holds a password-protected XLSX file, in the same kind of container as an XLS file."""
_ODF_TABLE = "{urn:oasis:names:tc:opendocument:xmlns:table:1.0}"
_ODF_VALUE = "{urn:oasis:names:tc:opendocument:xmlns:office:1.0}value"
_ODF_STYLE = "{urn:oasis:names:tc:opendocument:xmlns:style:1.0}"
_ODF_FILL = "{urn:oasis:names:tc:opendocument:xmlns:xsl-fo-compatible:1.0}background-color"
_XLSX_WHITE = re.compile(r"rgb=(..)?FFFFFF|indexed=(1|9|65)|theme=0( tint=0(\.0)?)?", re.I)
_STRUCK = "struck"
_MAX_STYLED_COLUMNS = 256


class WorkerExitCode(IntEnum):
    """Exit codes. A negative code means killed by a signal; any unlisted code means an unreadable file."""

    OK = 0
    PROTECTED = 3
    TOO_LARGE = 4
    DISK_FULL = 5


@dataclass
class _Appearance:
    """How a sheet is displayed. Rows and columns count from 0."""

    hidden_rows: set[int] = field(default_factory=set)
    hidden_columns: set[int] = field(default_factory=set)
    formats: dict[int, dict[int, str]] = field(default_factory=dict)
    """Row -> column -> number format."""
    comments: list[str] = field(default_factory=list)
    styles: dict[int, dict[int, str]] = field(default_factory=dict)
    """Row -> column -> `_STRUCK` or a fill color other than white."""
    _distinct_styles: dict[tuple[tuple[int, str], ...], dict[int, str]] = field(default_factory=dict)

    def set_styles(self, row: int, styles: dict[int, str]) -> None:
        """Record a row's styles. Rows that look alike share them, to save memory."""
        if styles:
            self.styles[row] = self._distinct_styles.setdefault(tuple(styles.items()), styles)


def extract_sheets(path: Path, directory: Path, remaining_bytes: int, *unhidden: str) -> WorkerExitCode:
    """Write each sheet of a workbook to a file in `directory`, using at most `remaining_bytes` in total."""
    from python_calamine import PasswordError, SheetVisibleEnum, load_workbook

    # calamine trusts the extension. Without one it tries each format, but no longer reports a password.
    link = directory / f"workbook.{_detect_extension(path)}"
    try:
        link.symlink_to(path.absolute())
    except OSError:
        return WorkerExitCode.DISK_FULL
    try:
        workbook = load_workbook(link)
    except PasswordError:
        return WorkerExitCode.PROTECTED
    finally:
        link.unlink()
    appearances = _read_appearances(path)
    if appearances.keys() - workbook.sheet_names == {""}:
        copy = _name_tables(path)
        workbook = load_workbook(copy)
        with zipfile.ZipFile(copy) as archive:
            appearances = dict(_read_ods(archive))
    if len(workbook.sheet_names) > MAX_SHEETS:
        return WorkerExitCode.TOO_LARGE
    for number, metadata in enumerate(workbook.sheets_metadata):
        is_hidden = metadata.visible != SheetVisibleEnum.Visible and "sheets" not in unhidden
        partial_file = directory / "partial"
        appearance = appearances.get(metadata.name, _Appearance())
        if "columns" in unhidden:
            appearance.hidden_columns.clear()
        summary = {"name": metadata.name, "is_hidden": is_hidden, "hidden_rows": [], "hidden_columns": {}}
        summary["has_styles"] = bool(appearance.styles)
        summary["comments"] = [text[:300] for text in appearance.comments[:MAX_COMMENTS]]
        try:
            with partial_file.open("wb") as file:
                for line in () if is_hidden else _encode_rows(workbook, number, appearance, summary):
                    remaining_bytes -= len(line)
                    if remaining_bytes < 0 or len(line) > MAX_ROW_BYTES:
                        return WorkerExitCode.TOO_LARGE
                    file.write(line)
            (directory / f"{number}.json").write_text(json.dumps(summary))
        except OSError:
            return WorkerExitCode.DISK_FULL
        partial_file.rename(directory / str(number))
    return WorkerExitCode.OK


def _detect_extension(path: Path) -> str:
    """Return the extension that a workbook should have, judging by its content."""
    with path.open("rb") as file:
        if file.read(2) != b"PK":
            return "xlsx" if _ENCRYPTED_XLSX in file.read() else "xls"
    with zipfile.ZipFile(path) as archive:
        names = archive.namelist()
    if "content.xml" in names:
        return "ods"
    return "xlsb" if "xl/workbook.bin" in names else "xlsx"


def _name_tables(path: Path) -> io.BytesIO:
    """Copy an ODS file with a name for each table. The name is optional, but calamine skips tables without one."""
    numbers = itertools.count(1)
    copy = io.BytesIO()
    with zipfile.ZipFile(path) as old, zipfile.ZipFile(copy, "w") as new:
        for name in ("mimetype", "META-INF/manifest.xml"):
            new.writestr(name, old.read(name))
        content = _UNNAMED_TABLE.sub(
            lambda tag: b'%b table:name="#%d"' % (tag[0], next(numbers)), old.read("content.xml")
        )
        new.writestr("content.xml", content)
    copy.seek(0)
    return copy


def _load_sheet(workbook: CalamineWorkbook, number: int) -> tuple[CalamineSheet, dict[tuple[int, int], int]]:
    """Return a sheet, and the last row of each merged range by its first cell. calamine reads none from ODS files."""
    from python_calamine import MergedCellsNotSupported

    try:
        sheet = workbook.get_sheet_by_index(number, load_merged_cells=True)
    except MergedCellsNotSupported:
        return workbook.get_sheet_by_index(number, load_merged_cells=False), {}
    return sheet, {start: end[0] for start, end in sheet.merged_cell_ranges or ()}


def _encode_rows(
    workbook: CalamineWorkbook, number: int, appearance: _Appearance, summary: dict[str, Any]
) -> Iterator[bytes]:
    """Yield a sheet's rows without their hidden columns, and record in `summary` what is hidden."""
    sheet, merged_ends = _load_sheet(workbook, number)
    if sheet.start is None:
        return
    merged: dict[int, tuple[int, str]] = {}  # column -> (last row, text) of a cell that spans rows
    style_numbers = {"": "0", _STRUCK: "1"}
    for row, values in enumerate(sheet.iter_rows()):  # it starts at the first row, but at the first used column
        if values.count("") == len(values):
            continue
        formats = appearance.formats.get(row, {})
        cells = []
        for column, value in enumerate(values, sheet.start[1]):
            text = format_cell(value, formats.get(column, ""))
            if (row, column) in merged_ends:
                merged[column] = merged_ends[row, column], text
            if column not in appearance.hidden_columns:
                cells.append(merged[column][1] if column in merged and row <= merged[column][0] else text)
            elif text:
                summary["hidden_columns"].setdefault(column, text[:40])
        if row in appearance.hidden_rows:
            summary["hidden_rows"].append(row + 1)
        styles = _encode_styles(enumerate(values, sheet.start[1]), row, appearance, style_numbers)
        yield json.dumps([row + 1, cells, styles], ensure_ascii=False).encode() + b"\n"


def _encode_styles(
    values: Iterator[tuple[int, object]], row: int, appearance: _Appearance, numbers: dict[str, str]
) -> str:
    """Return the style numbers of a row's visible cells, and add its new styles to `numbers`."""
    if not appearance.styles:
        return ""
    styles = appearance.styles.get(row, {})
    for style in styles.values():
        if style not in numbers:
            numbers[style] = str(len(numbers))
    return ",".join(
        "" if value == "" else numbers[styles.get(column, "")]
        for column, value in values
        if column not in appearance.hidden_columns
    )


def format_cell(value: object, number_format: str = "") -> str:
    """Format a value as its cell shows it, but with a decimal point and without grouping.

    A typed number is not rounded by more than 1 %, so that 5.5 does not become 6.
    """
    if isinstance(value, bool):
        return "yes" if value else "no"
    if not isinstance(value, int | float):
        return str(value)
    # Spreadsheets keep 15 significant digits; the rest is floating-point noise.
    text = f"{value:.0f}" if value % 1 == 0 else f"{value:.15g}"
    parts, is_percent = _split_format(number_format)
    if len(parts) < 3 or not 0 <= value < 1e15:
        return text
    if len(parts) > 3:  # a code such as 000-000
        width = len(placeholders := "".join(parts[1::2]))
        if placeholders.strip("0") or not text.isdigit() or len(text) > width:
            return text
        digits = iter(text.zfill(width))
        return "".join("".join(next(digits) for _ in part) if index % 2 else part for index, part in enumerate(parts))
    number = Decimal(text).scaleb(2 * is_percent)
    integer, _, fraction = parts[1].partition(".")
    rounded = number.quantize(Decimal(1).scaleb(-len(fraction[:9])), ROUND_HALF_UP)
    is_calculated = len(text.partition(".")[2]) > 4
    if not (is_percent or integer.isalpha()) and (is_calculated or abs(rounded - number) * 100 <= number):
        number = rounded
    whole, point, decimals = f"{number:f}".partition(".")
    return f"{parts[0]}{whole.zfill(integer.count('0'))}{point}{decimals}{parts[2]}".strip()


@lru_cache(1_024)
def _split_format(number_format: str) -> tuple[list[str], bool]:
    """Split the format for positive numbers into text and digit placeholders in turn. Also return if it scales to %."""
    parts = [""]
    is_percent = False
    for quoted, escaped, currency, digits, other in _FORMAT_TOKEN.findall(number_format):
        if digits == ";":
            break
        parts[-1] += quoted + escaped + currency + other
        parts += [digits, ""] if digits else []
        is_percent |= other == "%"
    return parts, is_percent


def _read_appearances(path: Path) -> dict[str, _Appearance]:
    with path.open("rb") as file:
        if file.read(2) != b"PK":
            return dict(_read_xls(path))
    with zipfile.ZipFile(path) as archive:
        return dict(_read_ods(archive) if "content.xml" in archive.namelist() else _read_xlsx(archive))


def _read_xls(path: Path) -> Iterator[tuple[str, _Appearance]]:
    import xlrd

    book = xlrd.open_workbook(path, io.StringIO(), formatting_info=True, ignore_workbook_corruption=True)
    keys = (style.format_key for style in book.xf_list)
    codes = [book.format_map[key].format_str if key > 49 else _BUILT_IN_FORMATS.get(str(key)) for key in keys]
    styles = {}
    for index, style in enumerate(book.xf_list):
        color = book.colour_map.get(style.background.pattern_colour_index)
        if style.font_index < len(book.font_list) and book.font_list[style.font_index].struck_out:
            styles[index] = _STRUCK
        elif style.background.fill_pattern and color not in (None, (255, 255, 255)):
            styles[index] = str(color)
    for sheet in book.sheets():
        rows, columns = ({n for n in infos if infos[n].hidden} for infos in (sheet.rowinfo_map, sheet.colinfo_map))
        appearance = _Appearance(rows, columns, comments=[note.text for note in sheet.cell_note_map.values()])
        for row, cells in enumerate(sheet):
            indexes = [cell.xf_index for cell in cells]
            appearance.formats[row] = dict(enumerate(codes[index] or "" for index in indexes))
            appearance.set_styles(
                row, {column: styles[index] for column, index in enumerate(indexes) if index in styles}
            )
        yield sheet.name, appearance


def _read_xlsx_styles(archive: zipfile.ZipFile) -> tuple[dict[str, str], dict[str, str]]:
    """Return the number formats and the styles, both by the index that cells refer to."""
    codes = dict(_BUILT_IN_FORMATS)
    fills = {}
    struck_fonts = set()
    formats = {}
    styles = {}
    for tag, element in _iter_elements(archive, "xl/styles.xml"):
        children = {str(index): child for index, child in enumerate(element)}
        if tag == "numFmt":
            codes[element.get("numFmtId", "")] = element.get("formatCode", "")
        elif tag == "fills":
            fills = {index: _read_xlsx_fill(fill) for index, fill in children.items()}
        elif tag == "fonts":
            struck_fonts = {index for index, font in children.items() if _is_struck(font)}
        elif tag == "cellXfs":
            for index, entry in children.items():
                formats[index] = codes.get(entry.get("numFmtId", ""), "")
                is_struck = entry.get("fontId") in struck_fonts
                styles[index] = _STRUCK if is_struck else fills.get(entry.get("fillId", ""), "")
    return formats, styles


def _is_struck(font: ElementTree.Element) -> bool:
    return any(strike.get("val") not in ("0", "false") for strike in font.iterfind("{*}strike"))


def _read_xlsx_fill(fill: ElementTree.Element) -> str:
    pattern = fill.find("{*}patternFill")
    if pattern is None or (kind := pattern.get("patternType", "none")) == "none":
        return ""
    color = " ".join(f"{name}={value}" for part in pattern.iterfind("{*}fgColor") for name, value in part.items())
    return "" if _XLSX_WHITE.fullmatch(color) else f"{kind} {color}"


def _read_xlsx(archive: zipfile.ZipFile) -> Iterator[tuple[str, _Appearance]]:
    formats, styles = _read_xlsx_styles(archive)
    links = {
        link.get("Id"): link.get("Target", "") for _, link in _iter_elements(archive, "xl/_rels/workbook.xml.rels")
    }
    for sheet in (element for tag, element in _iter_elements(archive, "xl/workbook.xml") if tag == "sheet"):
        target = next(links[value] for name, value in sheet.items() if name.endswith("}id"))
        appearance = _Appearance()
        row = -1
        for tag, element in _iter_elements(archive, "xl/" + target.lstrip("/").removeprefix("xl/")):
            is_hidden = element.get("hidden") in ("1", "true") or element.get("ht", element.get("width")) == "0"
            if tag == "col" and is_hidden:
                appearance.hidden_columns.update(range(int(element.attrib["min"]) - 1, int(element.attrib["max"])))
            elif tag == "row":
                row = int(element.get("r", row + 2)) - 1
                appearance.hidden_rows.update([row] * is_hidden)
                _read_xlsx_cells(element, row, appearance, formats, styles)
                element.clear()
        for _, link in _iter_elements(archive, f"xl/worksheets/_rels/{Path(target).name}.rels"):
            if link.get("Type", "").endswith("/comments"):
                parts = _iter_elements(archive, "xl/" + link.attrib["Target"].lstrip("./").removeprefix("xl/"))
                appearance.comments += (
                    f"{part.get('ref')}: {''.join(part.itertext())}" for tag, part in parts if tag == "comment"
                )
        yield sheet.attrib["name"], appearance


def _read_xlsx_cells(
    cells: ElementTree.Element, row: int, appearance: _Appearance, formats: dict[str, str], styles: dict[str, str]
) -> None:
    column = 0
    row_styles = {}
    for cell in cells:
        letters = cell.get("r", "").rstrip("0123456789")[::-1]
        column = sum(ord(letter) % 32 * 26**place for place, letter in enumerate(letters)) or column + 1
        if len(cell):
            index = cell.get("s", "0")
            if code := formats.get(index):
                appearance.formats.setdefault(row, {})[column - 1] = code
            if style := styles.get(index):
                row_styles[column - 1] = style
    appearance.set_styles(row, row_styles)


class _OdsStyles:
    """Follows the elements of an ODS file. A cell without a style has that of its row or column."""

    def __init__(self, archive: zipfile.ZipFile) -> None:
        self._by_name: dict[str | None, str] = {}
        self._column_defaults: list[str | None] = []
        for tag, element in _iter_elements(archive, "styles.xml"):
            self.visit(tag, element)

    def visit(self, tag: str, element: ElementTree.Element) -> None:
        """Note what an element says about the cells after it."""
        if tag == "style":
            self._by_name[element.get(f"{_ODF_STYLE}name", "")] = self._read_style(element)
        elif tag == "table-column":
            count = min(int(element.get(f"{_ODF_TABLE}number-columns-repeated", 1)), _MAX_STYLED_COLUMNS)
            self._column_defaults += [element.get(f"{_ODF_TABLE}default-cell-style-name")] * count
        elif tag == "table":
            self._column_defaults.clear()

    def read_row(self, row: ElementTree.Element) -> dict[int, str]:
        """Return the styles of the cells that have a value, by column."""
        styles = {}
        end = 0
        for cell in row:
            start = end
            end += int(cell.get(f"{_ODF_TABLE}number-columns-repeated", 1))
            name = cell.get(f"{_ODF_TABLE}style-name") or row.get(f"{_ODF_TABLE}default-cell-style-name")
            for column in range(start, min(end, _MAX_STYLED_COLUMNS)) if len(cell) else ():
                default = self._column_defaults[column] if column < len(self._column_defaults) else None
                if style := self._by_name.get(name or default):
                    styles[column] = style
        return styles

    def _read_style(self, style: ElementTree.Element) -> str:
        properties = {name: value for part in style for name, value in part.items()}
        if properties.get(f"{_ODF_STYLE}text-line-through-style", "none") != "none":
            return _STRUCK
        inherited = self._by_name.get(style.get(f"{_ODF_STYLE}parent-style-name"), "")
        color = properties.get(_ODF_FILL, inherited).lower()
        return "" if color in ("transparent", "#ffffff") else color


def _read_ods(archive: zipfile.ZipFile) -> Iterator[tuple[str, _Appearance]]:
    appearance = _Appearance()
    formats = dict[int, str]()
    row = 0
    column = 0
    cell = 0
    styles = _OdsStyles(archive)
    for tag, element in _iter_elements(archive, "content.xml"):
        styles.visit(tag, element)
        count = int(element.get(f"{_ODF_TABLE}number-{'rows' if tag == 'table-row' else 'columns'}-repeated", 1))
        hidden_count = count * (element.get(f"{_ODF_TABLE}visibility", "visible") != "visible")
        if tag == "table-column":
            appearance.hidden_columns.update(range(column, column + hidden_count))
            column += count
        elif tag.endswith("table-cell"):
            if _ODF_VALUE in element.attrib and (shown := element.find("{*}p")) is not None:
                formats |= dict.fromkeys(range(cell, cell + count), _infer_format("".join(shown.itertext())))
            cell += count
        elif tag == "annotation":
            appearance.comments.append(" ".join("".join(part.itertext()) for part in element.findall("{*}p")))
        elif tag == "table-row":
            appearance.hidden_rows.update(range(row, row + hidden_count))
            appearance.formats |= dict.fromkeys(range(row, row + count) if formats else (), formats)
            appearance.set_styles(row, styles.read_row(element))
            formats = {}
            row = row + count
            cell = 0
            element.clear()
        elif tag == "table":
            yield element.get(f"{_ODF_TABLE}name", ""), appearance
            appearance = _Appearance()
            row = 0
            column = 0


def _infer_format(shown: str) -> str:
    """Return the format of a number that is displayed in an unknown locale, such as "1.024,00 CHF"."""
    match = re.fullmatch(r"(\D*)(\d(?:[\d.,'\s]*\d)?)(\D*)", shown[:100])
    if match is None or "%" in shown:
        return "0%" if match else ""
    if match[2].isdigit():
        digits = "0" * len(match[2])
    elif match[2][-3:-2] in ".,":
        digits = "0.00"
    else:
        digits = "General"
    return f'"{match[1]}"{digits}"{match[3]}"'


def _iter_elements(archive: zipfile.ZipFile, name: str) -> Iterator[tuple[str, ElementTree.Element]]:
    for member in archive.namelist():
        if member.replace("\\", "/").casefold() == name.casefold():
            with archive.open(member) as file:
                for _, element in ElementTree.iterparse(file):  # noqa: S314 - (under resource limits)
                    yield element.tag.rpartition("}")[2], element


def main(path: str, directory: str, memory_bytes: str, text_bytes: str, *unhidden: str) -> WorkerExitCode:
    """Set the resource limits and extract the sheets."""
    zipfile.MAX_EXTRACT_VERSION = 255  # type: ignore[misc]  # some programs declare more than they use
    limits = {resource.RLIMIT_DATA: int(memory_bytes), resource.RLIMIT_CPU: MAX_CPU_SECONDS, resource.RLIMIT_CORE: 0}
    for limit_id, limit in limits.items():
        with suppress(ValueError):  # a stricter limit is already in effect
            resource.setrlimit(limit_id, (limit, limit))
    try:
        return extract_sheets(Path(path), Path(directory), int(text_bytes), *unhidden)
    except MemoryError:
        return WorkerExitCode.TOO_LARGE


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
