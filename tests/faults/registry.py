"""The suites of `make faults`, in execution order."""

from __future__ import annotations

from tests.faults import (
    attacks,
    availability,
    crashes,
    database_failover,
    database_partition,
    disk_corruption,
    io_errors,
    power_loss,
    restores,
    simulation,
    soak,
)
from tests.faults.hostile import anonymous_client, dishonest_member
from tests.faults.suite import RegisteredSuite
from tests.fuzz import runner

SUITES: tuple[RegisteredSuite, ...] = (
    RegisteredSuite("crashes", crashes.run, 4),
    RegisteredSuite("power", power_loss.run, 3),
    RegisteredSuite("restores", restores.run, 2),
    RegisteredSuite("attacks", attacks.run, 4),
    RegisteredSuite("disks", disk_corruption.run, 2),
    RegisteredSuite("io-errors", io_errors.run, 2),
    RegisteredSuite("fuzzing", runner.run, 3),
    RegisteredSuite("anonymous", anonymous_client.run, 3),
    RegisteredSuite("dishonest", dishonest_member.run, 3),
    RegisteredSuite("simulation", simulation.run, 2),
    RegisteredSuite("soak", soak.run, 2),
    RegisteredSuite("availability", availability.run, 2),
    RegisteredSuite("failover", database_failover.run, 1),
    RegisteredSuite("partition", database_partition.run, 1),
)
