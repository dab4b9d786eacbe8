"""Streaming authenticated encryption for archives, in the age format (https://age-encryption.org/v1).

The secret is a random code, so the X25519 key is derived from it directly, without age's slow passphrase hashing. The
public key is never stored, so forging an archive also requires the code.

The pyrage library processes a whole stream in one call, so it runs in a thread and is fed through a pipe.
"""

from __future__ import annotations

import base64
import hashlib
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from typing import Any, BinaryIO

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from coopnode.common.errors import InvalidInputError, NodeError

MAGIC = b"age-encryption.org/v1\n"
CODE_BYTES = 17
"""Length of an archive's secret code. With the 3-byte checksum, it encodes as eight groups of four characters."""
_IDENTITY_PREFIX = "age-secret-key-"
_BECH32_ALPHABET = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
_BECH32_GENERATOR = (0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)


def format_code(code: bytes) -> str:
    """Format an archive's secret code as base32 with a checksum, in groups of four characters."""
    text = base64.b32encode(code + _checksum(code)).decode()
    return "-".join(text[i : i + 4] for i in range(0, len(text), 4))


def parse_code(text: str) -> bytes:
    """Parse an archive's decryption code, ignoring case, spaces and hyphens. Raises InvalidInputError if mistyped."""
    try:
        data = base64.b32decode("".join(text.split()).replace("-", "").upper())
    except ValueError:
        data = b""
    if len(data) != CODE_BYTES + 3 or _checksum(data[:CODE_BYTES]) != data[CODE_BYTES:]:
        raise InvalidInputError("Invalid archive code. Expected eight groups of four letters and digits.")
    return data[:CODE_BYTES]


@contextmanager
def open_encryptor(file: BinaryIO, code: bytes) -> Iterator[BinaryIO]:
    """Yield a stream that encrypts to `file`. Discard the file if the block raises."""
    import pyrage

    recipient = _derive_identity(code).to_public()
    target = _FileAdapter(file)
    reader, writer = os.pipe()

    def encrypt() -> None:
        with os.fdopen(reader, "rb") as plaintext:
            pyrage.encrypt_io(plaintext, target, [recipient])

    with ThreadPoolExecutor(1) as executor:
        result = executor.submit(encrypt)
        try:
            with os.fdopen(writer, "wb") as stream:
                yield stream
        finally:
            result.exception()  # waits for the thread
            target.raise_error()  # a full disk would otherwise appear as a broken pipe
        result.result()


class ArchiveDecryptor:
    """A readable stream that decrypts an archive, and must be closed. Raises NodeError if authentication fails."""

    def __init__(self, file: BinaryIO, code: bytes) -> None:
        if file.read(len(MAGIC)) != MAGIC:
            raise NodeError("This file is not an archive created by `coopnode host export`.")
        identity = _derive_identity(code)
        self._source = _FileAdapter(file, MAGIC)
        self._has_output = False
        reader, writer = os.pipe()
        self._plaintext = os.fdopen(reader, "rb")
        self._executor = ThreadPoolExecutor(1)
        self._result = self._executor.submit(self._decrypt, writer, identity)

    def read(self, size: int) -> bytes:
        """Return up to `size` decrypted bytes, or b"" at the end. `read(0)` only checks the decryption code."""
        if self._plaintext.peek(1):
            self._has_output = True
            return self._plaintext.read1(size)
        if error := self._result.exception():
            self._source.raise_error()
            if not self._has_output:
                raise NodeError("The code is wrong or the archive is damaged.") from error
            raise NodeError("The archive is incomplete. Copy it again.") from error
        return b""

    def close(self) -> None:
        """Stop decrypting. The file stays open."""
        self._plaintext.close()
        self._executor.shutdown()

    def _decrypt(self, writer: int, identity: Any) -> None:
        with suppress(BrokenPipeError), os.fdopen(writer, "wb") as plaintext:
            import pyrage

            pyrage.decrypt_io(self._source, plaintext, [identity])


class _FileAdapter:
    """A file wrapper that saves I/O errors, which the pyrage library would hide. Reads return `prefix` first."""

    def __init__(self, file: BinaryIO, prefix: bytes = b"") -> None:
        self._file = file
        self._prefix = prefix
        self._error: OSError | None = None

    def read(self, size: int) -> bytes:
        data = self._prefix[:size]
        self._prefix = self._prefix[size:]
        with self._record_error():
            return data or self._file.read(size)

    def write(self, data: bytes) -> int:
        with self._record_error():
            return self._file.write(data)

    def flush(self) -> None:
        with self._record_error():
            self._file.flush()

    def raise_error(self) -> None:
        if self._error is not None:
            raise self._error

    @contextmanager
    def _record_error(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            self._error = self._error or error
            raise


def _derive_identity(code: bytes) -> Any:
    import pyrage

    key = HKDF(hashes.SHA256(), 32, salt=None, info=b"coopnode archive identity").derive(code)
    return pyrage.x25519.Identity.from_str(_format_identity(key))


def _format_identity(key: bytes) -> str:
    """Encode a 32-byte key in Bech32 (BIP 173), the only form that pyrage accepts."""
    bits = int.from_bytes(key, "big") << 4
    words = [bits >> shift & 31 for shift in range(255, -1, -5)]
    prefix = _IDENTITY_PREFIX.encode()
    check = 1
    for word in (*(byte >> 5 for byte in prefix), 0, *(byte & 31 for byte in prefix), *words, *bytes(6)):
        top = check >> 25
        check = (check & 0x1FFFFFF) << 5 ^ word
        for index, generator in enumerate(_BECH32_GENERATOR):
            check ^= generator * (top >> index & 1)
    words += [(check ^ 1) >> shift & 31 for shift in range(25, -1, -5)]
    return f"{_IDENTITY_PREFIX}1{''.join(_BECH32_ALPHABET[word] for word in words)}".upper()


def _checksum(code: bytes) -> bytes:
    return hashlib.sha256(code).digest()[:3]
