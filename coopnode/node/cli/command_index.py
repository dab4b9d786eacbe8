"""The top-level commands by topic.

A command's module is imported on first use, so `coopnode --help` imports none of them and a command imports only its
own. To add a top-level command, add it to its feature's manifest.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from inspect import cleandoc
from typing import TYPE_CHECKING

import click

from coopnode.common.features import Command, Manifest, iter_manifests, list_manifests

if TYPE_CHECKING:
    from click.shell_completion import CompletionItem

EVERYDAY_COMMANDS = {
    "Daily work": ("stock", "order", "vote", "search", "treasury", "login"),
    "Setting up": ("init", "coop", "profile", "shipping", "payment", "feature", "demo"),
    "Running the node": ("run", "stop", "status", "config", "backup", "doctor", "recover"),
}
"""What `coopnode --help` lists."""


def find_owners(names: Collection[str]) -> dict[str, Manifest]:
    """Return the manifest of each command that exists. Stops early, since reading all would slow down every command."""
    owners: dict[str, Manifest] = {}
    for manifest in iter_manifests():
        owners |= {name: manifest for name in names if name in manifest.commands}
        if len(owners) == len(names):
            break
    return owners


def list_entries() -> dict[str, Command]:
    """Return all commands by name."""
    return {name: entry for manifest in list_manifests() for name, entry in manifest.commands.items()}


def list_topics() -> dict[str, list[str]]:
    """Return the names of all commands by topic, for `coopnode help --all`."""
    topics: dict[str, list[str]] = {}
    for name, entry in list_entries().items():
        topics.setdefault(entry.topic, []).append(name)
    return topics


class LazyCommands(Mapping[str, click.Command]):
    """Maps names to top-level commands, importing each on access."""

    def __getitem__(self, name: str) -> click.Command:
        candidates = (manifest for manifest in iter_manifests(f'"{name}": Command(') if name in manifest.commands)
        owner = next(candidates, None) or find_owners([name])[name]
        command: click.Command = owner.load(owner.commands[name].target)
        _finish_command(command)
        return command

    def __iter__(self) -> Iterator[str]:
        return iter(list_entries())

    def __len__(self) -> int:
        return len(list_entries())


def add_subcommands(group: click.Group) -> None:
    """Add the `subcommands` that other features declare for a group, importing no further manifest."""
    prefix = f"{group.name} "
    for manifest in iter_manifests(f'"{prefix}'):
        for name, target in manifest.subcommands.items():
            if name.startswith(prefix):
                group.add_command(manifest.load(target))


class _CompletedText(click.types.StringParamType):
    def shell_complete(
        self, context: click.Context, parameter: click.Parameter, incomplete: str
    ) -> list[CompletionItem]:
        from coopnode.node.cli.completion import complete_value

        return complete_value(context, parameter, incomplete)


def _finish_command(command: click.Command) -> None:
    # Click truncates a summary that it derives itself, but wraps an explicit one.
    command.short_help = " ".join(cleandoc(command.help or "").partition("\n\n")[0].split())
    for parameter in command.params:
        if parameter.type is click.STRING:
            parameter.type = _CompletedText()
    if isinstance(command, click.Group):
        for subcommand in command.commands.values():
            _finish_command(subcommand)
