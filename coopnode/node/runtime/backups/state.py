"""What the database knows about its continuous backup. None of it opens any part of the backup."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from coopnode.node.storage import Transaction
from coopnode.node.storage.change_log import BACKUP_PROOFS_KEY, BACKUP_STATE_KEY
from coopnode.protocol.backups import is_old_generation

MAX_KNOWN_GENERATIONS = 400
"""More than a year of nightly restarts."""
_WHOLE_LOG = 2**53


class BackupChain(Struct, frozen=True):
    """A generation with a snapshot, and those that continue it. Each run of the node adds one."""

    generations: dict[str, int]
    """Their sizes in bytes, oldest first."""
    created_ms: int
    schema_version: int
    backup_key: bytes
    seq: int = 0
    """The last change of a row that it includes."""
    last_entry_id: bytes = b""

    @property
    def name(self) -> str:
        """The name of its first generation."""
        return next(iter(self.generations))


class BackupState(Struct, frozen=True):
    """The progress of the backup, which is stored with the data that it describes."""

    known_sizes: dict[str, int] = {}
    """How much of each generation this database includes, or has given up. Anything more is another branch."""
    chain: BackupChain | None = None
    proofs: dict[str, bytes] = {}
    """For each generation, the proof of the last commit that this database includes; see `commit_proofs`."""


def load_state(tx: Transaction) -> BackupState:
    """Return the stored progress."""
    data = tx.meta.get(BACKUP_STATE_KEY)
    state = BackupState() if data is None else msgspec.msgpack.decode(data, type=BackupState)
    proofs = tx.meta.get(BACKUP_PROOFS_KEY)
    return state if proofs is None else replace(state, proofs=msgspec.msgpack.decode(proofs, type=dict[str, bytes]))


def save_chain(
    tx: Transaction, chain: BackupChain | None, sizes: Mapping[str, int], proofs: Mapping[str, bytes]
) -> None:
    """Store the chain that is being extended, and account for generations up to *sizes*."""
    _save(tx, replace(load_state(tx), chain=chain), sizes, proofs)


def account_for_generations(tx: Transaction, sizes: Mapping[str, int], proofs: Mapping[str, bytes]) -> None:
    """Record that the database includes these generations up to *sizes* or, without *proofs*, does without them."""
    _save(tx, load_state(tx), sizes, proofs)


def forget_generations(tx: Transaction) -> None:
    """Record that the database may lack something of every generation. The stores then keep them as another branch."""
    tx.meta.set(BACKUP_STATE_KEY, None)
    tx.meta.set(BACKUP_PROOFS_KEY, None)


def get_included_size(sizes: Mapping[str, int], name: str) -> int:
    """Return how much of a generation is accounted for by *sizes*."""
    if is_old_generation(name) and any(other > name and is_old_generation(other) for other in sizes):
        return _WHOLE_LOG  # In release 0.3, a generation continues all that have smaller names.
    return sizes.get(name, 0)


def is_forgotten(known_sizes: Mapping[str, int], name: str) -> bool:
    """Return whether a generation is too old to tell if it is accounted for. A holder could raise alarms with those."""
    return len(known_sizes) >= MAX_KNOWN_GENERATIONS and name < min(known_sizes)


def _save(tx: Transaction, state: BackupState, sizes: Mapping[str, int], proofs: Mapping[str, bytes]) -> None:
    grown = {name: size for name, size in sizes.items() if size > state.known_sizes.get(name, 0)}
    known_sizes = dict(sorted((state.known_sizes | grown).items())[-MAX_KNOWN_GENERATIONS:])
    for name, size in ({} if state.chain is None else state.chain.generations).items():
        known_sizes.setdefault(name, size)  # however many greater names were dismissed
    latest = {name: max(state.proofs.get(name, b""), proofs.get(name, b"")) for name in known_sizes}
    tx.meta.set(BACKUP_STATE_KEY, msgspec.msgpack.encode(BackupState(known_sizes, state.chain)))
    # After a rollback, release 0.3 rewrites the state without the fields that it does not know.
    tx.meta.set(BACKUP_PROOFS_KEY, msgspec.msgpack.encode({name: proof for name, proof in latest.items() if proof}))
