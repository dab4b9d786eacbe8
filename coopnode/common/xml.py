"""Bounded parsing of untrusted XML, and escaping that also removes U+FFFE and U+FFFF, which XML forbids."""

from __future__ import annotations

from xml.etree.ElementTree import Element, TreeBuilder
from xml.parsers import expat
from xml.sax.saxutils import escape

_FORBIDDEN_CHARS = dict.fromkeys((0xFFFE, 0xFFFF))
MAX_DEPTH = 50
MAX_TAG_BYTES = 128 * 1024
"""Expat parses a tag with all its attributes in one step, during which no other thread runs."""
_CHUNK_BYTES = 16 * 1024


class XmlLimitError(ValueError):
    """A document has too many elements and attributes, nests them too deeply or has an oversized tag."""


class XmlEntityError(ValueError):
    """A document has an internal DTD subset, or refers to an entity that XML does not predefine."""


class XmlSyntaxError(ValueError):
    """A document is not well-formed at `line`, or has an unsupported encoding."""

    def __init__(self, reason: Exception, line: int) -> None:
        super().__init__(reason)
        self.line = line


def parse_tree(data: bytes, max_nodes: int) -> Element:
    """Return the root of a document with at most *max_nodes* elements and attributes. Run it in a thread.

    Tags lose their namespace prefix, and no DTD is loaded. Raises XmlLimitError, XmlEntityError or XmlSyntaxError.
    """
    builder = TreeBuilder()
    parser = expat.ParserCreate()
    data = data.lstrip()
    depth = count = pending_bytes = 0

    def refuse_entities(*_args: object) -> None:
        raise XmlEntityError

    def start(name: str, attributes: dict[str, str]) -> None:
        nonlocal depth, count, pending_bytes
        depth += 1
        count = count + 1 + len(attributes)
        pending_bytes = 0
        if depth > MAX_DEPTH or count > max_nodes:
            raise XmlLimitError
        builder.start(name.rpartition(":")[2], attributes)

    def end(name: str) -> None:
        nonlocal depth
        depth -= 1
        builder.end(name.rpartition(":")[2])

    def add_text(text: str) -> None:
        nonlocal pending_bytes
        pending_bytes = 0
        builder.data(text)

    parser.buffer_text = True
    parser.StartDoctypeDeclHandler = lambda _name, _system, _public, subset: refuse_entities() if subset else None
    parser.SkippedEntityHandler = refuse_entities
    parser.StartElementHandler = start
    parser.EndElementHandler = end
    parser.CharacterDataHandler = add_text
    try:
        for offset in range(0, len(data), _CHUNK_BYTES):
            if (pending_bytes := pending_bytes + _CHUNK_BYTES) > MAX_TAG_BYTES:
                raise XmlLimitError
            parser.Parse(data[offset : offset + _CHUNK_BYTES], False)
        parser.Parse(b"", True)
    except (XmlLimitError, XmlEntityError):
        raise
    except (expat.ExpatError, LookupError, ValueError) as error:  # the latter two for unsupported encodings
        raise XmlSyntaxError(error, parser.ErrorLineNumber) from error
    return builder.close()


def escape_text(text: str) -> str:
    """Escape `text` for element content."""
    return escape(text.translate(_FORBIDDEN_CHARS))


def escape_attribute(text: str) -> str:
    """Escape `text` for a double-quoted attribute value."""
    return escape(text.translate(_FORBIDDEN_CHARS), {'"': "&quot;", "\n": "&#10;", "\t": "&#9;"})
