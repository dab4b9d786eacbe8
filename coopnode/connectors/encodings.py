"""Which characters the bytes of a text file stand for, found out from the file itself.

Never refuses a file: whatever it is, it is read as something, and what cannot be read shows in its rows.
The thing to understand: UTF-8 proves itself, older encodings only betray themselves by what would be nonsense in
the others.
"""

from __future__ import annotations

import codecs
import re
from pathlib import Path

_BLOCK_BYTES = 1 << 20
_SAMPLE_BYTES = 1 << 16
# In Windows-1252 these are signs, in Windows-1250 letters: between two letters they are letters (żółty, miąższ).
_POLISH = re.compile(r"(?<=[a-zA-Z\xc0-\xff])[\xb3\xb9\xbf\x9f](?=[a-zA-Z\xc0-\xff])")
# These two sets stand together in Czech and its neighbours alone, whose letters look like "ì" and "ø" in Windows-1252.
_CZECH = re.compile(r"[\x8a\x8e\x9a\x9e]"), re.compile(r"[\xe8\xec\xf8\xf9]")
_WORD = re.compile(rb"(?<![0-9A-Za-z\x80-\xff])[0-9A-Za-z]*[\x80-\xff][0-9A-Za-z\x80-\xff]*")
"""A word with a letter that ASCII does not have. Only looked for where words begin, or long ones take for ever."""
# Words of accented letters alone are Cyrillic that was read wrongly.
_CYRILLIC = re.compile(r"[\xc0-\xff]{4,}")
_ACCENTED = re.compile(r"[\xc0-\xff]")


def encoding_of(path: Path, head: bytes) -> str:
    """Name the encoding: by its mark, else UTF-8 if the file holds up as that, else the likeliest older one."""
    if head.startswith(codecs.BOM_UTF8):
        return "utf-8-sig"
    if head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return "utf-16"
    for name, zeros in (("utf-16-le", head[1::2]), ("utf-16-be", head[0::2])):
        if zeros and zeros.count(0) > len(zeros) * 0.7:
            return name
    return _utf8_or_older(path)


def _utf8_or_older(path: Path) -> str:
    """Weigh readable against broken characters of the whole file read as UTF-8.

    One damaged row must not turn every umlaut of a UTF-8 file into two wrong characters.
    """
    decoder = codecs.getincrementaldecoder("utf-8")(errors="replace")
    good = broken = 0
    sample = b""
    with path.open("rb") as file:
        while block := file.read(_BLOCK_BYTES):
            if block.isascii():
                continue
            text = decoder.decode(block)
            broken += text.count("\ufffd")
            good += len(text) - len(text.encode("ascii", "ignore")) - text.count("\ufffd")
            if broken and len(sample) < _SAMPLE_BYTES:
                sample += b" ".join(_WORD.findall(block))
    return "utf-8" if good >= broken else _older(sample[:_SAMPLE_BYTES])


def _older(sample: bytes) -> str:
    text = sample.decode("latin-1")
    if 2 * sum(map(len, _CYRILLIC.findall(text))) > len(_ACCENTED.findall(text)):
        return "cp1251"
    is_central = _POLISH.search(text) or all(one.search(text) for one in _CZECH)
    return "cp1250" if is_central else "cp1252"
