"""Streaming authenticated encryption for archives.

Each chunk is encrypted with ChaCha20-Poly1305 under a nonce that holds a counter and a last-chunk flag (the STREAM
construction), so reordering, omission and truncation are detected. The code is random, so no slow key derivation is
needed.
"""

from __future__ import annotations

import base64
import hashlib
from typing import BinaryIO

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from coopnode.common.errors import InvalidInputError, NodeError

MAGIC = b"coopnode archive 1\n"
CODE_BYTES = 17
"""With the 3-byte checksum, this encodes as eight groups of four characters."""
SALT_BYTES = 16
CHUNK_BYTES = 64 * 1024
_TAG_BYTES = 16
_TRUNCATED_MESSAGE = "The archive is incomplete. Copy it again."


def format_code(code: bytes) -> str:
    """Format a code as base32 with a checksum, in groups of four characters."""
    text = base64.b32encode(code + _checksum(code)).decode()
    return "-".join(text[i : i + 4] for i in range(0, len(text), 4))


def parse_code(text: str) -> bytes:
    """Parse a code, ignoring case, spaces and hyphens. Raises InvalidInputError if it is mistyped."""
    try:
        data = base64.b32decode("".join(text.split()).replace("-", "").upper())
    except ValueError:
        data = b""
    if len(data) != CODE_BYTES + 3 or _checksum(data[:CODE_BYTES]) != data[CODE_BYTES:]:
        raise InvalidInputError("Invalid archive code. Expected eight groups of four letters and digits.")
    return data[:CODE_BYTES]


class ArchiveEncryptor:
    """A writable stream that encrypts to a file. Call `finish` to complete the archive."""

    def __init__(self, file: BinaryIO, code: bytes, salt: bytes) -> None:
        self._file = file
        self._cipher = _derive_cipher(code, salt)
        self._buffer = bytearray()
        self._counter = 0
        file.write(MAGIC + salt)

    def write(self, data: bytes) -> int:
        """Buffer `data` and write any full chunks."""
        self._buffer += data
        while len(self._buffer) > CHUNK_BYTES:  # strictly more, so that `finish` has a chunk to flag as the last
            self._write_chunk(bytes(self._buffer[:CHUNK_BYTES]), is_last=False)
            del self._buffer[:CHUNK_BYTES]
        return len(data)

    def finish(self) -> None:
        """Write the final chunk."""
        self._write_chunk(bytes(self._buffer), is_last=True)

    def _write_chunk(self, chunk: bytes, *, is_last: bool) -> None:
        self._file.write(self._cipher.encrypt(_build_nonce(self._counter, is_last=is_last), chunk, None))
        self._counter += 1


class ArchiveDecryptor:
    """A readable stream that decrypts an archive. Raises NodeError if a chunk fails authentication."""

    def __init__(self, file: BinaryIO, code: bytes) -> None:
        if file.read(len(MAGIC)) != MAGIC:
            raise NodeError("This file is not an archive created by `coopnode host export`.")
        self._file = file
        self._cipher = _derive_cipher(code, file.read(SALT_BYTES))
        self._buffer = b""
        self._next_chunk = file.read(CHUNK_BYTES + _TAG_BYTES)
        self._counter = 0

    def read(self, size: int) -> bytes:
        """Return up to `size` bytes, or b"" at the end."""
        if not self._buffer and self._next_chunk:
            chunk, self._next_chunk = self._next_chunk, self._file.read(CHUNK_BYTES + _TAG_BYTES)
            self._buffer = self._decrypt_chunk(chunk, is_last=not self._next_chunk)
        data, self._buffer = self._buffer[:size], self._buffer[size:]
        return data

    def _decrypt_chunk(self, chunk: bytes, *, is_last: bool) -> bytes:
        try:
            plaintext = self._cipher.decrypt(_build_nonce(self._counter, is_last=is_last), chunk, None)
        except InvalidTag as error:
            if self._counter == 0:
                raise NodeError("The code is wrong or the archive is damaged.") from error
            raise NodeError(_TRUNCATED_MESSAGE) from error
        self._counter += 1
        return plaintext


def _derive_cipher(code: bytes, salt: bytes) -> ChaCha20Poly1305:
    return ChaCha20Poly1305(HKDF(hashes.SHA256(), 32, salt=salt, info=MAGIC).derive(code))


def _build_nonce(counter: int, *, is_last: bool) -> bytes:
    return counter.to_bytes(11, "big") + bytes([is_last])


def _checksum(code: bytes) -> bytes:
    return hashlib.sha256(code).digest()[:3]
