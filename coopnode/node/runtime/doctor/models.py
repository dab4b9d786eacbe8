"""Result types for the checks of `coopnode doctor`."""

from __future__ import annotations

from enum import Enum

from msgspec import Struct

from coopnode.node.runtime.backups.models import BackupFinding
from coopnode.node.runtime.connectivity.models import LIMITED_STATES, ConnectivityFinding
from coopnode.node.runtime.liveness.models import LivenessFinding


class CheckStatus(Enum):
    """The severity of a check result."""

    OK = "ok"
    NOTE = "note"
    """Informational; no action is required."""
    ERROR = "error"


class CheckResult(Struct, frozen=True):
    """The result of one check, with a message for the operator."""

    component: str
    """What was checked, such as `keys` or `database`."""
    status: CheckStatus
    message: str
    advice: str = ""
    """What the operator should do next."""
    is_repairable: bool = False
    """Whether `coopnode recover` fixes the problem."""


def ok_result(component: str, message: str) -> CheckResult:
    """Return a passing result."""
    return CheckResult(component, CheckStatus.OK, message)


def note_result(component: str, message: str, advice: str = "") -> CheckResult:
    """Return an informational result."""
    return CheckResult(component, CheckStatus.NOTE, message, advice)


def finding_result(component: str, finding: ConnectivityFinding | BackupFinding) -> CheckResult:
    """Return a finding of one of the node's reports as a result."""
    return CheckResult(component, CheckStatus(finding.severity), str(finding.text), str(finding.advice or ""))


def liveness_result(finding: LivenessFinding) -> CheckResult:
    """Return a finding about decisions as a result. Its text already says what to do."""
    return CheckResult("decisions", CheckStatus(finding.severity), str(finding.text), "")


def connectivity_result(finding: ConnectivityFinding) -> CheckResult:
    """Return a finding of the connectivity report as a result."""
    return finding_result("reachability" if finding.code in LIMITED_STATES else "connectivity", finding)


def error_result(component: str, message: str, advice: str, *, is_repairable: bool = False) -> CheckResult:
    """Return a failing result with advice."""
    return CheckResult(component, CheckStatus.ERROR, message, advice, is_repairable)
