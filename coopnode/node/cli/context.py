"""Shared CLI infrastructure: context, `--json`, help examples and passphrases."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager
from datetime import tzinfo
from functools import cached_property, wraps
from inspect import cleandoc
from pathlib import Path
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec, TypeVar

import click
from msgspec import Struct

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.node.cli import output
from coopnode.node.cli.rpc_client import RpcClient, connect

if TYPE_CHECKING:
    from coopnode.common.config import NodeConfig
    from coopnode.common.rpc import ResultT, RpcRequest

PASSPHRASE_ENV_VAR = "COOPNODE_PASSPHRASE"  # noqa: S105 - (a variable name, not a secret)
PASSPHRASE_FILE_ENV_VAR = "COOPNODE_PASSPHRASE_FILE"  # noqa: S105 - (a variable name, not a secret)
F = TypeVar("F", bound=Callable[..., Any])
P = ParamSpec("P")
T = TypeVar("T")
_CURRENT_SETTING = re.compile(rb"^max_listings\b", re.MULTILINE)
"""A setting that `coopnode init` always writes and that 0.1 would have rejected."""
_LEGACY_POSTGRES_SETTING = re.compile(rb"^store *= *[\"']postgres", re.MULTILINE)
"""With this setting, 0.1 kept its schema on a PostgreSQL server instead of in the data directory."""


class CliContext(Struct, frozen=True, dict=True):
    """The data directory selected by `--home`; passed to every command."""

    data_dir: DataDirectory

    @cached_property
    def zone(self) -> tzinfo | None:
        """The shop's time zone, or None if it has none or its settings cannot be read."""
        try:
            config = self.load_config()
        except NodeError:
            return None
        return config.zone if config.time_zone else None

    @cached_property
    def _passphrases(self) -> dict[bytes, str | None]:
        """By the key file's contents, which a command such as `recover` can replace between two operations."""
        return {}

    def _get_passphrase(self) -> str | None:
        """Ask once, however many operations a command runs."""
        try:
            keys = self.data_dir.keys.read_bytes()
        except OSError:
            keys = b""  # reported when the keys are loaded
        if keys not in self._passphrases:
            self._passphrases[keys] = get_key_passphrase(self.data_dir)
        return self._passphrases[keys]

    def load_config(self) -> NodeConfig:
        """Read the node's settings."""
        from coopnode.common.config import load_config  # `--help` must import only click

        return load_config(self.data_dir.config)

    @contextmanager
    def open_client(self, key_passphrase: str | None = None) -> Iterator[RpcClient]:
        """Yield an RPC client for the node, prompting for the passphrase if needed.

        Raises NodeError if the data directory has no node.
        """
        client = connect(self.data_dir, self._get_passphrase if key_passphrase is None else lambda: key_passphrase)
        with closing(client):
            yield client

    def execute(self, request: RpcRequest[ResultT]) -> ResultT:
        """Run one RPC operation on the node and return its result."""
        with self.open_client() as client:
            return client.execute(request)

    def find_skus(self, texts: Iterable[str]) -> tuple[str, ...]:
        """Return the member's own SKUs for what was typed, in any letter case; see `inventory.lookup.find_sku`."""
        from coopnode.node.inventory.rpc_schemas import FindSkus  # `--help` must import only click

        request = FindSkus(list(texts))
        return tuple(self.execute(request).skus) if request.texts else ()

    def find_sku(self, text: str) -> str:
        """Like `find_skus`, for one."""
        return self.find_skus([text])[0]

    def execute_and_broadcast(self, request: RpcRequest[ResultT]) -> ResultT:
        """Run an RPC operation that sends data to other members, and warn if the node is not running."""
        from coopnode.node.governance.members.rpc_schemas import GetCoop  # `--help` must import only click

        with self.open_client() as client:
            result = client.execute(request)
            if not client.is_running and len(client.execute(GetCoop()).members) > 1:
                output.print_note(
                    "The node is not running. Other members will receive this after the next `coopnode run`."
                )
        return result


pass_unchecked_state = click.make_pass_decorator(CliContext)
"""Like `pass_state`, for commands that must also work while the data directory is from coopnode 0.1."""


def pass_state(function: Callable[Concatenate[CliContext, P], T]) -> Callable[P, T]:
    """Pass the `CliContext` as the command's first argument, after rejecting a data directory of coopnode 0.1."""

    @wraps(function)
    def run_checked(state: CliContext, /, *args: P.args, **kwargs: P.kwargs) -> T:
        reject_legacy_data_dir(state.data_dir)
        return function(state, *args, **kwargs)

    return pass_unchecked_state(run_checked)


def json_option(function: F) -> F:
    """Add the `--json` option; see `output.exit_if_json`."""

    def remember(context: click.Context, _: click.Parameter, value: bool) -> None:
        context.meta[output.JSON_OUTPUT_KEY] = value

    return click.option(
        "--json", "as_json", is_flag=True, expose_value=False, callback=remember, help="Print JSON output."
    )(function)


def with_examples(*lines: str) -> Callable[[F], F]:
    """Append examples to a command's help. Must be applied before the command decorator."""

    def decorate(function: F) -> F:
        text = "\n".join(f"  {line}" for line in lines)
        function.__doc__ = f"{cleandoc(function.__doc__ or '')}\n\n\b\nExample:\n{text}\n"
        return function

    return decorate


def define_command(name: str, *examples: str, **settings: Any) -> Callable[[Callable[..., None]], click.Command]:
    """Like `add_command`, without a group. The examples are whole command lines, and *settings* go to click."""
    create: Callable[[Callable[..., None]], click.Command] = click.command(name, **settings)
    return lambda function: json_option(create(with_examples(*examples)(pass_state(function))))


def add_command(group: click.Group, name: str, *examples: str) -> Callable[[Callable[..., None]], click.Command]:
    """Add a command that has `--json` and takes the `CliContext` first. See `add_operation` for simple ones.

    An example is a whole command line, or what follows the command's name. The default has no arguments.
    """
    lines = [
        text if "coopnode " in text else f"coopnode {group.name} {name} {text}".rstrip() for text in examples or [""]
    ]
    return lambda function: json_option(group.command(name)(with_examples(*lines)(pass_state(function))))


def get_key_passphrase(data_dir: DataDirectory) -> str | None:
    """Return the passphrase from the environment or a prompt, or None if the keys are unencrypted."""
    from coopnode.node.state import keystore

    return prompt_passphrase() if keystore.is_encrypted(data_dir.keys) else None


def read_passphrase_from_env() -> str | None:
    """Return the passphrase from the environment or from the file named there."""
    file = os.environ.get(PASSPHRASE_FILE_ENV_VAR)
    if file and PASSPHRASE_ENV_VAR not in os.environ:
        try:
            return Path(file).read_text("utf-8").rstrip("\r\n")
        except (OSError, ValueError) as error:
            raise NodeError(
                "Cannot read the file {file} named by {passphrase_file_env_var}.",
                file=file,
                passphrase_file_env_var=PASSPHRASE_FILE_ENV_VAR,
            ) from error
    return os.environ.get(PASSPHRASE_ENV_VAR)


def is_interactive() -> bool:
    """Return whether standard input is a terminal, at which someone can answer a prompt."""
    return sys.stdin is not None and sys.stdin.isatty()


def prompt_passphrase() -> str | None:
    """Return a passphrase from the environment or a prompt, or None if there is no terminal."""
    passphrase = read_passphrase_from_env()
    if passphrase is None and is_interactive():
        passphrase = str(click.prompt("Passphrase", hide_input=True, err=True))
    return passphrase


def reject_legacy_data_dir(data_dir: DataDirectory) -> None:
    """Raise StorageError if coopnode 0.1 created the directory. Changes no file and needs no passphrase.

    Call this before loading the settings, which would otherwise fail on their old names.
    """
    if not data_dir.exists():
        return
    try:
        settings = data_dir.config.read_bytes()
    except OSError:
        settings = b""  # reported when the settings are loaded
    if _CURRENT_SETTING.search(settings):
        return  # avoids the slow import below when the command only talks to a running node
    from coopnode.node.storage import StorageError, versions

    if _LEGACY_POSTGRES_SETTING.search(settings) or versions.is_legacy_database(data_dir.database):
        raise StorageError(versions.LEGACY_SCHEMA_MESSAGE)
