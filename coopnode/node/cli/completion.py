"""Shell completion of the values that only the node knows, chosen by the name of the parameter."""

from __future__ import annotations

import os
import re
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import click
from click.shell_completion import CompletionItem

from coopnode.common.data_dir import DataDirectory, get_default_data_dir
from coopnode.common.features import Providers
from coopnode.common.safe_text import sanitize_text
from coopnode.node.cli.commands.vote_output import SHORT_ID_LENGTH
from coopnode.node.cli.context import read_passphrase_from_env
from coopnode.node.cli.rpc_client import RpcClient, connect_at_once
from coopnode.node.governance.members.rpc_schemas import GetRoster
from coopnode.node.governance.rpc_schemas import ListProposals
from coopnode.node.inventory.rpc_schemas import ListInventory

COMPLETIONS = Providers[Callable[[RpcClient, str], dict[str, str]]]("completions")
"""By the name of a command's parameter, lists its values with their descriptions, given what has been typed."""
_ESCAPED = re.compile(r"[^\w@%+=:,./-]")


def complete_value(context: click.Context, parameter: click.Parameter, typed: str) -> list[CompletionItem]:
    """Return a parameter's values that start with *typed*. Never waits or prompts, and returns none on an error."""
    names = (name.strip("[].").lower().removesuffix("s") for name in (parameter.metavar, parameter.name) if name)
    list_values = next(filter(None, map(COMPLETIONS.find, names)), None)
    # The shell passes the words as they were typed. `Path.expanduser` would raise for an unknown user.
    home = os.path.expandvars(context.find_root().params["home"] or get_default_data_dir())
    data_dir = DataDirectory(Path(os.path.expanduser(home)).absolute())  # noqa: PTH111
    if list_values is None or not data_dir.exists():
        return []
    try:
        with closing(connect_at_once(data_dir, read_passphrase_from_env)) as client:
            values = list_values(client, typed)
    except Exception:  # A traceback would garble the command line. The command itself will report the error.
        return []
    return [
        CompletionItem(_escape(value), help=sanitize_text(description))
        for value, description in values.items()
        if value.isprintable() and value.casefold().startswith(typed.casefold())
    ]


def _escape(value: str) -> str:
    """Bash inserts a value as it is, so another member's name could become a command. Other shells quote it."""
    if os.environ.get("_COOPNODE_COMPLETE") != "bash_complete":
        return value
    # Click's script uses `read` without -r, which removes one level of backslashes.
    return _ESCAPED.sub(r"\\\g<0>", value).replace("\\", "\\\\")


def list_skus(client: RpcClient, typed: str) -> dict[str, str]:
    """Return the member's own SKUs with their titles."""
    return {item.sku: item.title for item in client.execute(ListInventory(text=typed)).listings}


def list_proposals(client: RpcClient, typed: str) -> dict[str, str]:
    """Return the short IDs of all proposals with their titles."""
    return {entry.id[:SHORT_ID_LENGTH]: entry.title for entry in client.execute(ListProposals()).proposals}


def list_members(client: RpcClient, typed: str) -> dict[str, str]:
    """Return the members' names with their status."""
    return {entry.name: entry.status for entry in client.execute(GetRoster()).members}
