"""Reading a backup, written from protocol/spec/backups.md."""

from __future__ import annotations

import hmac

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from tests.conformance.reference.encoding import (
    RejectionError,
    VectorInput,
    VectorOutput,
    binary,
    check_signature,
    decode_canonical,
    integer,
    require,
    sha256,
    signing_input,
    split_signed,
    text_field,
    tuple_of,
    unhex,
)
from tests.conformance.reference.hpke import unseal

ENTRY = tuple_of(
    text_field(33, 33),
    integer(0, 2**48),
    integer(0, 2**53),
    binary(32),
    binary(32),
    binary(0, 160),
    binary(12),
    binary(16, 262160),
)


def unseal_either(wrapped: bytes, private: bytes, info: bytes) -> bytes:
    try:
        return unseal(wrapped[:80], private, info)
    except (InvalidTag, RejectionError):
        if len(wrapped) <= 80:
            raise
        return unseal(wrapped[80:], private, info)


def op_backup_read(inputs: VectorInput) -> VectorOutput:
    private = hmac.digest(unhex(inputs["recovery_seed"]), b"coopnode/backup-key/v1", "sha256")
    name = ""
    signer = b""
    key = b""
    offset = 0
    previous = bytes(32)
    plaintexts = []
    for number, data in enumerate(map(unhex, inputs["entries"])):
        signature, body = split_signed(data, 263168)
        ENTRY(row := decode_canonical(body, 263168))
        check_signature(row[4], signature, signing_input("backup", bytes(32), body))
        name = name or row[0]
        signer = signer or row[4]
        require(row[:5] == [name, number, offset, previous, signer], "not_successor")
        try:
            if row[5]:
                key = unseal_either(row[5], private, b"coopnode/backup/v1\0" + name.encode())
            else:
                key = hmac.digest(key, b"next", "sha256")
            plaintexts.append(ChaCha20Poly1305(key).decrypt(row[6], row[7], None).hex())
        except InvalidTag as error:
            raise RejectionError("decryption_failed") from error
        offset = offset + 4 + len(data)
        previous = sha256(body)
    return {"plaintexts": plaintexts}
