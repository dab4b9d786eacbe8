"""Verify an exported secret vote with belenios-tool 3: `python3 verify_secret_vote.py ARCHIVE.bel`.

This script shares no code with coopnode and leaves all cryptography to Belenios. It runs three checks, because
`belenios-tool election verify` alone is not enough: versions 3.0 and 3.3 can report success despite an invalid ballot,
and 3.0 does not compare the encrypted tally with the ballots.
"""

from __future__ import annotations

import hashlib
import io
import json
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

TAR_BLOCK_BYTES = 512


def run_belenios(directory: Path, *arguments: str) -> str:
    """Return the output of `belenios-tool election ARGUMENTS`. Exit with its message if it fails."""
    command = ["belenios-tool", "election", *arguments]
    result = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)  # noqa: S603
    if result.returncode != 0:
        raise SystemExit(f"Rejected: {result.stderr[:500]}")
    return result.stdout


def verify_archive(archive: bytes, directory: Path) -> str:
    """Return the verified result as JSON, or exit with the reason for rejecting it. `directory` must be empty."""
    with tarfile.open(fileobj=io.BytesIO(archive), mode="r:") as tar:
        entries = [(entry, archive[entry.offset_data : entry.offset_data + entry.size]) for entry in tar]
    data = {hashlib.sha256(content).hexdigest(): content for _, content in entries}
    events = [(entry, json.loads(content)) for entry, content in entries if entry.name.endswith(".event.json")]

    def list_payloads(kind: str) -> list[bytes]:
        return [data[event["payload"]] for _, event in events if event["type"] == kind]

    if [len(list_payloads(kind)) for kind in ("Setup", "EncryptedTally", "Result")] != [1, 1, 1]:
        raise SystemExit("Rejected: the archive must have exactly one setup, encrypted tally and result")

    # The trustees' keys, the partial decryptions and the result.
    (directory / "election.bel").write_bytes(archive)
    run_belenios(directory, "verify", "--skip-ballot-check")

    # The sum that was decrypted is the sum of each credential's last ballot.
    computed = run_belenios(directory, "compute-encrypted-tally").splitlines()[-1]
    if json.loads(computed) != json.loads(list_payloads("EncryptedTally")[0]):
        raise SystemExit("Rejected: the encrypted tally is not the sum of the ballots")

    # Each ballot, against the archive as it was before anyone voted.
    setup = events[0][0]
    (directory / "election.bel").write_bytes(archive[: setup.offset_data + setup.size + -setup.size % TAR_BLOCK_BYTES])
    for ballot in list_payloads("Ballot"):
        (directory / "ballot.json").write_bytes(ballot + b"\n")
        run_belenios(directory, "verify-ballot", "--ballot", "ballot.json")
    return list_payloads("Result")[0].decode()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        raise SystemExit(__doc__)
    with tempfile.TemporaryDirectory() as scratch:
        print("Verified (abstentions first):", verify_archive(Path(sys.argv[1]).read_bytes(), Path(scratch)))
