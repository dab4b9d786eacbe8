"""Safe streaming XML reader.

Only the requested elements are built, one at a time, so files may have any size. Entity declarations are rejected and
external references ignored, which prevents entity expansion and XXE attacks. Namespaces are stripped, except that
Google feed elements keep the prefix "g:".
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from html.entities import html5
from pathlib import Path
from typing import Any
from xml.etree.ElementTree import Element
from xml.parsers import expat

from coopnode.common.gil import READ_BLOCK_BYTES
from coopnode.common.i18n import Message
from coopnode.shop.imports.models import BadRow, SourceRow
from coopnode.shop.imports.table_sources import UnreadableFileError

MAX_DEPTH = 100
MAX_ELEMENTS = 50_000
"""The maximum number of XML elements in one product."""
MAX_TEXT_CHARS = 4_000_000
"""The maximum amount of text in one product."""
MAX_TAG_BYTES = 512 * 1024
MAX_NAME_CHARS = 1_000
_BLOCK_BYTES = 1 << 16
_HEAD_BLOCKS = 4
"""The number of blocks read to detect the format."""
_PREFIXES = {"http://base.google.com/ns/1.0": "g:", "http://base.google.com/cns/1.0": "g:"}


@dataclass(slots=True)
class XmlRecord(SourceRow):
    """An XML element to import, such as a product, with its 1-based position among such elements and its first line."""

    element: Element

    def get_reported_line(self) -> int:
        """Return the element's line, which its number does not tell."""
        return self.line


@dataclass(frozen=True, slots=True)
class XmlSource:
    """An XML file. `names` are the names of its first elements, used to detect the format."""

    path: Path
    root: str
    names: frozenset[str]

    def iter_records(self, *tags: str) -> Iterator[XmlRecord | BadRow]:
        """Yield the elements named in `tags`, reading from the start of the file.

        Malformed XML ends the iteration with a BadRow. Raises UnreadableFileError like `open_xml`.
        """
        reader = _StreamingParser(self.path, frozenset(tags))
        with self.path.open("rb", buffering=READ_BLOCK_BYTES) as file:
            while block := file.read(_BLOCK_BYTES):
                try:
                    reader.feed(block)
                except expat.ExpatError as error:
                    yield from reader.completed
                    yield BadRow(reader.count + 1, _describe_xml_error(error), error.lineno)
                    return
                while reader.completed:
                    yield reader.completed.popleft()
        try:
            reader.close()
        except expat.ExpatError as error:
            yield BadRow(reader.count + 1, _describe_xml_error(error), error.lineno)


def open_xml(path: Path) -> XmlSource:
    """Inspect the first elements of an XML file.

    Raises UnreadableFileError if the file is not XML or declares entities.
    """
    reader = _StreamingParser(path, frozenset())
    try:
        with path.open("rb") as file:
            for _ in range(_HEAD_BLOCKS):
                reader.feed(file.read(_BLOCK_BYTES))
    except expat.ExpatError as error:
        if not reader.names:
            raise UnreadableFileError(
                "{name} is not valid XML (line {line}). Export it again.", name=path.name, line=error.lineno
            ) from error
    except (LookupError, ValueError) as error:
        raise UnreadableFileError("{name} uses an unsupported encoding. Save it as UTF-8.", name=path.name) from error
    root = next(iter(reader.names), "")
    if root.casefold() == "html":
        raise UnreadableFileError(
            "{name} is a web page, not a product list. Open it in a spreadsheet program and save it from there.",
            name=path.name,
        )
    return XmlSource(path, root, frozenset(reader.names))


def find_text(element: Element | None, path: str = "") -> str:
    """Return the stripped text of `element` or of its first descendant at `path`, or "" if missing."""
    target = element.find(path) if path and element is not None else element
    return "" if target is None else "".join(target.itertext()).strip()


def find_all_texts(element: Element, path: str) -> list[str]:
    """Return the non-empty stripped texts of all elements at `path`."""
    return [value for value in map(find_text, element.findall(path)) if value]


class _StreamingParser:
    """Expat wrapper that builds the requested elements and enforces the safety limits."""

    def __init__(self, path: Path, tags: frozenset[str]) -> None:
        self.names: dict[str, None] = {}
        self.completed: deque[XmlRecord] = deque()
        self.count = 0
        self._path = path
        self._tags = tags
        self._short_names: dict[str, str] = {}
        self._depth = 0
        self._stack: list[Element] = []
        self._texts: list[str] = []
        self._elements = self._characters = self._line = 0
        self._parser: Any = expat.ParserCreate(namespace_separator="}")
        self._parser.buffer_text = True
        self._parser.StartElementHandler = self._handle_start
        self._parser.EndElementHandler = self._handle_end
        self._parser.EntityDeclHandler = self._reject_entity_declaration
        self._parser.ExternalEntityRefHandler = _ignore_external_entity
        # With a DOCTYPE (which is never loaded), expat skips HTML entities; resolve them here.
        self._parser.SkippedEntityHandler = self._handle_skipped_entity
        self._size_bytes = self._parsed_bytes = 0

    def feed(self, block: bytes) -> None:
        """Parse more input. Expat holds back an incomplete tag, and then parses all its attributes in one step."""
        self._parser.Parse(block)
        self._size_bytes += len(block)
        self._parsed_bytes = max(self._parsed_bytes, self._parser.CurrentByteIndex)
        if self._size_bytes - self._parsed_bytes > MAX_TAG_BYTES:
            raise self._size_limit_error()

    def close(self) -> None:
        """Signal the end of the input."""
        self._parser.Parse(b"", True)

    def _reject_entity_declaration(self, *_args: object) -> None:
        raise UnreadableFileError(
            "{name} declares XML entities, which are a security risk. Export it again without them.",
            name=self._path.name,
        )

    def _handle_skipped_entity(self, name: str, is_parameter: bool) -> None:
        if self._stack and not is_parameter:
            self._texts.append(html5.get(f"{name};", ""))

    def _handle_start(self, name: str, attributes: dict[str, str]) -> None:
        short = self._short_names.get(name) or self._shorten_name(name)
        self._depth += 1
        if self._depth > MAX_DEPTH:
            raise self._size_limit_error()
        if self._stack:
            self._flush_text()
            self._elements += 1
            if self._elements > MAX_ELEMENTS:
                raise self._size_limit_error()
            element = Element(short, attributes)
            self._stack[-1].append(element)
            self._stack.append(element)
        elif short in self._tags:
            self._elements = self._characters = 0
            self._line = self._parser.CurrentLineNumber
            self._stack.append(Element(short, attributes))
            self._parser.CharacterDataHandler = self._handle_text
        elif not self._tags:
            self.names[short] = None

    def _handle_end(self, _name: str) -> None:
        self._depth -= 1
        if not self._stack:
            return
        self._flush_text()
        element = self._stack.pop()
        if not self._stack:
            self.count += 1
            self.completed.append(XmlRecord(self.count, self._line, element))
            self._parser.CharacterDataHandler = None

    def _handle_text(self, data: str) -> None:
        self._characters += len(data)
        if self._characters > MAX_TEXT_CHARS:
            raise self._size_limit_error()
        self._texts.append(data)

    def _flush_text(self) -> None:
        """Store buffered text as ElementTree does: in the element's `text` or its last child's `tail`."""
        if not self._texts:
            return
        content = "".join(self._texts)
        self._texts.clear()
        element = self._stack[-1]
        if len(element):
            element[-1].tail = (element[-1].tail or "") + content
        else:
            element.text = (element.text or "") + content

    def _shorten_name(self, name: str) -> str:
        if len(name) > MAX_NAME_CHARS or len(self._short_names) > MAX_ELEMENTS:
            raise self._size_limit_error()
        namespace, _, local = name.rpartition("}")
        short = self._short_names[name] = _PREFIXES.get(namespace, "") + local
        return short

    def _size_limit_error(self) -> UnreadableFileError:
        return UnreadableFileError(
            "{name} contains a product entry that is too large. Export it again.", name=self._path.name
        )


def _ignore_external_entity(*_args: object) -> int:
    """Skip an external entity and continue parsing."""
    return 1


def _describe_xml_error(error: expat.ExpatError) -> Message:
    return Message("the XML is malformed or truncated here ({reason})", reason=expat.ErrorString(error.code))
