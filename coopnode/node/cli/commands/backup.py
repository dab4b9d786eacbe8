"""The `coopnode backup` and `coopnode restore` commands."""

from __future__ import annotations

import os
import shlex
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click
from msgspec.structs import replace

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.node.cli import output
from coopnode.node.cli.commands import recover_destinations
from coopnode.node.cli.context import (
    PASSPHRASE_ENV_VAR,
    CliContext,
    is_interactive,
    json_option,
    pass_unchecked_state,
    prompt_passphrase,
    reject_legacy_data_dir,
    with_examples,
)
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.rpc_schemas import CopyShop, ExportHeldBackup, VerifyRecoverySheet

if TYPE_CHECKING:
    from coopnode.node.runtime.backups.rendezvous import ListenAddress
    from coopnode.node.runtime.backups.restore import RestoreOptions, RestoreResult


@click.command()
@click.argument("path", type=click.Path(path_type=Path), required=False)
@click.option("--passphrase", "encrypt", is_flag=True, help="Has no effect: every backup is encrypted.")
@click.option("--keep", type=click.IntRange(1), help="Keep only this many backups in the directory.")
@click.option("--check", is_flag=True, help="Check that the file at PATH is intact instead of creating one.")
@click.option("--test", is_flag=True, help="Try a restore with your recovery sheet instead. It changes nothing.")
@click.option("--member", metavar="NAME", help="Export the backup that this node keeps for another member instead.")
@json_option
@with_examples(
    "coopnode backup mill.backup",
    "coopnode backup /mnt/backups --keep 14",
    "coopnode backup --test",
    "coopnode backup bakery.zip --member 'Mill Street Bakery'",
)
@pass_unchecked_state
def backup(
    state: CliContext,
    *,
    path: Path | None,
    encrypt: bool,
    keep: int | None,
    check: bool,
    test: bool,
    member: str | None,
) -> None:
    """Back up this node to a single file, even while it runs.

    PATH is a new file, or a directory in which a timestamped file is created. Only your recovery sheet opens it.
    """
    if sum((keep is not None, check, test, member is not None)) > 1:
        raise InvalidInputError("Give only one of --keep, --check, --test and --member.")
    if test == (path is not None):
        raise click.UsageError("Give either a PATH or --test.")
    if encrypt:
        output.print_note("--passphrase has no effect: every backup is now encrypted for your recovery sheet.")
    if path is None:
        _test_sheet(state)
    elif member is not None:
        _export_held_backup(state, member, path)
    elif check:
        _verify_backup(path)
    else:
        _create_backup(state, path, keep)


def _create_backup(state: CliContext, path: Path, keep: int | None) -> None:
    if keep is not None and not path.is_dir():
        raise InvalidInputError("--keep requires PATH to be a directory.")
    reject_legacy_data_dir(state.data_dir)
    state.data_dir.check_exists()
    from coopnode.node.runtime.backups import files

    with state.open_client() as client, files.backup_lock(state.data_dir):
        file = files.save_file(state.data_dir, client.execute(CopyShop()), path)
    removed = [] if keep is None else files.prune_files(file, keep)
    output.exit_if_json({"file": str(file), "bytes": file.stat().st_size, "removed": list(map(str, removed))})
    output.print_line(
        f"Backup created: {file} ({file.stat().st_size / 1e6:,.1f} MB). Only your recovery sheet opens it."
    )
    if removed:
        output.print_line(f"Older backups removed: {len(removed)}.")
    if (state.data_dir.path / "hosted").is_dir():
        output.print_line(
            "Hosted sellers are not included. Back up each directory in `hosted` separately, using --home."
        )


def prompt_recovery_key() -> str:
    """Ask for the key on the recovery sheet, once per command."""
    answers = click.get_current_context().meta
    if "recovery_key" not in answers:
        answers["recovery_key"] = click.prompt("Recovery key", hide_input=True, err=True)
    return str(answers["recovery_key"])


def _test_sheet(state: CliContext) -> None:
    state.data_dir.check_exists()
    result = state.execute(VerifyRecoverySheet(prompt_recovery_key()))
    output.exit_if_json(result)
    text = Message(
        "Your sheet works. It restored {orders}, up to {time:datetime}, from {places}.",
        orders=output.pluralize(result.order_count, "order"),
        time=result.last_change_ms,
        places=", ".join(result.places) or "a new backup file, because nobody keeps a copy",
    )
    output.print_lines(map(str, (text, *result.problems)))


def _export_held_backup(state: CliContext, member: str, path: Path) -> None:
    from coopnode.node.runtime.archives import archive
    from coopnode.node.runtime.backups import files, holder

    held = state.execute(ExportHeldBackup(member))
    file = path / f"backup-{held.member[:8]}.zip" if path.is_dir() else path
    archive.check_not_exists(file)
    with archive.create_private_file(file) as stream:
        files.write_zip(holder.get_directory(state.data_dir, bytes.fromhex(held.member)).path, stream)
    output.exit_if_json({"file": str(file), "bytes": file.stat().st_size, "removed": []})
    output.print_line(f"Send {file} to {held.name}, who restores it with `coopnode restore FILE` and their sheet.")


def _parse_listen_address(text: str) -> ListenAddress:
    from coopnode.node.runtime.backups.rendezvous import LOOPBACK, ListenAddress

    host, _, port = text.rpartition(":")
    if not (port.isascii() and port.isdecimal() and 0 < int(port) < 2**16):
        raise InvalidInputError("--listen needs an address such as 127.0.0.1:8420, not '{text}'.", text=text)
    return ListenAddress(host.strip("[]") or LOOPBACK, int(port))


def _verify_backup(file: Path) -> None:
    from coopnode.node.runtime.backups import files, old_files

    info = files.verify_file(file, prompt_passphrase() if old_files.needs_passphrase(file) else None)
    output.exit_if_json(
        {"name": info.name, "member": info.member, "coop": info.coop, "created_at_ms": info.created_at_ms}
    )
    output.print_line(f"Backup is valid: '{info.name}', {info.created_at_text}.")


@click.command()
@click.argument("file", type=click.Path(path_type=Path), required=False)
@click.argument("directory", type=click.Path(path_type=Path, file_okay=False), required=False)
@click.option(
    "--from",
    "source",
    metavar="SOURCE",
    help="Any member's address or invitation, your own old address, or your backup directory or S3 URL.",
)
@click.option(
    "--listen", metavar="HOST:PORT", help="Where a proxy or router forwards your old address to, if not 8420."
)
@click.option("--before", type=click.DateTime(), metavar="TIME", help="Leave out later changes. A date or time in UTC.")
@click.option("--branch", default="", metavar="NAME", help="Which branch to take, if the restore has shown several.")
@click.option("--previous-sheet", is_flag=True, help="Also ask for the recovery key that your current one replaced.")
@click.option("--patient", "is_patient", is_flag=True, help="Read all that the members list, however long it takes.")
@click.option("--final", "is_final", is_flag=True, help="Confirm that your old node is out of use for good.")
@json_option
@with_examples(
    "coopnode restore --from https://bakery.example",
    "coopnode restore mill.backup",
    "coopnode restore mill.backup /srv/mill",
)
@pass_unchecked_state
def restore(
    state: CliContext,
    *,
    file: Path | None,
    directory: Path | None,
    source: str | None,
    listen: str | None,
    before: datetime | None,
    branch: str,
    previous_sheet: bool,
    is_patient: bool,
    is_final: bool,
) -> None:
    """Restore a backup into a data directory.

    Your recovery sheet brings back the whole shop from the members who keep its backup, and the old machine's keys
    stop working. If no member can be reached, run this at your old address, where they keep dialing, or give a FILE
    from your own `coopnode backup` or from a member. An existing node is moved aside, not deleted.
    """
    from coopnode.common.environment import Environment
    from coopnode.node.runtime.backups import files, old_files
    from coopnode.node.runtime.backups import restore as restoring

    target = state.data_dir if directory is None else DataDirectory(directory)
    if SocketRpcClient.find(target) is not None:
        raise NodeError("The node in {path} is running. Stop it first: `coopnode stop`.", path=target.path)
    before_ms = None if before is None else int(before.replace(tzinfo=UTC).timestamp() * 1_000)
    if file is not None and source is not None:
        raise click.UsageError("Give either a backup FILE or --from.")
    if file is None and source and os.path.exists(source):  # noqa: PTH110  # never raises
        file = Path(source)
    if file is not None and old_files.is_old_file(file):
        passphrase = prompt_passphrase() if old_files.needs_passphrase(file) else None
        result = restoring.restore_old_file(file, passphrase, target, Environment(), before_ms)
        notes = ["If the members keep newer changes, the node asks you to add them with your recovery sheet."]
    else:
        if file is not None and file.is_file():
            files.check_is_backup(file)
        recovery_key = prompt_recovery_key()
        previous_key = str(click.prompt("Previous recovery key", hide_input=True, err=True)) if previous_sheet else ""
        key_passphrase = os.environ.get(PASSPHRASE_ENV_VAR)
        options = restoring.RestoreOptions(recovery_key, previous_key, before_ms, branch, key_passphrase, is_patient)
        location = str(file.absolute()) if file else source or ""
        result = _restore_with_sheet(location, options, target, listen, is_final=is_final)
        notes = [
            "Your recovery sheet stays valid. The old keys stop working once this node connects.",
            "If the old machine was stolen, run `coopnode key rotate --recovery` after the start.",
        ]
    if before is not None:
        notes.insert(0, "Your products, prices and terms go back to that time. Stock does not, so check it.")
    _print_result(result, target, notes)


def _confirm_final(question: Message) -> bool:
    """Ask whether the old node is gone. A script may be a drill beside a running shop, so its answer is no."""
    if is_interactive():
        return click.confirm(str(question), default=None, err=True)
    output.print_note(f"{question}. To include them, run `coopnode restore` with --final.")
    return False


def _restore_with_sheet(
    source: str, options: RestoreOptions, target: DataDirectory, listen: str | None, *, is_final: bool
) -> RestoreResult:
    """Restore, and have the operator choose if there are several branches."""
    from coopnode.common.environment import Environment
    from coopnode.node.runtime.backups import restore as restoring
    from coopnode.node.runtime.backups.rendezvous import HolderRendezvous

    rendezvous = HolderRendezvous(
        restoring.load_local_config(target),
        lambda message: output.print_note(str(message)),
        None if listen is None else _parse_listen_address(listen),
        lambda question: is_final or _confirm_final(question),
    )
    try:
        return restoring.restore_with_sheet(source, options, target, Environment(), rendezvous)
    except restoring.SeveralBranchesError as error:
        for description in error.branches.values():
            output.print_note(str(description))
        advice = "Take your own. The others are kept, and `coopnode recover` adds their orders afterward."
        if not is_interactive():
            text = Message("{error} {advice} Repeat this command with --branch NAME.", error=error, advice=advice)
            raise NodeError(text, code=error.code) from error
        output.print_note(f"{error} {advice}")
        branch = click.prompt("Branch", type=click.Choice(list(error.branches)), err=True)
    return _restore_with_sheet(source, replace(options, branch=branch), target, listen, is_final=is_final)


def _print_result(result: RestoreResult, target: DataDirectory, notes: Sequence[str]) -> None:
    from coopnode.node.runtime.backups.status import describe_missing_period

    problems = list(map(str, result.problems))
    output.exit_if_json(
        {
            "data_dir": str(target.path),
            "member": result.info.member,
            "previous_path": None if result.previous_path is None else str(result.previous_path),
            "missing_period_ms": result.missing_period_ms,
            "problems": problems,
            "notes": list(map(str, result.notes)),
            "destinations": recover_destinations.list_unconfirmed(target),
        }
    )
    output.print_line(
        f"Restored '{result.info.name}' to {target.path} from the backup of {result.info.created_at_text}."
    )
    output.print_findings([describe_missing_period(*result.missing_period_ms)])
    output.print_lines((*map(str, result.notes), *problems))
    if problems:
        output.print_line("If a member turns out to hold later orders, the node asks you to add them.")
    if result.previous_path is not None:
        output.print_line(
            f"The previous data was moved to {result.previous_path}. If it has orders that are missing now, add them "
            f"before you delete it: coopnode recover --from {shlex.quote(str(result.previous_path))}"
        )
    output.print_lines(notes)
    recover_destinations.review(target)
    output.print_line()
    output.print_line("Next: `coopnode run`. If this node still runs on another machine, stop it there first.")
