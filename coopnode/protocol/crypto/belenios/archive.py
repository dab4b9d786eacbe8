"""The public archive of an election, for `belenios-tool` (Belenios specification, "Public data").

examples/verify_secret_vote.py runs the commands that together verify an archive.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence

from coopnode.protocol.crypto.belenios.ballots import ballot_to_json, get_credential
from coopnode.protocol.crypto.belenios.election import Election
from coopnode.protocol.crypto.belenios.group import format_points
from coopnode.protocol.crypto.belenios.key_generation import KeyTranscript, transcript_to_json
from coopnode.protocol.crypto.belenios.proofs import ciphertext_to_json
from coopnode.protocol.crypto.belenios.serialization import dump_json
from coopnode.protocol.crypto.belenios.tally import Totals, partial_decryption_to_json, split_encrypted_sum

_TAR_BLOCK_BYTES = 512


def get_archive_name(election: Election) -> str:
    """Return the file name that Belenios gives the archive. The tool looks for the only `.bel` file in a directory."""
    return f"{election.uuid}.bel"


def write_archive(
    election: Election,
    transcript: KeyTranscript,
    ballots: Sequence[bytes],
    *,
    encrypted_sum: bytes,
    partials: Mapping[int, bytes],
    totals: Totals,
    timestamp_s: int,
) -> bytes:
    """Return the archive of a tallied election.

    The sum and the totals are written as given, not recomputed, so that Belenios judges what was really published.
    The list of voters consists of the credentials in `ballots`; of several ballots with one credential, Belenios counts
    the last. `partials` is keyed by trustee index, and `timestamp_s` is the Unix time of the election's start.
    """
    archive = _ArchiveWriter(timestamp_s)
    credentials = sorted({format_points(get_credential(ballot)) for ballot in ballots})
    setup = {
        "election": archive.add_text(election.description, "data"),
        "trustees": archive.add_data([["Pedersen", transcript_to_json(transcript)]]),
        "credentials": archive.add_data(credentials),
    }
    archive.add_event("Setup", setup)
    for ballot in ballots:
        archive.add_event("Ballot", ballot_to_json(election, ballot))
    archive.add_event("EndBallots")
    ciphertexts = [ciphertext_to_json(item) for item in split_encrypted_sum(election.question, encrypted_sum)]
    size = {"num_tallied": len(credentials), "total_weight": len(credentials)}
    archive.add_event("EncryptedTally", {**size, "encrypted_tally": archive.add_data([ciphertexts])})
    for index, partial in sorted(partials.items()):
        payload = archive.add_data(partial_decryption_to_json(election.question, partial))
        archive.add_event("PartialDecryption", {"owner": index + 1, "payload": payload})
    archive.add_event("Result", {"result": [[totals.abstentions, *totals.counts]]})
    return b"".join(archive.entries)


class _ArchiveWriter:
    """A hash chain of events and their data, as entries of a Version 7 tar file.

    Belenios appends to its archives, so it rejects the end-of-archive blocks that `tarfile` writes.
    """

    def __init__(self, timestamp_s: int) -> None:
        self.entries: list[bytes] = []
        self._timestamp_s = timestamp_s
        self._parent: dict[str, str] = {}
        self._height = 0
        self._add_file("BELENIOS", dump_json({"version": 1, "timestamp": str(timestamp_s)}).encode())

    def add_text(self, text: str, kind: str) -> str:
        """Add a file that is named after its hash, and return the hash."""
        content = text.encode()
        digest = hashlib.sha256(content).hexdigest()
        self._add_file(f"{digest}.{kind}.json", content)
        return digest

    def add_data(self, value: object) -> str:
        return self.add_text(dump_json(value), "data")

    def add_event(self, kind: str, payload: object = None) -> None:
        event = {**self._parent, "height": self._height, "type": kind}
        if payload is not None:
            event["payload"] = self.add_data(payload)
        self._parent = {"parent": self.add_text(dump_json(event), "event")}
        self._height += 1

    def _add_file(self, name: str, content: bytes) -> None:
        # Name, mode, owner, group, size and time, then the checksum (which counts itself as spaces) and the file type.
        fields = name.ljust(100, "\0") + f"0000644\0{0:07o}\0{0:07o}\0{len(content):011o}\0{self._timestamp_s:011o}\0"
        checksum = sum(f"{fields}{' ' * 8}0".encode())
        header = f"{fields}{checksum:06o}\0 0".encode().ljust(_TAR_BLOCK_BYTES, b"\0")
        self.entries.append(header + content + bytes(-len(content) % _TAR_BLOCK_BYTES))
