"""The last step of a recovery in the terminal: the owner keeps or removes each paused address, account and login."""

from __future__ import annotations

from collections.abc import Sequence

import click

from coopnode.common.data_dir import DataDirectory
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, is_interactive
from coopnode.node.runtime.recovery.rpc_schemas import (
    ConfirmDestinations,
    DestinationView,
    ListDestinations,
    NodeAccident,
)

ALL = "all"
_NONE = "none"
_LATER = "later"


def list_unconfirmed(data_dir: DataDirectory) -> list[DestinationView]:
    """Return what awaits confirmation in a data directory, whether or not its node runs."""
    from coopnode.node.runtime.recovery.destinations import may_have_paused_destinations

    # Opening the node may need the passphrase of its keys.
    return (
        CliContext(data_dir).execute(ListDestinations()).destinations if may_have_paused_destinations(data_dir) else []
    )


def apply_options(state: CliContext, keep: Sequence[str], remove: Sequence[str]) -> None:
    """Carry out `--keep` and `--remove`. `ALL` stands for whatever the other option does not name."""
    with state.open_client() as client:
        paused = client.execute(ListDestinations()).destinations
        rest = [view.id for view in paused if view.id not in (*keep, *remove)]
        request = ConfirmDestinations(_expand(keep, rest), _expand(remove, rest))
        client.execute(request)
    for view in paused:
        if view.id in (*request.keep, *request.remove):
            output.print_note(f"{'Kept' if view.id in request.keep else 'Removed'}: {_describe(view)}")


def _expand(key_ids: Sequence[str], rest: Sequence[str]) -> list[str]:
    return [*(key_id for key_id in key_ids if key_id != ALL), *(rest if ALL in key_ids else ())]


def review(data_dir: DataDirectory, *, can_ask: bool = True) -> bool:
    """Print what is paused and, at a terminal, ask which of it to remove. Return whether nothing is paused now."""
    paused = list_unconfirmed(data_dir)
    if not paused:
        return True
    output.print_line()
    output.print_line(
        "Check that these restored entries are yours. Until then, all are paused but shipping, profile, moderation "
        "and some settings:"
    )
    if can_ask and is_interactive():
        output.print_lines(f"{number:3}. {_describe(view)}" for number, view in enumerate(paused, 1))
        if (remove := _ask_what_to_remove(paused)) is not None:
            keep = [view.id for view in paused if view.id not in remove]
            remaining = CliContext(data_dir).execute(ConfirmDestinations(keep, remove)).destinations
            output.print_line(f"Kept {len(keep)} and removed {len(remove)}.")
            return not remaining or review(data_dir)
    else:
        output.print_lines(f"  {view.id}  {_describe(view)}" for view in paused)
    output.print_line(f"The shop sells meanwhile. Run `coopnode recover`, or add `--remove ID` and `--keep {ALL}`.")
    return False


def review_accidents(state: CliContext, accidents: list[NodeAccident], *, can_ask: bool) -> list[NodeAccident]:
    """Like `review`, if one of the accidents calls for it. Return the accidents that are left."""
    others = [accident for accident in accidents if accident.code != "unconfirmed_destinations"]
    if others != accidents and not output.wants_json() and review(state.data_dir, can_ask=can_ask):
        return others
    return accidents


def _ask_what_to_remove(paused: Sequence[DestinationView]) -> list[str] | None:
    """Return the IDs to remove, or None to decide later. There is no default, so that Enter confirms nothing."""
    ids_by_number = {str(number): view.id for number, view in enumerate(paused, 1)}
    question = f"Which are not yours? Type their numbers to remove them and keep the rest, '{_NONE}' or '{_LATER}'"
    while True:
        words = str(click.prompt(question, err=True)).lower().replace(",", " ").split()
        if words == [_LATER]:
            return None
        if words == [_NONE]:
            return []
        if words and ids_by_number.keys() >= set(words):
            return [ids_by_number[word] for word in dict.fromkeys(words)]


def _describe(view: DestinationView) -> str:
    return f"{view.label}: {view.detail}" if view.detail else str(view.label)
