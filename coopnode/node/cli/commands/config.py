"""The `coopnode config` commands. They also work before the node is set up and while it is stopped."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import click

from coopnode.common.errors import InvalidInputError
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.governance.members.rpc_schemas import CheckName
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.rpc_schemas import ReloadSettings

if TYPE_CHECKING:
    from coopnode.common.config import NodeConfig

_URL_PASSWORD = re.compile(r"^(?P<user>\w+://[^/:@]*):[^/]*@")
HIDDEN = "(hidden)"


@click.group("config")
@with_examples("coopnode config list", "coopnode config set backup_keep 14")
def config_group() -> None:
    """Show and change this node's settings."""


@add_command(config_group, "list")
def list_settings(state: CliContext) -> None:
    """List all settings. Secrets are never shown."""
    from coopnode.common.config import SETTINGS, is_set_by_environment

    config = state.load_config()
    output.exit_if_json({name: _get_value(config, name) for name in SETTINGS})
    rows = [
        (name, _format_value(config, name), f"{setting.label}{' (from the environment)' * is_set_by_environment(name)}")
        for name, setting in SETTINGS.items()
    ]
    output.print_table(("setting", "value", "description"), rows)


@add_command(config_group, "get", "port")
@click.argument("name")
def get_setting(state: CliContext, name: str) -> None:
    """Print the value of the setting NAME. Secrets are never shown."""
    from coopnode.common.setting_changes import get_definition

    get_definition(name)
    config = state.load_config()
    output.exit_if_json({name: _get_value(config, name)})
    output.print_line(_format_value(config, name))


@add_command(config_group, "set", "backup_keep 14", "email shop@example.org language de")
@click.argument("pairs", nargs=-1, required=True, metavar="NAME VALUE [NAME VALUE]...")
def set_settings(state: CliContext, pairs: tuple[str, ...]) -> None:
    """Change settings, all or none.

    Separate list items with semicolons. Leave out the value of a secret to be prompted for it. A running node applies
    the change at once, or says that it needs a restart.
    """
    from coopnode.common import setting_changes
    from coopnode.common.config import update_settings

    if len(pairs) % 2:
        definition = setting_changes.get_definition(pairs[-1])
        if not definition.is_secret:
            raise InvalidInputError("Give a value for '{name}'. To clear it, use ''.", name=pairs[-1])
        pairs += (click.prompt(str(definition.label), hide_input=True, err=True),)
    try:
        changes = {
            name: setting_changes.parse_setting(name, text) for name, text in zip(pairs[::2], pairs[1::2], strict=True)
        }
        setting_changes.validate_changes(state.data_dir.config, changes)
    except InvalidInputError as error:
        raise InvalidInputError("Cannot set '{name}': {reason}", name=error.field, reason=error) from error
    if "name" in changes and state.data_dir.exists():
        state.execute(CheckName(str(changes["name"])))
    if not state.data_dir.path.exists():
        state.data_dir.create()
    update_settings(state.data_dir.config, changes)
    client = SocketRpcClient.find(state.data_dir)
    pending = [] if client is None else client.execute(ReloadSettings()).needs_restart
    output.exit_if_json({"changed": list(changes), "needs_restart": pending})
    if pending:
        output.print_line(f"Saved. Run `coopnode restart` to apply: {', '.join(pending)}.")
    else:
        output.print_line("Saved." if client is None else "Saved and applied.")


def _get_value(config: NodeConfig, name: str) -> object:
    from coopnode.common.config import SETTINGS

    value = getattr(config, name)
    if value and SETTINGS[name].is_secret:
        return HIDDEN
    return _URL_PASSWORD.sub(rf"\g<user>:{HIDDEN}@", value) if isinstance(value, str) else value


def _format_value(config: NodeConfig, name: str) -> str:
    from coopnode.common.setting_changes import format_setting

    value = getattr(config, name)
    shown = _get_value(config, name)
    return format_setting(name, value) if shown == value else str(shown)
