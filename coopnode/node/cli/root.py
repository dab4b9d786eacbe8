"""The top-level command group: help by topic, shell completion and error reporting."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Mapping, MutableMapping
from contextlib import contextmanager
from itertools import takewhile
from typing import TYPE_CHECKING, Any, cast

import click

from coopnode.common.garbage_collector import reduce_collections
from coopnode.node.cli.command_index import EVERYDAY_COMMANDS, LazyCommands, find_owners, list_entries, list_topics
from coopnode.node.cli.errors import report_errors
from coopnode.node.cli.replaced_commands import find_replacement

if TYPE_CHECKING:
    from click.shell_completion import CompletionItem

LIST_ALL_KEY = "coopnode.list_all"
"""Set in the context's `meta` to make the help list every command."""
_JSON_KEY = "coopnode.json"


@contextmanager
def _explain_misplaced_json() -> Iterator[None]:
    """Replace click's "No such option" if `--json` was given to a group instead of to its command."""
    try:
        yield
    except click.NoSuchOption as error:
        if error.option_name != "--json" or error.ctx is None or not isinstance(error.ctx.command, click.Group):
            raise
        raise click.UsageError("--json goes after the command, as in `coopnode status --json`.", error.ctx) from error


class RootGroup(click.Group):
    """The `coopnode` command. Its subcommands are listed in the manifests."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.commands = cast("MutableMapping[str, click.Command]", LazyCommands())

    def main(self, *args: Any, **kwargs: Any) -> Any:
        """Run the CLI, replacing characters that the terminal cannot encode."""
        reduce_collections()
        for stream in (sys.stdout, sys.stderr):
            reconfigure = getattr(stream, "reconfigure", None)
            if reconfigure is not None:
                reconfigure(errors="replace")
        return super().main(*args, **kwargs)

    def parse_args(self, context: click.Context, args: list[str]) -> list[str]:
        """Parse the global options, and record whether errors are to be printed as JSON."""
        # `--json` belongs to the subcommand, but a usage error can occur before it is parsed.
        context.meta[_JSON_KEY] = "--json" in takewhile(lambda arg: arg != "--", args)
        with report_errors(as_json=context.meta[_JSON_KEY]), _explain_misplaced_json():
            return super().parse_args(context, args)

    def invoke(self, context: click.Context) -> Any:
        """Run the subcommand, and print errors that the user can correct without a traceback."""
        with report_errors(as_json=context.meta[_JSON_KEY]), _explain_misplaced_json():
            return super().invoke(context)

    def resolve_command(
        self, context: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find the subcommand. For one that an earlier release had, raise a usage error that names its replacement."""
        if not context.resilient_parsing and (message := find_replacement(args)):
            raise click.UsageError(message)
        return super().resolve_command(context, args)

    def format_commands(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """List the everyday commands, or all of them, by topic."""
        topics: Mapping[str, Iterable[str]] = list_topics() if context.meta.get(LIST_ALL_KEY) else EVERYDAY_COMMANDS
        owners = find_owners([name for names in topics.values() for name in names])
        width = max(map(len, owners))
        for topic, names in topics.items():
            installed = [name for name in names if name in owners]  # the shop may be absent
            with formatter.section(topic):
                formatter.write_dl([(name.ljust(width), owners[name].commands[name].summary) for name in installed])
        if topics is EVERYDAY_COMMANDS:
            formatter.write_paragraph()
            formatter.write_text("`coopnode help --all` lists all commands.")

    def shell_complete(self, context: click.Context, incomplete: str) -> list[CompletionItem]:
        """Complete command names and options without importing any command."""
        from click.shell_completion import CompletionItem

        entries = list_entries()
        names = sorted(name for name in entries if name.startswith(incomplete))
        commands = [CompletionItem(name, help=entries[name].summary) for name in names]
        return [*commands, *click.Command.shell_complete(self, context, incomplete)]
