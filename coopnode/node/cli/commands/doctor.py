"""The `coopnode doctor` command: check a node for problems."""

from __future__ import annotations

import os
from datetime import UTC
from typing import TYPE_CHECKING

import click

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.common.i18n import use_zone
from coopnode.node.cli import output
from coopnode.node.cli.context import PASSPHRASE_ENV_VAR, CliContext, define_command
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.rpc_schemas import GetStatus

if TYPE_CHECKING:
    from coopnode.node.runtime.doctor.data_directory_checks import DoctorReport
    from coopnode.node.runtime.doctor.models import CheckResult

CHECK_TIMEOUT_S = 60.0
"""Time limit for the database checks."""
STATUS_LABELS = {"error": "ERROR", "note": "note", "ok": "ok"}
"""Labels by check status, most severe first."""


@define_command("doctor", "coopnode doctor", "coopnode doctor --full")
@click.option("--full", is_flag=True, help="Check the whole database, with no time limit.")
def doctor(state: CliContext, *, full: bool) -> None:
    """Check this node for problems and suggest fixes.

    Changes nothing, and can run while the node is running. Exits with code 1 if a problem is found.
    """
    data_dir = state.data_dir
    if not data_dir.database.exists():
        data_dir.check_exists()
    timeout_s = None if full else CHECK_TIMEOUT_S
    with use_zone(state.zone or UTC):
        report, findings, is_disconnected = _run_checks(data_dir, os.environ.get(PASSPHRASE_ENV_VAR), timeout_s)
    is_healthy = report.is_healthy and not any(finding.status.value == "error" for finding in findings)
    # `repairs` is always empty, and remains for scripts that were written for release 0.3.
    output.exit_if_json({"is_healthy": is_healthy, "repairs": [], "findings": findings}, has_failed=not is_healthy)
    _print_findings(findings, is_healthy=is_healthy, is_disconnected=is_disconnected)
    if not is_healthy:
        raise click.exceptions.Exit(1)


def _run_checks(
    data_dir: DataDirectory, key_passphrase: str | None, timeout_s: float | None
) -> tuple[DoctorReport, list[CheckResult], bool]:
    """Check the data directory, the running node and its reachability.

    The flag tells whether the co-op has other members but none is connected, as when the node is stopped or starting.
    """
    from coopnode.common import config as config_module
    from coopnode.common.environment import Environment
    from coopnode.node.runtime.connectivity.findings import describe_stopped_cut_off
    from coopnode.node.runtime.doctor.data_directory_checks import run_checks
    from coopnode.node.runtime.doctor.models import (
        connectivity_result,
        error_result,
        liveness_result,
        note_result,
        ok_result,
    )
    from coopnode.node.runtime.doctor.network_checks import check_network
    from coopnode.node.state.refusals import RefusalKind

    env = Environment()
    client = SocketRpcClient.find(data_dir)
    report = run_checks(data_dir, env, key_passphrase, timeout_s)
    findings = list(report.results)
    is_disconnected = report.has_other_members
    is_connected = False
    peer_access = None
    if client is None:
        findings.append(note_result("node", "The node is not running.", "Start it with `coopnode run`."))
        findings += report.stored_alerts
        if report.cut_off_since_ms is not None and not report.stored_alerts:
            findings.append(connectivity_result(describe_stopped_cut_off(report.cut_off_since_ms)))
    else:
        try:
            status = client.execute(GetStatus())
        except NodeError as error:
            findings.append(error_result("node", str(error), "Stop it with `coopnode stop`, and start it again."))
        else:
            assert status.runtime is not None
            is_disconnected = status.connectivity.members.state == "connecting"
            is_connected = status.connectivity.members.state == "connected"
            peer_access = status.connectivity.peer_access
            findings.append(ok_result("node", f"The node is running at {status.runtime.url}."))
            for alert in status.alerts:
                is_refusal = alert.code in tuple(RefusalKind)  # a stranger can cause these, so they must not fail
                findings.append(note_result("node", alert.text) if is_refusal else error_result("node", alert.text, ""))
            findings += [error_result("tasks", text, "") for text in status.runtime.stalled_tasks]
            findings += [note_result("node", text) for text in status.runtime.warnings]
            findings += map(connectivity_result, status.connectivity.findings)
            findings += map(liveness_result, status.liveness.findings)
    try:
        config = config_module.load_config(data_dir.config)
    except NodeError:
        return report, findings, is_disconnected  # already reported by the data directory checks
    member_id = None if report.keys is None else report.keys.identity.member_id
    is_confirmed = peer_access is not None and peer_access.state == "direct"
    findings += check_network(
        config,
        member_id,
        report.peer_urls,
        env,
        is_running=client is not None,
        is_confirmed=is_confirmed,
        is_reported=peer_access is not None and peer_access.is_public_url_broken,
        is_connected=is_connected,
    )
    return report, findings, is_disconnected


def _print_findings(findings: list[CheckResult], *, is_healthy: bool, is_disconnected: bool) -> None:
    for finding in sorted(findings, key=lambda finding: list(STATUS_LABELS).index(finding.status.value)):
        output.print_line(f"{STATUS_LABELS[finding.status.value]:5}  {finding.message} {finding.advice}".rstrip())
    if not is_healthy:
        output.print_line("Problems found. See the suggested fixes above.")
    elif any(finding.component == "destinations" for finding in findings):
        output.print_line("The node works, but its recovery is not finished. Run `coopnode recover`.")
    elif is_disconnected:
        output.print_line("This node is not connected to any other member. Check again once it has run for a minute.")
    elif any(finding.component == "reachability" for finding in findings):
        output.print_line("The node works, but buyers or members elsewhere cannot reach it. See the notes above.")
    elif any(finding.component == "backup" and finding.status.value != "ok" for finding in findings):
        output.print_line("The node works, but see the notes on its backup above.")
    else:
        output.print_line("No problems found.")
