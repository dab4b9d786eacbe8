"""The member's private keys, stored in one file and optionally encrypted with a passphrase.

There are three keys. The signing key signs catalog versions, statements and sessions. The rotation key can replace the
signing key. The recovery key can replace both; it is printed once at `init` and never stored, so stealing the machine
does not reveal it.

Each key change is signed and appended to the member's identity log. A member who loses all three keys creates new ones
in a *claim*, which takes effect after a vote. A lost recovery key is replaced in the same way, while the signing key
stays (`sheet_replacement.py`). Keys never leave the data directory and are never logged.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
from collections.abc import Callable, Sequence
from functools import lru_cache
from pathlib import Path
from typing import Any

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id
from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.data_dir import write_durably
from coopnode.common.errors import NodeError
from coopnode.protocol.crypto import identity, keys, signing
from coopnode.protocol.crypto.encryption import derive_backup_secret, derive_encryption_public_key
from coopnode.protocol.crypto.identity import IdentityStatement, MemberIdentity
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import EPOCHS_PER_ERA, MAX_IDENTITY_STATEMENTS

# RFC 9106 section 4, second recommended option (for memory-constrained machines).
ARGON2_PASSES = 3
ARGON2_LANES = 4
ARGON2_KIB = 64 * 1024
CLAIM_PREFIX = "coopnode-key:"
RandomBytes = Callable[[int], bytes]
_MAX_ARGON2_COST = {"passes": 64, "lanes": 64, "memory_kib": 2 * 1024 * 1024}
"""Upper bounds for stored parameters, so that a damaged file cannot exhaust memory or hang the process."""


class MemberKeys(Struct, frozen=True):
    """The node's private key seeds and the member's history of signed key changes (identity log)."""

    signing_seed: bytes
    rotation_seed: bytes
    identity_log: tuple[bytes, ...]
    claim_id: bytes | None = None
    """ID of the key change in `identity_log` that needs a vote to take effect, if any."""

    vault_seeds: tuple[bytes, ...] = ()
    """Protect the secrets in the database, newest first. The older ones only decrypt."""
    backup_key: bytes = b""
    """The X25519 public key to which backups are encrypted. Only the recovery key yields its private half."""
    sheet_hash: bytes = b""
    """SHA-256 of the recovery key behind `backup_key`, if that may differ from the one that the identity announces."""
    previous_backup_key: bytes = b""
    """`backup_key` as it was before a new recovery key was requested."""

    @property
    def identity(self) -> MemberIdentity:
        """The member's public keys according to the local key file, even if a vote has yet to approve them."""
        return _reduce_identity(self.identity_log, self.claim_id)

    @property
    def is_sheet_pending(self) -> bool:
        """Whether the operator has asked for a new recovery key, and it has not taken effect."""
        return bool(self.sheet_hash) and all(entry.next_hash != self.sheet_hash for entry in self.identity.log)

    @property
    def backup_recipients(self) -> tuple[bytes, ...]:
        """The keys to encrypt backups for. A request can fail, so the old sheet works until the new one does."""
        if self.is_sheet_pending and self.previous_backup_key:
            return self.backup_key, self.previous_backup_key
        return (self.backup_key,)

    @property
    def is_sheet_outdated(self) -> bool:
        """Whether the recovery key behind `backup_key` was replaced by one that this node knows nothing about."""
        return self.sheet_hash not in (b"", self.identity.current.next_hash) and not self.is_sheet_pending


@lru_cache(maxsize=16)
def _reduce_identity(log: tuple[bytes, ...], claim_id: bytes | None) -> MemberIdentity:
    # Cached: needed for every signature, and decoding a log verifies its signatures.
    return identity.resolve_identity(
        [identity.decode_identity_statement(statement) for statement in log], recorded_id=claim_id
    )


class WrongPassphraseError(NodeError):
    """The passphrase is missing or does not decrypt the key file."""


def generate_keys(random_bytes: RandomBytes) -> tuple[MemberKeys, bytes]:
    """Generate keys for a new member; return them and the recovery seed, which must not be stored."""
    return generate_claim_keys((), 0, random_bytes)


def rotate_keys(
    current: MemberKeys,
    epoch: int,
    random_bytes: RandomBytes,
    recovery_seed: bytes | None = None,
    next_seed: bytes | None = None,
) -> MemberKeys:
    """Return the member's keys with new signing and rotation keys, valid from *epoch* (the major version number).

    The change is signed with the rotation key. If *recovery_seed* is given, it signs instead. With *next_seed*, the
    recovery key and every secret that `derive_secret` returns are replaced too.
    """
    last = current.identity.current
    new_signing = random_bytes(32)
    signer_seed = current.rotation_seed if recovery_seed is None else recovery_seed
    rotation_seed = random_bytes(32)  # or an old disk could replace the new key in turn
    body = identity.encode_identity_body(
        seq=last.seq + 1,
        prev=last.statement_id,
        rotation=[keys.derive_public_key(rotation_seed)],
        key=keys.derive_public_key(new_signing),
        epoch=epoch,
        next_hash=last.next_hash if next_seed is None else hash_recovery_key(next_seed),
        signer_key=keys.derive_public_key(signer_seed),
    )
    signed = signing.sign_object(identity.IDENTITY_DOMAIN, signing.NO_COOP, body, signer_seed).to_bytes()
    new_keys = replace(
        current, signing_seed=new_signing, rotation_seed=rotation_seed, identity_log=(*current.identity_log, signed)
    )
    if recovery_seed is not None:  # The sheet is not lost, so a request for a new one may be a thief's.
        new_keys = replace(new_keys, sheet_hash=b"")
    if next_seed is not None:
        new_keys = _with_recovery_key(new_keys, next_seed)
    if new_keys.identity.current.key != keys.derive_public_key(new_signing):
        if recovery_seed is None:
            raise NodeError(
                "This node's keys are no longer valid: they were replaced. To use it again, run "
                "`coopnode key rotate --recovery` with the latest recovery sheet."
            )
        raise NodeError("This recovery key does not belong to this member. Check the recovery sheet.")
    return new_keys


def generate_claim_keys(
    log: Sequence[IdentityStatement], epoch: int, random_bytes: RandomBytes
) -> tuple[MemberKeys, bytes]:
    """Generate keys for a member who has lost all of theirs; return them and the new recovery seed.

    *log* is the key history that the co-op has on record. The new keys take effect only after a `rekey` vote
    (protocol/spec/voting.md). With an empty *log*, they start a new identity, which needs no vote.
    """
    signing_seed = random_bytes(32)
    rotation_seed = random_bytes(32)
    recovery_seed = random_bytes(32)
    rotation = keys.derive_public_key(rotation_seed)
    body = identity.encode_identity_body(
        seq=log[-1].seq + 1 if log else 0,
        prev=log[-1].statement_id if log else None,
        rotation=[rotation],
        key=keys.derive_public_key(signing_seed),
        epoch=epoch,
        next_hash=hash_recovery_key(recovery_seed),
        signer_key=rotation,
    )
    signed = signing.sign_object(identity.IDENTITY_DOMAIN, signing.NO_COOP, body, rotation_seed)
    existing_log = tuple(statement.signed.to_bytes() for statement in log)
    claim_id = signed.object_id if log else None
    new_keys = MemberKeys(signing_seed, rotation_seed, (*existing_log, signed.to_bytes()), claim_id)
    return _with_recovery_key(new_keys, recovery_seed), recovery_seed


def _with_recovery_key(member_keys: MemberKeys, recovery_seed: bytes) -> MemberKeys:
    # Backups hold the vault seeds, so these must not reveal the rotation key, as those from release 0.3 do.
    vault_seeds = (hmac.digest(member_keys.rotation_seed, b"vault", "sha256"), *member_keys.vault_seeds)
    return replace(member_keys, vault_seeds=vault_seeds, backup_key=_derive_backup_key(recovery_seed))


def _derive_backup_key(recovery_seed: bytes) -> bytes:
    return derive_encryption_public_key(derive_backup_secret(recovery_seed))


def hash_recovery_key(recovery_seed: bytes) -> bytes:
    """Return the hash by which an identity statement announces a recovery key."""
    return _sha256(keys.derive_public_key(recovery_seed))


def request_sheet(current: MemberKeys, recovery_seed: bytes) -> MemberKeys:
    """Return the same keys with a pending new recovery key, which opens the backups from now on too."""
    return replace(
        current,
        sheet_hash=hash_recovery_key(recovery_seed),
        backup_key=_derive_backup_key(recovery_seed),
        previous_backup_key=current.backup_recipients[-1],
    )


def cancel_sheet_request(current: MemberKeys) -> MemberKeys:
    """Return the keys as they were before `request_sheet`."""
    return replace(current, sheet_hash=b"", backup_key=current.backup_recipients[-1])


def sign_sheet_change(member_keys: MemberKeys) -> bytes:
    """Return the statement that announces the pending recovery key and keeps the signing key. Deterministic."""
    last = member_keys.identity.current
    return _sign_sheet_statement(member_keys, seq=last.seq + 1, prev=last.statement_id, epoch=last.epoch + 1)


def restart_identity(member_keys: MemberKeys) -> MemberKeys:
    """Return the same keys under a new member ID, whose identity announces the pending recovery key from the start."""
    first = _sign_sheet_statement(member_keys, seq=0, prev=None, epoch=0)
    rotation_seed = _derive_next_rotation_seed(member_keys)
    return replace(member_keys, identity_log=(first,), claim_id=None, sheet_hash=b"", rotation_seed=rotation_seed)


def _derive_next_rotation_seed(member_keys: MemberKeys) -> bytes:
    """Return the rotation key that comes with a new sheet, since the lost one may open a backup with the current key.

    It follows from the signing key, which no backup holds, so that the node can adopt it without its passphrase.
    """
    return hmac.digest(member_keys.signing_seed, b"rotation" + member_keys.rotation_seed, "sha256")


def _sign_sheet_statement(member_keys: MemberKeys, *, seq: int, prev: bytes | None, epoch: int) -> bytes:
    rotation_seed = _derive_next_rotation_seed(member_keys)
    rotation = keys.derive_public_key(rotation_seed)
    body = identity.encode_identity_body(
        seq=seq,
        prev=prev,
        rotation=[rotation],
        key=member_keys.identity.current.key,
        epoch=epoch,
        next_hash=member_keys.sheet_hash,
        signer_key=rotation,
    )
    return signing.sign_object(identity.IDENTITY_DOMAIN, signing.NO_COOP, body, rotation_seed).to_bytes()


def follow_identity(current: MemberKeys, known: MemberIdentity) -> MemberKeys:
    """Return our keys with the co-op's view of their history, if that differs but still ends in our signing key.

    Every secret follows from the key file, so that need not be written, which would take its passphrase.
    """
    own = current.identity.current
    if known.current.key != own.key or known.current.statement_id == own.statement_id:
        return current
    log = tuple(statement.signed.to_bytes() for statement in known.log)
    sheet_hash = current.sheet_hash or own.next_hash or b""
    if keys.derive_public_key(rotation_seed := _derive_next_rotation_seed(current)) in known.current.rotation:
        current = replace(current, rotation_seed=rotation_seed)
    return _drop_needless_claim(
        replace(current, identity_log=log, claim_id=known.current.statement_id, sheet_hash=sheet_hash)
    )


def _drop_needless_claim(member_keys: MemberKeys) -> MemberKeys:
    needs_claim = _reduce_identity(member_keys.identity_log, None) != member_keys.identity
    return member_keys if needs_claim else replace(member_keys, claim_id=None)


def recover_keys(
    current: MemberKeys,
    known: MemberIdentity,
    random_bytes: RandomBytes,
    recovery_seed: bytes,
    next_seed: bytes | None,
    *,
    last_era: int = 0,
) -> MemberKeys:
    """Return keys that override every change made with a machine's keys, including those that are not *known* yet.

    *known* is the co-op's view of the member, and *last_era* one that is known to be used. Raises NodeError if the
    recovery key is not the current one.
    """
    log = known.log
    while len(log) > MAX_IDENTITY_STATEMENTS // 2 and _is_plain_rotation(log[-2], log[-1]):
        log = log[:-1]  # a thief has filled the log, which must fit in a handshake
    own_log = current.identity.log if current.identity_log else ()
    era = 1 + max(last_era, *(statement.era for statement in (*known.log, *own_log)))
    base = replace(current, identity_log=tuple(entry.signed.to_bytes() for entry in log), claim_id=log[-1].statement_id)
    return _drop_needless_claim(rotate_keys(base, era * EPOCHS_PER_ERA, random_bytes, recovery_seed, next_seed))


def _is_plain_rotation(previous: IdentityStatement, statement: IdentityStatement) -> bool:
    return (previous.era, previous.next_hash) == (statement.era, statement.next_hash)


def is_current_recovery_key(member_keys: MemberKeys, recovery_seed: bytes) -> bool:
    """Return whether *recovery_seed* is the member's current recovery key."""
    return member_keys.identity.current.next_hash == hash_recovery_key(recovery_seed)


def is_pending_recovery_key(member_keys: MemberKeys, recovery_seed: bytes) -> bool:
    """Return whether *recovery_seed* is the new recovery key that is waiting to take effect."""
    return member_keys.is_sheet_pending and member_keys.sheet_hash == hash_recovery_key(recovery_seed)


def save_keys(path: Path, member_keys: MemberKeys, passphrase: str | None, random_bytes: RandomBytes) -> None:
    """Write the key file, encrypted if a passphrase is given."""
    secret = json.dumps(
        {
            "signing": _encode_base64(member_keys.signing_seed),
            "rotation": _encode_base64(member_keys.rotation_seed),
            "log": [_encode_base64(statement) for statement in member_keys.identity_log],
            "claim": None if member_keys.claim_id is None else _encode_base64(member_keys.claim_id),
            "vault": [_encode_base64(seed) for seed in member_keys.vault_seeds],
            "backup": _encode_base64(member_keys.backup_key),
            "sheet": _encode_base64(member_keys.sheet_hash),
            "previous_backup": _encode_base64(member_keys.previous_backup_key),
        }
    ).encode()
    if passphrase is None:
        content: dict[str, Any] = {"version": 1, "sealed": False, "keys": _encode_base64(secret)}
    else:
        salt = random_bytes(16)
        nonce = random_bytes(12)
        ciphertext = ChaCha20Poly1305(derive_passphrase_key(passphrase, salt)).encrypt(
            nonce, secret, b"coopnode keys v1"
        )
        content = {
            "version": 1,
            "sealed": True,
            "kdf": "argon2id",
            "passes": ARGON2_PASSES,
            "lanes": ARGON2_LANES,
            "memory_kib": ARGON2_KIB,
            "salt": _encode_base64(salt),
            "nonce": _encode_base64(nonce),
            "keys": _encode_base64(ciphertext),
        }
    # Public and unauthenticated: used only to tell which of two encrypted files is newer.
    content |= {
        "first": _sha256(b"".join(member_keys.identity_log[:1])).hex(),
        "changes": len(member_keys.identity_log),
    }
    write_durably(path, json.dumps(content, indent=1).encode())


def is_newer_key_file(path: Path, other: Path) -> bool:
    """Return whether *path* has more key changes than *other* for the same member. Needs no passphrase."""
    try:
        content = _read_key_file(path)
        other_content = _read_key_file(other)
        return bool(content["first"] == other_content["first"] and content["changes"] > other_content["changes"])
    except (NodeError, KeyError, TypeError):  # corrupt, missing, or written before these fields existed
        return False


def is_encrypted(path: Path) -> bool:
    """Return whether the key file needs a passphrase."""
    return bool(_read_key_file(path).get("sealed"))


def load_keys(path: Path, passphrase: str | None) -> MemberKeys:
    """Read the key file. Raises WrongPassphraseError, or NodeError if it is corrupt or too new."""
    content = _read_key_file(path)
    if content.get("version") != 1:
        raise NodeError("{path} was written by a newer version of coopnode. Install that version.", path=path)
    try:
        secret = _decode_base64(content["keys"])
        if content["sealed"]:
            if passphrase is None:
                raise WrongPassphraseError(
                    "This node's keys are encrypted. Enter the passphrase at the prompt or set COOPNODE_PASSPHRASE."
                )
            cipher = ChaCha20Poly1305(
                derive_passphrase_key(passphrase, _decode_base64(content["salt"]), _parse_cost(content))
            )
            secret = cipher.decrypt(_decode_base64(content["nonce"]), secret, b"coopnode keys v1")
        value = json.loads(secret)
        if set(value) == {"signing", "rotation", "log", "claim"}:
            raise NodeError(
                "{path} is from coopnode 0.2 or earlier. Set up a new node with `coopnode init`.", path=path
            )
        log = tuple(_decode_base64(statement) for statement in value["log"])
        claim = value["claim"]
        member_keys = MemberKeys(
            _decode_base64(value["signing"]),
            _decode_base64(value["rotation"]),
            log,
            None if claim is None else _decode_base64(claim),
            tuple(map(_decode_base64, value["vault"])),
            _decode_base64(value["backup"]),
            _decode_base64(value.get("sheet", "")),  # absent before release 0.4
            _decode_base64(value.get("previous_backup", "")),
        )
        current_key = member_keys.identity.current.key
        matches = (
            len(member_keys.signing_seed) == keys.SEED_BYTES
            and keys.derive_public_key(member_keys.signing_seed) == current_key
        )
    except InvalidTag as error:
        raise WrongPassphraseError(
            "Wrong passphrase. Nothing was changed; try again. If it is lost, run `coopnode restore --from ADDRESS` "
            "with your recovery sheet."
        ) from error
    except (KeyError, ValueError, TypeError, RecursionError, ProtocolError) as error:
        raise NodeError("{path} is damaged. Restore it from your backup.", path=path) from error
    if not matches:  # a single flipped bit in the seed would make all our signatures invalid
        raise NodeError("{path} is damaged. Restore it from your backup.", path=path)
    return member_keys


def format_claim(statement: bytes) -> str:
    """Encode a signed key change as one line of text (a key claim) that another member can put to a vote."""
    return CLAIM_PREFIX + base64.urlsafe_b64encode(statement).decode().rstrip("=")


def parse_claim(text: str) -> IdentityStatement:
    """Parse the output of `format_claim`, ignoring whitespace added by email. Raises NodeError if it is invalid."""
    payload = "".join(text.split()).removeprefix(CLAIM_PREFIX)
    try:
        return identity.decode_identity_statement(
            base64.b64decode(payload + "=" * (-len(payload) % 4), altchars=b"-_", validate=True)
        )
    except (ValueError, ProtocolError) as error:
        raise NodeError(
            "The key claim is invalid or incomplete. Copy the whole line, starting with '{claim_prefix}'.",
            claim_prefix=CLAIM_PREFIX,
        ) from error


def format_recovery_key(seed: bytes) -> str:
    """Format a recovery seed as base32 with a checksum, in groups of four for copying by hand."""
    text = base64.b32encode(seed + _sha256(seed)[:3]).decode().rstrip("=")
    return "-".join(text[i : i + 4] for i in range(0, len(text), 4))


def parse_recovery_key(text: str) -> bytes:
    """Parse a recovery key and return its seed. Raises NodeError if it was mistyped."""
    # Base32 has no 0, 1 or 8, so these can only be the letters that they resemble.
    compact = "".join(text.split()).upper().translate(str.maketrans("018", "OIB", "-"))
    try:
        data = base64.b32decode(compact + "=" * (-len(compact) % 8))
    except ValueError as error:
        raise NodeError("The recovery key contains an invalid character. Check the recovery sheet.") from error
    if len(data) != 35 or _sha256(data[:32])[:3] != data[32:]:
        raise NodeError("The recovery key has an invalid checksum. Check the recovery sheet.")
    return data[:32]


def _read_key_file(path: Path) -> dict[str, Any]:
    try:
        content = json.loads(path.read_bytes())
    except OSError as error:
        raise NodeError("Cannot read the key file {path}: {reason}.", path=path, reason=error.strerror) from error
    except (ValueError, RecursionError) as error:
        raise NodeError("{path} is damaged. Restore it from your backup.", path=path) from error
    if not isinstance(content, dict):
        raise NodeError("{path} is damaged. Restore it from your backup.", path=path)
    return content


def _parse_cost(content: dict[str, Any]) -> tuple[int, int, int]:
    """Return the Argon2 parameters that a key file was written with. Raises ValueError, KeyError or TypeError."""
    if not all(1 <= content[name] <= maximum for name, maximum in _MAX_ARGON2_COST.items()):
        raise ValueError("Argon2 parameters out of range")
    return content["passes"], content["lanes"], content["memory_kib"]


def derive_passphrase_key(passphrase: str, salt: bytes, cost: tuple[int, int, int] | None = None) -> bytes:
    """Derive a 32-byte key with Argon2id. `cost` is (passes, lanes, KiB) and defaults to the current parameters."""
    passes, lanes, memory_kib = cost or (ARGON2_PASSES, ARGON2_LANES, ARGON2_KIB)
    kdf = Argon2id(salt=salt, length=32, iterations=passes, lanes=lanes, memory_cost=memory_kib)
    return kdf.derive(passphrase.encode())


def _sha256(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def _encode_base64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _decode_base64(text: str) -> bytes:
    return base64.b64decode(text, validate=True)
