"""Character encoding detection.

Detection never fails; undecodable characters are reported later as bad rows. UTF-8 is recognized by validity, legacy
code pages by heuristics.
"""

from __future__ import annotations

import codecs
import re
from pathlib import Path

CODE_PAGES = {
    **{f"cp{number}": f"Windows-{number}" for number in (1250, 1251, 1252, 1253, 1254, 1255, 1256, 1257, 874)},
    "cp850": "DOS-850",
    "mac_roman": "Mac Roman",
    "gb18030": "GB 18030",
    "cp950": "Big5",
    "cp932": "Shift JIS",
    "cp949": "EUC-KR",
}
"""Those that a seller can choose if a file is not Unicode, with their common names."""
_BLOCK_BYTES = 1 << 17
_SAMPLE_BYTES = 1 << 16
# Symbols in Windows-1252 but letters in Windows-1250. Between two letters, assume the latter (żółty, miąższ).
_POLISH = re.compile(r"(?<=[a-zA-Z\xc0-\xff])[\xb3\xb9\xbf\x9f](?=[a-zA-Z\xc0-\xff])")
# These sets occur together only in Czech and related languages, whose letters read as "ì" and "ø" in Windows-1252.
_CZECH = re.compile(r"[\x8a\x8e\x9a\x9e]"), re.compile(r"[\xe8\xec\xf8\xf9]")
# French word endings (crème, chèvre, près), which are no evidence of Czech.
_FRENCH = re.compile(r"(?<=[a-zA-Z])\xe8(?:(?:[cdglmrstvz]|ch|[bgtv]r)es?|s)\b")
_NON_ASCII_WORD = re.compile(rb"(?<![0-9A-Za-z\x80-\xff])[0-9A-Za-z]*[\x80-\xff][0-9A-Za-z\x80-\xff]*")
"""A word with a non-ASCII letter. Anchored at word starts to avoid quadratic time."""
# Words made only of accented letters are misdecoded Cyrillic.
_CYRILLIC = re.compile(r"[\xc0-\xff]{4,}")
_ACCENTED = re.compile(r"[\xc0-\xff]")


def detect_encoding(path: Path, head: bytes) -> str:
    """Detect the encoding from the BOM, then by UTF-8 validity, then as the most likely legacy code page."""
    if head.startswith(codecs.BOM_UTF8):
        return "utf-8-sig"
    if head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return "utf-16"
    for name, zeros in (("utf-16-le", head[1::2]), ("utf-16-be", head[0::2])):
        if zeros and zeros.count(0) > len(zeros) * 0.7:
            return name
    return _detect_utf8_or_legacy(path)


def _detect_utf8_or_legacy(path: Path) -> str:
    """Compare the numbers of valid and invalid UTF-8 characters in the whole file.

    A single damaged row must not cause a UTF-8 file to be decoded with a legacy code page.
    """
    decoder = codecs.getincrementaldecoder("utf-8")(errors="replace")
    valid_count = invalid_count = 0
    sample = b""
    with path.open("rb") as file:
        while block := file.read(_BLOCK_BYTES):
            if block.isascii():
                continue
            text = decoder.decode(block)
            invalid_count += text.count("\ufffd")
            valid_count += len(text) - len(text.encode("ascii", "ignore")) - text.count("\ufffd")
            if invalid_count and len(sample) < _SAMPLE_BYTES:
                sample += b" ".join(_NON_ASCII_WORD.findall(block))
    return "utf-8" if valid_count >= invalid_count else _guess_code_page(sample[:_SAMPLE_BYTES])


def _guess_code_page(sample: bytes) -> str:
    text = sample.decode("latin-1")
    if 2 * sum(map(len, _CYRILLIC.findall(text))) > len(_ACCENTED.findall(text)):
        return "cp1251"
    is_central_european = _POLISH.search(text) or all(pattern.search(_FRENCH.sub("", text)) for pattern in _CZECH)
    return "cp1250" if is_central_european else "cp1252"
