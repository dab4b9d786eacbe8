"""The `coopnode service` commands: run the node as a systemd service.

Never modifies keys, data or a unit file written by someone else.
"""

from __future__ import annotations

import os
import pwd
import re
import shlex
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import click
from click.core import ParameterSource

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.cli import output
from coopnode.node.cli.commands.run import print_setup_links
from coopnode.node.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.node.runtime.control_client import SocketRpcClient

if TYPE_CHECKING:
    from coopnode.modules.systemd.units import ServiceDefinition

DEFAULT_ACCOUNT = "coopnode"
SYSTEMD_RUNTIME_DIR = Path("/run/systemd/system")
"""Exists if the machine was booted with systemd; see sd_booted(3)."""
SYSTEM_UNIT_DIR = Path("/etc/systemd/system")
SYSTEM_DATA_DIR = Path("/var/lib")
_NAME_PATTERN = re.compile(r"[A-Za-z0-9_-]{1,60}")


@dataclass(frozen=True, slots=True)
class SystemdUnit:
    """A systemd unit: a system unit when run as root, otherwise a user unit."""

    name: str
    is_system: bool

    @property
    def path(self) -> Path:
        """The path of the unit file."""
        user_dir = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config") / "systemd" / "user"
        return (SYSTEM_UNIT_DIR if self.is_system else user_dir) / f"{self.name}.service"

    def build_command(self, *args: str) -> list[str]:
        """Return the arguments of a systemctl command."""
        return ["systemctl", *([] if self.is_system else ["--user"]), *args]

    def get_state(self) -> str:
        """Return the unit's state, such as active, inactive or failed; `unknown` without systemd."""
        if not SYSTEMD_RUNTIME_DIR.is_dir():
            return "unknown"
        result = subprocess.run(self.build_command("is-active", self.name), capture_output=True, text=True, check=False)  # noqa: S603
        return result.stdout.strip() or "unknown"

    def is_installed(self) -> bool:
        """Return whether the unit file exists. Raises NodeError if `coopnode service` did not write it."""
        from coopnode.modules.systemd.units import UNIT_HEADER

        try:
            text = self.path.read_text("utf-8")
        except FileNotFoundError:
            return False
        if not text.startswith(UNIT_HEADER):
            raise NodeError(
                "{path} was not written by `coopnode service`. Choose another name with --name.", path=self.path
            )
        return True


def _parse_unit_name(_context: click.Context, _option: click.Parameter, name: str) -> SystemdUnit:
    if not _NAME_PATTERN.fullmatch(name):
        raise InvalidInputError("A service name must consist of 1 to 60 letters, digits, '-' or '_'.")
    return SystemdUnit(name, os.geteuid() == 0)


name_option = click.option(
    "--name", "unit", default="coopnode", callback=_parse_unit_name, help="Service name. Default: coopnode."
)


@click.group()
@with_examples("coopnode service install", "coopnode service show")
def service() -> None:
    """Run this node as a systemd service.

    When installed as root, it runs under a dedicated account that can only write to the data directory. Otherwise it
    runs as you.
    """


@service.command()
@name_option
@click.option("--user", "account", help="As root: the account to run under. Default: coopnode, created if missing.")
@click.option(
    "--passphrase-file",
    type=click.Path(path_type=Path, dir_okay=False, exists=True, resolve_path=True),
    help="File containing the passphrase for encrypted keys.",
)
@click.option("--print", "print_only", is_flag=True, help="Print the unit without installing it.")
@with_examples(
    "coopnode service install --print", "coopnode service install --passphrase-file /etc/coopnode/passphrase"
)
@pass_state
def install(
    state: CliContext, unit: SystemdUnit, account: str | None, passphrase_file: Path | None, *, print_only: bool
) -> None:
    """Install the service and start it now and at boot."""
    from coopnode.modules.systemd.units import ServiceDefinition

    if account is not None and not unit.is_system:
        raise InvalidInputError("Only root can use --user. Without it, the node runs as you.")
    account = (account or DEFAULT_ACCOUNT) if unit.is_system else None
    data_dir = _resolve_data_dir(state, unit, account)
    definition = ServiceDefinition(_get_program(), data_dir.path.absolute(), account, passphrase_file)
    if print_only:
        click.echo(definition.render_unit(), nl=False)
        return
    _check_installable(unit, data_dir, definition)
    if account is not None:
        _prepare_account(account, data_dir)
    unit.path.parent.mkdir(parents=True, exist_ok=True)
    unit.path.write_text(definition.render_unit(), "utf-8")
    output.print_line(f"Wrote {unit.path}.")
    _run_command(unit.build_command("daemon-reload"))
    _run_command(unit.build_command("enable", unit.name))
    if not unit.is_system:
        _enable_linger()
    if not data_dir.path.exists():
        data_dir.create()
    _run_command(unit.build_command("restart", unit.name))
    output.print_line("The node is running and will start at boot.")
    print_setup_links(data_dir)
    output.print_line(f"Log: {_format_log_command(unit)}")
    if account is not None:
        output.print_line(f"To run commands: {format_command_as_account(account, data_dir, 'status')}")


@service.command()
@name_option
@with_examples("coopnode service remove")
def remove(unit: SystemdUnit) -> None:
    """Stop and remove the service, keeping data and account."""
    if not unit.is_installed():
        raise NodeError("There is no service '{name}' ({path}).", name=unit.name, path=unit.path)
    if SYSTEMD_RUNTIME_DIR.is_dir():
        _run_command(unit.build_command("disable", "--now", unit.name))
    unit.path.unlink()
    if SYSTEMD_RUNTIME_DIR.is_dir():
        _run_command(unit.build_command("daemon-reload"))
    output.print_line(f"Removed {unit.path}. The data directory is unchanged.")


@service.command("show")
@name_option
@json_option
@with_examples("coopnode service show")
def show_service(unit: SystemdUnit) -> None:
    """Show the service's state and unit file."""
    installed = unit.is_installed()
    state = unit.get_state() if installed else "missing"
    output.exit_if_json({"name": unit.name, "unit": str(unit.path), "state": state})
    if not installed:
        output.print_line(f"There is no service '{unit.name}'. Create it with `coopnode service install`.")
        return
    output.print_line(f"{unit.path}: {state}")
    output.print_line(f"Log: {_format_log_command(unit)}")
    output.print_line("")
    output.print_line(unit.path.read_text("utf-8").rstrip())


# Helpers


def format_command_as_account(account: str | None, data_dir: DataDirectory, *args: str) -> str:
    """Format a shell command that runs `coopnode` on this node as the service account."""
    command = shlex.join([*_get_program(), "--home", str(data_dir.path), *args])
    return command if account is None else f"sudo -u {account} {command}"


def _resolve_data_dir(state: CliContext, unit: SystemdUnit, account: str | None) -> DataDirectory:
    """Return the data directory given by `--home`, or the account's default."""
    is_explicit = click.get_current_context().find_root().get_parameter_source("home") is not ParameterSource.DEFAULT
    if is_explicit or account is None:
        return state.data_dir
    if account == DEFAULT_ACCOUNT:
        return DataDirectory(SYSTEM_DATA_DIR / unit.name)
    return DataDirectory(Path(_get_passwd_entry(account).pw_dir) / ".local" / "share" / "coopnode")


def _get_program() -> tuple[str, ...]:
    """Return the command that starts `coopnode`, independent of PATH."""
    script = Path(sys.executable).with_name("coopnode")
    return (str(script),) if script.exists() else (sys.executable, "-m", "coopnode")


def _check_installable(unit: SystemdUnit, data_dir: DataDirectory, definition: ServiceDefinition) -> None:
    """Raise NodeError if the service would not be able to run."""
    from coopnode.node.state import keystore

    if not SYSTEMD_RUNTIME_DIR.is_dir() or shutil.which("systemctl") is None:
        line = f"@reboot {shlex.join([*definition.program, '--home', str(definition.home), 'run'])}"
        raise NodeError(
            "This machine does not use systemd, so nothing was changed. Start the node with your init system, "
            "or add this line with `crontab -e`: {line}",
            line=line,
        )
    unit.is_installed()
    if data_dir.exists() and definition.passphrase_file is None and keystore.is_encrypted(data_dir.keys):
        raise NodeError("The keys are encrypted and a service cannot prompt for the passphrase. Use --passphrase-file.")
    if SocketRpcClient.find(data_dir) is not None and unit.get_state() != "active":
        raise NodeError("The node is already running outside this service. Stop it first: `coopnode stop`.")
    private_dir = _find_private_parent(Path(definition.program[0])) if definition.account == DEFAULT_ACCOUNT else None
    if private_dir is not None:
        raise NodeError(
            "coopnode is installed in {private_dir}, which the account '{default_account}' cannot access. "
            "Install it system-wide, for example in /opt/coopnode, or use --user.",
            private_dir=private_dir,
            default_account=DEFAULT_ACCOUNT,
        )


def _find_private_parent(program: Path) -> Path | None:
    """Return a parent directory of the program that other users cannot traverse, if any."""
    parents = {*program.absolute().parents, *program.resolve().parents, *Path(sys.executable).resolve().parents}
    return next((parent for parent in sorted(parents) if not parent.stat().st_mode & 0o001), None)


def _get_passwd_entry(account: str) -> pwd.struct_passwd:
    try:
        return pwd.getpwnam(account)
    except KeyError as error:
        raise NodeError("The account '{account}' does not exist.", account=account) from error


def _prepare_account(account: str, data_dir: DataDirectory) -> None:
    """Ensure that the service's Unix account and data directory exist. Only the default account is created.

    Raises NodeError if the account does not own the directory.
    """
    try:
        entry = _get_passwd_entry(account)
    except NodeError:
        if account != DEFAULT_ACCOUNT:
            raise
        options = ["--system", "--user-group", "--no-create-home", "--home-dir", str(data_dir.path)]
        _run_command(["useradd", *options, "--shell", "/usr/sbin/nologin", account])
        output.print_line(f"Created the account '{account}' with login disabled.")
        entry = _get_passwd_entry(account)
    if not data_dir.path.exists():
        data_dir.create()
        os.chown(data_dir.path, entry.pw_uid, entry.pw_gid)
    owner = data_dir.path.stat().st_uid
    if owner != entry.pw_uid:
        raise NodeError(
            "{path} is not owned by '{account}'. Run `chown -R {account}: {quoted_path}`, or pass its owner "
            "with --user.",
            path=data_dir.path,
            account=account,
            quoted_path=shlex.quote(str(data_dir.path)),
        )


def _enable_linger() -> None:
    """Let this user's services run without a login session."""
    try:
        _run_command(["loginctl", "enable-linger"])
    except NodeError:
        output.print_note(
            "The service only runs while you are logged in. To change that: sudo loginctl enable-linger $USER"
        )


def _format_log_command(unit: SystemdUnit) -> str:
    return f"journalctl {'' if unit.is_system else '--user '}-u {unit.name}"


def _run_command(args: list[str]) -> None:
    """Run a system command. Raises NodeError with its error output on failure."""
    try:
        result = subprocess.run(args, capture_output=True, text=True, check=False)  # noqa: S603 - (arguments are not user input)
    except OSError as error:
        raise NodeError("Cannot run `{args}`: {reason}.", args=shlex.join(args), reason=error.strerror) from error
    if result.returncode:
        output = " ".join(result.stderr.split()) or f"exit code {result.returncode}"
        raise NodeError("`{args}` failed: {output}", args=shlex.join(args), output=output)
