"""Tests for chunked authenticated encryption of archives."""

from __future__ import annotations

from io import BytesIO

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.hosting.archive_encryption import (
    CHUNK_BYTES,
    MAGIC,
    SALT_BYTES,
    ArchiveDecryptor,
    ArchiveEncryptor,
    format_code,
    parse_code,
)

CODE = bytes(range(17))
SALT = bytes(16)
ENCRYPTED_CHUNK_BYTES = CHUNK_BYTES + 16
HEADER_BYTES = len(MAGIC) + SALT_BYTES


def encrypt(data: bytes) -> bytes:
    file = BytesIO()
    encryptor = ArchiveEncryptor(file, CODE, SALT)
    for start in range(0, len(data), 50_000):
        encryptor.write(data[start : start + 50_000])
    encryptor.finish()
    return file.getvalue()


def decrypt(data: bytes, code: bytes = CODE) -> bytes:
    decryptor = ArchiveDecryptor(BytesIO(data), code)
    return b"".join(iter(lambda: decryptor.read(10_000), b""))


@pytest.mark.parametrize("size", [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, 3 * CHUNK_BYTES])
def test_data_round_trips(size: int) -> None:
    data = (b"0123456789" * (size // 10 + 1))[:size]
    assert decrypt(encrypt(data)) == data


def test_dropped_swapped_or_modified_chunks_are_detected() -> None:
    ciphertext = encrypt(bytes(3 * CHUNK_BYTES))
    first, second, third = (
        ciphertext[HEADER_BYTES + index * ENCRYPTED_CHUNK_BYTES : HEADER_BYTES + (index + 1) * ENCRYPTED_CHUNK_BYTES]
        for index in range(3)
    )
    tampered = {
        "truncated": ciphertext[: HEADER_BYTES + 2 * ENCRYPTED_CHUNK_BYTES],
        "truncated within a chunk": ciphertext[:-1],
        "swapped": ciphertext[:HEADER_BYTES] + second + first + third,
        "chunk dropped": ciphertext[:HEADER_BYTES] + first + third,
        "more": ciphertext + b"x",
        "byte modified": ciphertext[:-20] + b"x" + ciphertext[-19:],
        "nothing": ciphertext[: HEADER_BYTES + 10],
    }
    for case, data in tampered.items():
        with pytest.raises(NodeError, match=r"Copy it again|code is wrong"):
            print(case, len(decrypt(data)))


def test_wrong_code_and_foreign_file_are_rejected() -> None:
    with pytest.raises(NodeError, match="The code is wrong"):
        decrypt(encrypt(b"x"), bytes(17))
    with pytest.raises(NodeError, match="not an archive"):
        decrypt(b"PK something else")


def test_code_parsing_ignores_case_and_separators() -> None:
    text = format_code(CODE)
    assert len(text.split("-")) == 8
    assert parse_code(text) == parse_code(f" {text.lower().replace('-', ' ')}\n") == CODE
    for invalid in ("", "ABCD", text[:-1], text[:-1] + ("A" if text[-1] != "A" else "B"), text + "AAAA", "1" * 32):
        with pytest.raises(InvalidInputError, match="eight groups"):
            parse_code(invalid)
