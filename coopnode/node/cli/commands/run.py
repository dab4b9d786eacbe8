"""The `coopnode run`, `stop` and `restart` commands."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import click

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.common.features import Providers
from coopnode.common.garbage_collector import loading_modules
from coopnode.node.cli import output
from coopnode.node.cli.context import (
    PASSPHRASE_ENV_VAR,
    CliContext,
    define_command,
    get_key_passphrase,
    pass_state,
    read_passphrase_from_env,
    with_examples,
)
from coopnode.node.cli.rpc_client import POLL_INTERVAL_S, connect
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.rpc_schemas import RestartNode, StopNode

if TYPE_CHECKING:
    from coopnode.common.config import NodeConfig
    from coopnode.node.runtime.node_runtime import NodeRuntime
    from coopnode.node.server.listener import PublicListener

STOP_TIMEOUT_S = 60.0
SETUP = Providers[Callable[[DataDirectory, "NodeConfig", str | None, Callable[[], None]], "PublicListener | None"]](
    "setup"
)
"""Sets up a new node in the browser."""


@click.command()
@click.option("--host", help="Listen address. Overrides the setting.")
@click.option("--port", type=click.IntRange(0, 65535), help="Listen port; 0 picks a free one. Overrides the setting.")
@click.option(
    "--port-mapping",
    type=click.Choice(["on", "off"]),
    help="Have the router open a port for other members. Overrides the setting.",
)
@click.option("--detach", "-d", is_flag=True, help="Run in the background, and return once the node is ready.")
@click.option("--with-stdin", is_flag=True, help="Stop when standard input closes. For use by parent processes.")
@click.option("--verbose", is_flag=True, help="Log at debug level. Overrides 'log_level'.")
@with_examples("coopnode run --port 8420", "coopnode run --detach")
@pass_state
def run(
    state: CliContext,
    host: str | None,
    port: int | None,
    port_mapping: str | None,
    *,
    detach: bool,
    with_stdin: bool,
    verbose: bool,
) -> None:
    """Run the node until Ctrl-C or `coopnode stop`.

    On a new machine, this prints a link to the setup wizard and starts the node once you have finished it.
    """
    from coopnode.common import config as config_module
    from coopnode.common import logging

    data_dir = state.data_dir
    options: dict[str, Any] = {"host": host or None, "port": port, "port_mapping": port_mapping}
    overrides = {name: value for name, value in options.items() if value is not None}
    config = replace(config_module.load_config(data_dir.config), **overrides)
    if detach and with_stdin:
        raise click.UsageError("Choose either --detach or --with-stdin.")
    if detach:
        arguments = [f"--{name.replace('_', '-')}={value}" for name, value in overrides.items()]
        url = _start_in_background(data_dir, [*arguments, "--verbose"] if verbose else arguments)
        output.print_line(f"The node of '{config.name}' is running: {url}")
        output.print_note(f"Stop it with `coopnode stop`. Its log is {data_dir.log}.")
        return
    logging.configure_logging(config.log_format, "debug" if verbose else config.log_level)
    if data_dir.exists() or data_dir.is_restoring or with_stdin:
        handover = _run_node(data_dir, overrides, with_stdin=with_stdin)
    else:
        handover = _run_setup(data_dir, config)
    if handover is not None:
        output.print_note("Restarting the node.")
        handover.exec_restart()
    output.print_note("The node has stopped.")


def _start_in_background(data_dir: DataDirectory, arguments: list[str]) -> str:
    """Start `coopnode run` apart from this terminal and return the node's URL. Raises NodeError if it exits."""
    data_dir.check_exists()
    if SocketRpcClient.find(data_dir) is not None:
        raise NodeError("The node in {path} is already running. See `coopnode status`.", path=data_dir.path)
    data_dir.lock().release()  # or the log of a node that is starting would be lost
    environment = dict(os.environ)
    if read_passphrase_from_env() is None and (passphrase := get_key_passphrase(data_dir)):
        environment[PASSPHRASE_ENV_VAR] = passphrase
    # -P: never import code from the working directory.
    command = [sys.executable, "-P", "-m", "coopnode", "--home", str(data_dir.path), "run", *arguments]
    with suppress(FileNotFoundError):  # It may say why the node stopped.
        data_dir.log.replace(data_dir.log.with_suffix(".log.1"))
    with data_dir.log.open("wb") as log:
        process = subprocess.Popen(  # noqa: S603 - (this program)
            command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment, start_new_session=True
        )
    while (client := SocketRpcClient.find(data_dir)) is None:
        if process.poll() is not None:
            last_line = data_dir.log.read_text("utf-8", "replace").strip().rpartition("\n")[2]
            raise NodeError("The node did not start. {reason}", reason=last_line.removeprefix("Error: "))
        time.sleep(POLL_INTERVAL_S)
    return client.runtime_info.url


def _run_node(data_dir: DataDirectory, overrides: dict[str, Any], *, with_stdin: bool) -> PublicListener | None:
    """Run the node. If settings from the browser keep it from starting, run it with the previous ones."""
    with loading_modules():
        import asyncio

        from coopnode.common import config as config_module
        from coopnode.node.cli.rpc_local import LocalRpcClient
        from coopnode.node.runtime.settings import revert_trial
        from coopnode.node.server.app import serve

    client = connect(data_dir, lambda: _prepare_start(data_dir))
    if not isinstance(client, LocalRpcClient):
        raise NodeError("The node in {path} is already running. See `coopnode status`.", path=data_dir.path)
    context = client.context
    context.config = replace(context.config, **overrides)
    try:
        data_dir.setup_draft.unlink(missing_ok=True)  # it holds the recovery key, and a crash may have left it
        if with_stdin:
            threading.Thread(target=stop_on_stdin_eof, name="stdin", daemon=True).start()
        elif context.config.port_mapping == "ask" and not context.config.public_url and _can_prompt():
            context.config = replace(context.config, port_mapping=_ask_about_port_mapping(context.config))
            config_module.update_setting(data_dir.config, "port_mapping", context.config.port_mapping)
        return asyncio.run(serve(context, overridden=overrides, on_ready=_report_ready))
    except NodeError as error:
        if not revert_trial(data_dir):
            raise
        output.print_note(f"{error} Starting again with the previous settings.")
    finally:
        client.close()
    return _run_node(data_dir, overrides, with_stdin=with_stdin)


def _prepare_start(data_dir: DataDirectory) -> str | None:
    """Return the passphrase of the keys, after noting whether the data directory is a copy."""
    from coopnode.common.config import list_ignored_settings

    if names := list_ignored_settings(data_dir.config):
        output.print_note(f"These settings of a newer version are kept, but have no effect: {', '.join(names)}.")
    passphrase = get_key_passphrase(data_dir)
    if data_dir.is_duplicate():  # The original may still sell, so go on as after a restore, with new numbers.
        data_dir.high_water.unlink(missing_ok=True)
    data_dir.record_origin()
    return passphrase


def _run_setup(data_dir: DataDirectory, config: NodeConfig) -> PublicListener | None:
    """Serve the setup wizard until it is finished or stopped."""

    def report_ready() -> None:
        print_setup_links(data_dir)
        _notify_ready()

    return SETUP.require("wizard")(data_dir, config, read_passphrase_from_env() or None, report_ready)


def print_setup_links(data_dir: DataDirectory) -> bool:
    """Print the unused link to the setup wizard. Returns False, and prints nothing, if setup is not under way."""
    if data_dir.exists():
        return False
    from coopnode.node.runtime.setup.draft import load_draft

    draft = load_draft(data_dir)
    if draft is None or not draft.links:
        return False
    if output.wants_json():
        output.print_json({"urls": draft.links})
        return True
    output.print_line("To set up your shop, open this link in a browser. It works once; do not share it.")
    for link in draft.links:
        output.print_line(f"    {link}")
    port = urlsplit(draft.urls[0]).port
    output.print_note(f"From another computer, forward the port first: ssh -L {port}:127.0.0.1:{port} THIS_MACHINE")
    return True


def _can_prompt() -> bool:
    """Return whether someone is at the terminal. A background job or a restarting node must not wait for input."""
    try:
        return os.isatty(2) and os.tcgetpgrp(0) == os.getpgrp() and "LISTEN_PID" not in os.environ
    except OSError:  # standard input is not this process's terminal
        return False


def _ask_about_port_mapping(config: NodeConfig) -> str:
    """Ask for consent to open a port, and return the value for the `port_mapping` setting."""
    exposure = (
        "The port serves only other members' nodes; your shop and admin pages stay on this machine."
        if replace(config, port_mapping="on").is_peer_only
        else f"Because 'host' is {config.host}, the port also exposes your shop and the admin login, without HTTPS."
    )
    output.print_note(
        "Other members can connect to this node directly if your router opens a port to the Internet for it while "
        f"it runs. Otherwise they need a relay through a member that is reachable. {exposure} Your answer is saved "
        "as the 'port_mapping' setting."
    )
    return "on" if click.confirm("Ask the router to open a port?", err=True) else "off"


def _report_ready(node: NodeRuntime) -> None:
    output.print_line(f"The node of '{node.context.config.name}' is running: {node.url}")
    _notify_ready()


def _notify_ready() -> None:
    notify_socket = os.environ.get("NOTIFY_SOCKET", "")
    if not notify_socket:
        output.print_note("Stop it with Ctrl-C.")
    with suppress(OSError):  # stdout may be a log file on a full disk
        sys.stdout.flush()
    if notify_socket:  # readiness notification, see sd_notify(3)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
            sock.sendto(b"READY=1", "\0" + notify_socket[1:] if notify_socket.startswith("@") else notify_socket)


def stop_on_stdin_eof() -> None:
    """Block until standard input closes, as it does when the parent exits, and then stop this process."""
    while os.read(0, 4096):
        pass
    os.kill(os.getpid(), signal.SIGTERM)


@define_command("stop", "coopnode stop")
def stop(state: CliContext) -> None:
    """Stop the running node and wait for it to exit."""
    state.data_dir.check_exists()
    client = SocketRpcClient.find(state.data_dir)
    if client is None:
        raise NodeError("No node is running in {path}.", path=state.data_dir.path)
    client.execute(StopNode())
    wait_until_unlocked(state.data_dir)
    output.exit_if_json({"stopped": True})
    output.print_line("The node has stopped.")


@define_command("restart", "coopnode restart")
def restart(state: CliContext) -> None:
    """Restart the node with the current version and settings.

    The port stays open during the restart, so requests are delayed but not refused.
    """
    state.data_dir.check_exists()
    client = SocketRpcClient.find(state.data_dir)
    if client is None:
        raise NodeError("No node is running in {path}. Start it: `coopnode run`.", path=state.data_dir.path)
    state.load_config()  # report invalid settings while the node is still running
    url = restart_node(state.data_dir, client)
    output.exit_if_json({"restarted": True, "url": url})
    output.print_line(f"The node has restarted: {url}")


def restart_node(data_dir: DataDirectory, running: SocketRpcClient) -> str:
    """Restart the running node, wait for it and return its URL. Raises NodeError if it exits instead."""
    pid = running.runtime_info.pid
    previous_mtime_ns = data_dir.runtime_file.stat().st_mtime_ns
    running.execute(RestartNode())
    deadline = time.monotonic() + STOP_TIMEOUT_S
    while time.monotonic() < deadline:
        try:
            os.kill(pid, 0)
            if (
                data_dir.runtime_file.stat().st_mtime_ns != previous_mtime_ns
                and (client := SocketRpcClient.find(data_dir)) is not None
            ):
                return client.runtime_info.url
        except ProcessLookupError:
            raise NodeError("The node stopped and did not restart. See its log for details.") from None
        except FileNotFoundError:
            pass  # still restarting
        time.sleep(0.05)
    raise NodeError("The restart is taking longer than expected. Check `coopnode status`.")


def wait_until_unlocked(data_dir: DataDirectory) -> None:
    """Wait until no process holds the data directory. Raises NodeError on timeout."""
    deadline = time.monotonic() + STOP_TIMEOUT_S
    while True:
        try:
            data_dir.lock().release()
        except NodeError:
            if time.monotonic() > deadline:
                raise
        else:
            return
        time.sleep(0.05)
