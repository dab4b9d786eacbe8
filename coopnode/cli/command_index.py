"""The top-level commands by topic.

A command's module is imported on first use, so `coopnode --help` imports none of them and a command imports only its
own. To add a top-level command, add it to its feature's manifest.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from inspect import cleandoc

import click

from coopnode.common.features import list_manifests

_OWNERS = {name: manifest for manifest in list_manifests() for name in manifest.commands}
ENTRIES = {name: manifest.commands[name] for name, manifest in _OWNERS.items()}
TOPICS = {
    topic: [name for name, entry in ENTRIES.items() if entry.topic == topic]
    for topic in dict.fromkeys(entry.topic for entry in ENTRIES.values())
}
EVERYDAY_COMMANDS = {
    "Daily work": ("stock", "order", "vote", "search", "treasury", "login"),
    "Setting up": ("init", "coop", "profile", "shipping", "payment", "feature", "demo"),
    "Running the node": ("run", "stop", "status", "config", "backup", "doctor"),
}
"""What `coopnode --help` lists. `coopnode help --all` lists `TOPICS`."""


class LazyCommands(Mapping[str, click.Command]):
    """Maps names to top-level commands, importing each on access."""

    def __getitem__(self, name: str) -> click.Command:
        command: click.Command = _OWNERS[name].load(ENTRIES[name].target)
        _set_short_help(command)
        return command

    def __iter__(self) -> Iterator[str]:
        return iter(ENTRIES)

    def __len__(self) -> int:
        return len(ENTRIES)


def _set_short_help(command: click.Command) -> None:
    # Click truncates a summary that it derives itself, but wraps an explicit one.
    command.short_help = " ".join(cleandoc(command.help or "").partition("\n\n")[0].split())
    if isinstance(command, click.Group):
        for subcommand in command.commands.values():
            _set_short_help(subcommand)
