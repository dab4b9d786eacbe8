"""The parts of `make trust`, in the order in which they run."""

from __future__ import annotations

from tests.trust import (
    attacks,
    crashes,
    disks,
    failing,
    faults,
    fuzzing,
    kills,
    power,
    restores,
    severed,
    soak,
    takeover,
)
from tests.trust.parts import Listed

PARTS: tuple[Listed, ...] = (
    Listed("crashes", crashes.run, 4),
    Listed("power", power.run, 3),
    Listed("restores", restores.run, 2),
    Listed("attacks", attacks.run, 4),
    Listed("disks", disks.run, 2),
    Listed("failing", failing.run, 2),
    Listed("fuzzing", fuzzing.run, 3),
    Listed("faults", faults.run, 2),
    Listed("soak", soak.run, 2),
    Listed("kills", kills.run, 2),
    Listed("takeover", takeover.run, 1),
    Listed("severed", severed.run, 1),
)
