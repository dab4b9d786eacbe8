"""Tests for the key file: passphrases, corruption, the recovery key and key rotation."""

from __future__ import annotations

import base64
import json
from base64 import b64encode
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.common.errors import NodeError
from coopnode.node.state import keystore
from coopnode.node.state.keystore import WrongPassphraseError
from coopnode.node.state.vault import (
    STREAM_CHUNK_BYTES,
    SecretDecryptionError,
    decrypt_secret,
    decrypt_with_passphrase,
    derive_secret,
    encrypt_secret,
    encrypt_with_passphrase,
)
from coopnode.protocol.crypto import identity, keys
from tests.support.randomness import HYPOTHESIS_SETTINGS, seeded_random_bytes

pytestmark = pytest.mark.quick


DAMAGED_MESSAGE = "is damaged. Restore it from your backup."


@pytest.fixture(autouse=True)
def _fast_kdf(monkeypatch: pytest.MonkeyPatch) -> None:
    """Use cheap Argon2 parameters. One test below checks the real ones."""
    monkeypatch.setattr(keystore, "ARGON2_KIB", 64)
    monkeypatch.setattr(keystore, "ARGON2_PASSES", 1)


def make_keys(name: str = "anna") -> tuple[keystore.MemberKeys, bytes]:
    return keystore.generate_keys(seeded_random_bytes(name))


def save_keys(path: Path, passphrase: str | None) -> keystore.MemberKeys:
    member_keys, _ = make_keys()
    keystore.save_keys(path, member_keys, passphrase, seeded_random_bytes("salt"))
    return member_keys


@pytest.mark.parametrize("passphrase", [None, "", "correct horse", "пароль 🔑", "x" * 5_000])
def test_keys_round_trip(tmp_path: Path, passphrase: str | None) -> None:
    path = tmp_path / "keys.json"
    member_keys = save_keys(path, passphrase)
    assert keystore.load_keys(path, passphrase) == member_keys
    assert keystore.is_encrypted(path) is (passphrase is not None)
    assert path.stat().st_mode & 0o777 == 0o600
    secret = base64.b64encode(member_keys.signing_seed).decode()
    content = path.read_text()
    assert secret not in content
    assert secret in base64.b64decode(json.loads(content)["keys"]).decode("latin-1") or passphrase is not None


def test_encrypted_file_uses_full_strength_argon2(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    path = tmp_path / "keys.json"
    member_keys = save_keys(path, "correct horse")
    content = json.loads(path.read_text())
    assert (content["kdf"], content["passes"], content["lanes"], content["memory_kib"]) == ("argon2id", 3, 4, 65_536)
    assert keystore.load_keys(path, "correct horse") == member_keys


def test_file_stays_readable_when_argon2_parameters_change(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "keys.json"
    member_keys = save_keys(path, "correct horse")
    for name, value in (("ARGON2_PASSES", 2), ("ARGON2_LANES", 2), ("ARGON2_KIB", 128)):
        monkeypatch.setattr(keystore, name, value)
    assert keystore.load_keys(path, "correct horse") == member_keys


@pytest.mark.parametrize("change", [{"memory_kib": 2**40}, {"memory_kib": 1}, {"passes": 0}, {"lanes": "4"}])
def test_invalid_argon2_parameters_are_reported_as_damage(tmp_path: Path, change: dict[str, object]) -> None:
    path = tmp_path / "keys.json"
    save_keys(path, "correct horse")
    path.write_text(json.dumps(json.loads(path.read_text()) | change))
    with pytest.raises(NodeError, match=DAMAGED_MESSAGE):
        keystore.load_keys(path, "correct horse")


def test_wrong_or_missing_passphrase_is_not_reported_as_damage(tmp_path: Path) -> None:
    path = tmp_path / "keys.json"
    member_keys = save_keys(path, "correct horse")
    with pytest.raises(WrongPassphraseError, match=r"Wrong passphrase\. Nothing was changed; try again\."):
        keystore.load_keys(path, "correct house")
    with pytest.raises(WrongPassphraseError, match="Enter the passphrase at the prompt or set COOPNODE_PASSPHRASE"):
        keystore.load_keys(path, None)
    assert keystore.load_keys(path, "correct horse") == member_keys


def test_passphrase_is_ignored_for_unencrypted_file(tmp_path: Path) -> None:
    member_keys = save_keys(tmp_path / "keys.json", None)
    assert keystore.load_keys(tmp_path / "keys.json", "whatever") == member_keys


@pytest.mark.parametrize(
    "text",
    [
        "",
        "{",
        "[]",
        "5",
        '{"version": 1}',
        '{"version": 1, "sealed": false, "keys": 5}',
        '{"version": 1, "sealed": false, "keys": "%%"}',
        '{"version": 1, "sealed": false, "keys": "e30="}',
        '{"version": 1, "sealed": true, "keys": "e30=", "salt": "", "nonce": ""}',
        '{"version": 1, "sealed": false, "keys": "bnVsbA=="}',
        "\udcff",
        "[" * 100_000,
        '{"version": 1, "sealed": false, "keys": "' + b64encode(b"[" * 99_999).decode() + '"}',
    ],
)
def test_malformed_file_is_reported_as_damaged(tmp_path: Path, text: str) -> None:
    path = tmp_path / "keys.json"
    path.write_bytes(text.encode(errors="surrogateescape"))
    with pytest.raises(NodeError) as caught:
        keystore.load_keys(path, "x")
    assert str(caught.value) == f"{path} {DAMAGED_MESSAGE}"


def test_bit_flip_in_seed_or_log_is_reported_as_damage(tmp_path: Path) -> None:
    path = tmp_path / "keys.json"
    member_keys = save_keys(path, None)
    wrong = bytes([member_keys.signing_seed[0] ^ 1]) + member_keys.signing_seed[1:]
    log = (bytes([member_keys.identity_log[0][0] ^ 1]) + member_keys.identity_log[0][1:],)
    for broken in (
        keystore.MemberKeys(wrong, member_keys.rotation_seed, member_keys.identity_log),
        keystore.MemberKeys(b"short", member_keys.rotation_seed, member_keys.identity_log),
        keystore.MemberKeys(member_keys.signing_seed, member_keys.rotation_seed, log),
        keystore.MemberKeys(member_keys.signing_seed, member_keys.rotation_seed, ()),
    ):
        keystore.save_keys(path, broken, None, seeded_random_bytes("salt"))
        with pytest.raises(NodeError, match="is damaged"):
            keystore.load_keys(path, None)
    keystore.save_keys(path, member_keys, None, seeded_random_bytes("salt"))
    assert keystore.load_keys(path, None) == member_keys


def test_missing_or_newer_file_gives_clear_error(tmp_path: Path) -> None:
    path = tmp_path / "keys.json"
    with pytest.raises(NodeError, match=r"Cannot read the key file .*: No such file or directory"):
        keystore.load_keys(path, None)
    path.write_text('{"version": 2}')
    with pytest.raises(NodeError, match=r"was written by a newer version of coopnode\. Install that version\."):
        keystore.load_keys(path, None)


def test_file_from_before_the_first_release_is_not_called_damaged(tmp_path: Path) -> None:
    path = tmp_path / "keys.json"
    secret = b64encode(b'{"signing": "", "rotation": "", "log": [], "claim": null}').decode()
    path.write_text(f'{{"version": 1, "sealed": false, "keys": "{secret}"}}')
    with pytest.raises(NodeError, match=r"is from coopnode 0\.2 or earlier"):
        keystore.load_keys(path, None)


# Recovery key


@given(st.binary(min_size=32, max_size=32))
@HYPOTHESIS_SETTINGS
def test_recovery_key_tolerates_case_and_separators(seed: bytes) -> None:
    text = keystore.format_recovery_key(seed)
    assert len(text.split("-")) == 14
    for typed in (text, text.lower(), text.replace("-", " "), text.replace("-", ""), f"  {text}\n"):
        assert keystore.parse_recovery_key(typed) == seed


@given(st.binary(min_size=32, max_size=32), st.integers(0, 55), st.sampled_from("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"))
@HYPOTHESIS_SETTINGS
def test_recovery_key_checksum_detects_typo(seed: bytes, position: int, character: str) -> None:
    compact = keystore.format_recovery_key(seed).replace("-", "")
    typed = compact[:position] + character + compact[position + 1 :]
    if typed == compact:
        assert keystore.parse_recovery_key(typed) == seed
        return
    with pytest.raises(NodeError, match="invalid checksum"):
        keystore.parse_recovery_key(typed)


@pytest.mark.parametrize("typed", ["", "ABCD", "0189-0189", "ß" * 56, "é" * 56, "A" * 55, "A" * 57, "=" * 56])
def test_malformed_recovery_key_gives_clear_error(typed: str) -> None:
    with pytest.raises(NodeError, match="Check the recovery sheet"):
        keystore.parse_recovery_key(typed)


# Key rotation


def test_rotation_replaces_both_keys_and_keeps_recovery_key() -> None:
    first, recovery_key = make_keys()
    second = keystore.rotate_keys(first, 4, seeded_random_bytes("second"))
    assert second.rotation_seed != first.rotation_seed
    assert second.signing_seed != first.signing_seed
    assert second.identity.get_key_for_epoch(3) == keys.derive_public_key(first.signing_seed)
    assert second.identity.get_key_for_epoch(4) == keys.derive_public_key(second.signing_seed)
    third = keystore.rotate_keys(second, 5, seeded_random_bytes("third"), recovery_key)
    assert third.rotation_seed != second.rotation_seed
    assert third.identity.member_id == first.identity.member_id
    assert third.identity.current.key == keys.derive_public_key(third.signing_seed)


def test_recovery_key_overrides_stolen_rotation_key() -> None:
    owner_keys, recovery_key = make_keys()
    stolen = keystore.rotate_keys(owner_keys, 1, seeded_random_bytes("thief"))
    recovered = keystore.rotate_keys(owner_keys, 1, seeded_random_bytes("owner"), recovery_key)
    merged = identity.resolve_identity(
        [identity.decode_identity_statement(payload) for payload in (*stolen.identity_log, *recovered.identity_log)]
    )
    assert not merged.is_frozen
    assert merged.current.key == keys.derive_public_key(recovered.signing_seed)


def test_other_members_recovery_key_is_rejected() -> None:
    owner_keys, _ = make_keys()
    _, other = make_keys("bert")
    with pytest.raises(NodeError, match="does not belong to this member"):
        keystore.rotate_keys(owner_keys, 1, seeded_random_bytes("x"), other)


def test_secrets_need_the_same_member_and_label() -> None:
    member_keys, recovery_key = make_keys()
    ciphertext = encrypt_secret(member_keys, b"ck:cs", "feed shop", seeded_random_bytes("nonce"))
    assert b"ck" not in ciphertext
    later = keystore.rotate_keys(member_keys, 1, seeded_random_bytes("later"))
    assert decrypt_secret(later, ciphertext, "feed shop") == b"ck:cs"
    assert derive_secret(later, "address") == derive_secret(member_keys, "address")
    after_theft = keystore.rotate_keys(member_keys, 1, seeded_random_bytes("after"), recovery_key, bytes(32))
    for keys_now, purpose in (
        (member_keys, "feed other"),
        (make_keys("berta")[0], "feed shop"),
    ):
        with pytest.raises(SecretDecryptionError):
            decrypt_secret(keys_now, ciphertext, purpose)
    assert derive_secret(after_theft, "address") != derive_secret(member_keys, "address")


def test_passphrase_encryption_detects_dropped_and_reordered_chunks() -> None:
    data = b"a" * STREAM_CHUNK_BYTES + b"b" * STREAM_CHUNK_BYTES
    file = encrypt_with_passphrase("secret", data, b"label", bytes)
    assert decrypt_with_passphrase("secret", memoryview(file), b"label") == data
    middle = (len(file) + 16) // 2
    salt = file[:16]
    first = file[16:middle]
    last = file[middle:]
    for damaged in (salt, salt + first, salt + last, salt + last + first):
        with pytest.raises(SecretDecryptionError):
            decrypt_with_passphrase("secret", memoryview(damaged), b"label")


def test_recovery_key_accepts_digits_for_the_letters_that_they_resemble() -> None:
    seed = base64.b32decode("OIB" + "A" * 49 + "====")
    assert keystore.parse_recovery_key("018" + keystore.format_recovery_key(seed)[3:]) == seed
