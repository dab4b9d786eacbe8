"""Commands of earlier releases that no longer exist, and what to use instead."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

REPLACED_COMMANDS: Mapping[str, str] = {
    "publish": "A node now publishes its changes at once, without waiting for other members.",
    "coop accept-reconvening": "Use `coopnode coop continue`.",
    "coop reconvene": "Use `coopnode coop continue`.",
    "coop successor create": "Use `coopnode coop continue`.",
    "coop successor join": "Use `coopnode coop continue INVITATION`.",
    "coop rewind": "Use `coopnode recover`.",
    "doctor --repair": "Use `coopnode recover`.",
    "key recover": "Use `coopnode recover` with --from and --member.",
    "simulate": "Run `python -m benchmarks.simulator` in a checkout of the source code.",
    "takeover": "Use `coopnode recover`.",
}
"""Advice by old command line. A key is a command's words, optionally followed by the option that was removed."""


def find_replacement(args: Sequence[str]) -> str | None:
    """Return a message that names the replacement if *args*, the words after `coopnode`, use a removed command."""
    for old, advice in REPLACED_COMMANDS.items():
        command, _, option = old.partition(" --")
        words = command.split()
        if list(args[: len(words)]) == words and (not option or f"--{option}" in args):
            return f"`coopnode {old}` no longer exists. {advice}"
    return None
