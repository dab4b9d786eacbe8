"""Tests for chunked authenticated encryption of archives."""

from __future__ import annotations

import errno
from contextlib import closing
from io import BytesIO

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.runtime.archives.archive_encryption import ArchiveDecryptor, format_code, open_encryptor, parse_code

CODE = bytes(range(17))
CHUNK_BYTES = 64 * 1024
"""Fixed by the age format."""
ENCRYPTED_CHUNK_BYTES = CHUNK_BYTES + 16


def encrypt(data: bytes) -> bytes:
    file = BytesIO()
    with open_encryptor(file, CODE) as encryptor:
        for start in range(0, len(data), 50_000):
            encryptor.write(data[start : start + 50_000])
    return file.getvalue()


def decrypt(data: bytes, code: bytes = CODE) -> bytes:
    with closing(ArchiveDecryptor(BytesIO(data), code)) as decryptor:
        return b"".join(iter(lambda: decryptor.read(10_000), b""))


@pytest.mark.parametrize("size", [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, 3 * CHUNK_BYTES])
def test_data_round_trips(size: int) -> None:
    data = (b"0123456789" * (size // 10 + 1))[:size]
    assert decrypt(encrypt(data)) == data


def test_dropped_swapped_or_modified_chunks_are_detected() -> None:
    ciphertext = encrypt(bytes(3 * CHUNK_BYTES))
    header_bytes = len(ciphertext) - 3 * ENCRYPTED_CHUNK_BYTES
    first, second, third = (
        ciphertext[header_bytes + index * ENCRYPTED_CHUNK_BYTES : header_bytes + (index + 1) * ENCRYPTED_CHUNK_BYTES]
        for index in range(3)
    )
    tampered = {
        "truncated": ciphertext[: header_bytes + 2 * ENCRYPTED_CHUNK_BYTES],
        "truncated within a chunk": ciphertext[:-1],
        "swapped": ciphertext[:header_bytes] + second + first + third,
        "chunk dropped": ciphertext[:header_bytes] + first + third,
        "more": ciphertext + b"x",
        "byte modified": ciphertext[:-20] + bytes([ciphertext[-20] ^ 1]) + ciphertext[-19:],
        "header only": ciphertext[:header_bytes],
        "truncated header": ciphertext[:40],
        "nothing": ciphertext[: header_bytes + 10],
    }
    for case, data in tampered.items():
        with pytest.raises(NodeError, match=r"Copy it again|code is wrong"):
            print(case, len(decrypt(data)))


def test_truncation_is_not_reported_as_a_wrong_code() -> None:
    with pytest.raises(NodeError, match="incomplete"):
        decrypt(encrypt(bytes(3 * CHUNK_BYTES))[:-ENCRYPTED_CHUNK_BYTES])


def test_archives_are_streamed() -> None:
    file = BytesIO()
    with open_encryptor(file, CODE) as encryptor:
        encryptor.write(bytes(100 * CHUNK_BYTES))
        assert file.tell() > 50 * CHUNK_BYTES
    file.seek(0)
    with closing(ArchiveDecryptor(file, CODE)) as decryptor:
        assert decryptor.read(1) == bytes(1)
    assert file.tell() < 50 * CHUNK_BYTES


@pytest.mark.parametrize("size", [1, 100 * CHUNK_BYTES])
def test_full_disk_is_reported(size: int) -> None:
    class FullDisk(BytesIO):
        def write(self, data: object) -> int:
            raise OSError(errno.ENOSPC, "No space left")

    with pytest.raises(OSError, match="No space left") as caught, open_encryptor(FullDisk(), CODE) as encryptor:
        encryptor.write(bytes(size))
    assert caught.value.errno == errno.ENOSPC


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
