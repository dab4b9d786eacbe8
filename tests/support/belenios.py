"""A whole secret election without a node, and `belenios-tool` as its independent judge."""

from __future__ import annotations

import hashlib
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import pytest

from coopnode.protocol.crypto.belenios import key_generation
from coopnode.protocol.crypto.belenios.ballots import BallotOwner, make_ballot
from coopnode.protocol.crypto.belenios.election import Election, Question
from coopnode.protocol.crypto.belenios.key_generation import KeyCeremony, KeyTranscript
from coopnode.protocol.crypto.belenios.tally import make_partial_decryption

VERIFY_SCRIPT = Path(__file__).resolve().parents[2] / "examples" / "verify_secret_vote.py"
COOP_ID = hashlib.sha256(b"co-op").digest()
POLL_ID = hashlib.sha256(b"poll").digest()


def run_belenios_verify(archive: bytes) -> subprocess.CompletedProcess[str]:
    """Have `belenios-tool` judge an archive; the exit status is 0 if it accepts. Skips the test without version 3.

    `election verify` alone misses some forgeries, so this runs the script that we recommend to auditors.
    """
    if not _has_belenios_3():
        pytest.skip("belenios-tool 3 is not installed; see .ci/install-belenios")
    with tempfile.NamedTemporaryFile(suffix=".bel") as file:
        Path(file.name).write_bytes(archive)
        return subprocess.run([sys.executable, VERIFY_SCRIPT, file.name], capture_output=True, text=True, check=False)


def assert_belenios_accepts(archive: bytes) -> None:
    result = run_belenios_verify(archive)
    assert result.returncode == 0, result.stderr


@cache
def _has_belenios_3() -> bool:
    if shutil.which("belenios-tool") is None:
        return False
    return subprocess.check_output(["belenios-tool", "--version"], text=True).startswith("3.")


def make_seed(label: str) -> bytes:
    return hashlib.sha256(label.encode()).digest()


def make_owner(voter: int, revision: int = 1) -> BallotOwner:
    return BallotOwner(make_seed(f"member {voter}")[:20], epoch=1, revision=revision)


def cast_ballot(election: Election, voter: int, selected: Collection[int] | None, revision: int = 1) -> bytes:
    """Return a ballot of `make_owner(voter, revision)`. All revisions of one voter share their credential."""
    return make_ballot(election, make_owner(voter, revision), selected, make_seed(f"voter {voter}"))


@dataclass(frozen=True)
class TrusteeGroup:
    """Honest trustees after key generation, with their secrets."""

    seeds: Sequence[bytes]
    transcript: KeyTranscript

    def open_election(self, question: Question) -> Election:
        key = key_generation.derive_election_key(self.transcript.ceremony, self.transcript.dealings)
        return Election(COOP_ID, POLL_ID, question, key)

    def get_key_share(self, index: int) -> bytes:
        transcript = self.transcript
        return key_generation.derive_key_share(transcript.ceremony, index, self.seeds[index], transcript.dealings)

    def decrypt(self, election: Election, encrypted_sum: bytes, indexes: Iterable[int]) -> dict[int, bytes]:
        return {index: make_partial_decryption(election, encrypted_sum, self.get_key_share(index)) for index in indexes}


@cache
def generate_trustees(size: int) -> TrusteeGroup:
    seeds = [make_seed(f"trustee {index}") for index in range(size)]
    ceremony = KeyCeremony(COOP_ID, POLL_ID, 0, tuple(map(key_generation.make_trustee_keys, seeds)))
    trustees = list(enumerate(seeds))
    commitments = [key_generation.make_commitment(ceremony, index, seed) for index, seed in trustees]
    dealings = [key_generation.make_dealing(ceremony, index, seed, commitments) for index, seed in trustees]
    keys = [key_generation.make_verification_key(ceremony, index, seed, dealings) for index, seed in trustees]
    return TrusteeGroup(seeds, KeyTranscript(ceremony, commitments, dealings, keys))
