"""The `coopnode backup` and `coopnode restore` commands."""

from __future__ import annotations

import os
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

from coopnode.cli import output
from coopnode.cli.commands.init import get_new_passphrase
from coopnode.cli.context import (
    PASSPHRASE_ENV_VAR,
    CliContext,
    get_key_passphrase,
    json_option,
    pass_unchecked_state,
    prompt_passphrase,
    reject_legacy_data_dir,
    with_examples,
)
from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.control_client import SocketRpcClient
from coopnode.node.rpc_schemas import ExportHeldBackup, SnapshotDatabase

if TYPE_CHECKING:
    from coopnode.node.backups.rendezvous import ListenAddress


@click.command()
@click.argument("path", type=click.Path(path_type=Path))
@click.option(
    "--passphrase",
    "encrypt",
    is_flag=True,
    help=f"Encrypt the backup. Prompts for a passphrase, or reads {PASSPHRASE_ENV_VAR}.",
)
@click.option("--keep", type=click.IntRange(1), help="Keep only this many backups in the directory.")
@click.option("--check", is_flag=True, help="Verify the backup at PATH instead of creating one.")
@click.option("--member", metavar="NAME", help="Export the backup that this node keeps for another member instead.")
@json_option
@with_examples(
    "coopnode backup mill.backup",
    "coopnode backup /mnt/backups --passphrase --keep 14",
    "coopnode backup --check mill.backup",
    "coopnode backup bakery.zip --member 'Mill Street Bakery'",
)
@pass_unchecked_state
def backup(state: CliContext, *, path: Path, encrypt: bool, keep: int | None, check: bool, member: str | None) -> None:
    """Back up this node to a single file, even while it runs.

    PATH is a new file, or a directory in which a timestamped file is created.
    """
    if member is not None:
        if encrypt or check or keep is not None:
            raise InvalidInputError("--member cannot be combined with other options.")
        _export_held_backup(state, member, path)
        return
    if check:
        if encrypt or keep is not None:
            raise InvalidInputError("--check cannot be combined with --passphrase or --keep.")
        _verify_backup(path)
        return
    if keep is not None and not path.is_dir():
        raise InvalidInputError("--keep requires PATH to be a directory.")
    reject_legacy_data_dir(state.data_dir)
    state.data_dir.check_exists()
    from coopnode.common.environment import Environment
    from coopnode.core import keystore
    from coopnode.node import backup as node_backup

    passphrase = get_new_passphrase() if encrypt else None
    with node_backup.backup_lock(state.data_dir), state.open_client() as client:
        source = client.execute(SnapshotDatabase())
        file = node_backup.write_backup(state.data_dir, source, path, Environment(), passphrase)
    removed = [] if keep is None else node_backup.prune_backups(file, keep)
    output.exit_if_json({"file": str(file), "bytes": file.stat().st_size, "removed": list(map(str, removed))})
    output.print_line(f"Backup created: {file} ({file.stat().st_size / 1e6:,.1f} MB).")
    if removed:
        output.print_line(f"Older backups removed: {len(removed)}.")
    if not encrypt and not keystore.is_encrypted(state.data_dir.keys):
        output.print_line("This file contains your unencrypted keys. Store it securely, or use --passphrase next time.")
    if (state.data_dir.path / "hosted").is_dir():
        output.print_line(
            "Hosted sellers are not included. Back up each directory in `hosted` separately, using --home."
        )


def _export_held_backup(state: CliContext, member: str, path: Path) -> None:
    from coopnode.node.archives import archive
    from coopnode.node.backups import export, holder

    held = state.execute(ExportHeldBackup(member))
    file = path / f"backup-{held.member[:8]}.zip" if path.is_dir() else path
    archive.check_not_exists(file)
    with archive.create_private_file(file) as stream:
        export.write_export(holder.get_directory(state.data_dir, bytes.fromhex(held.member)).path, stream)
    output.exit_if_json({"file": str(file), "bytes": file.stat().st_size, "removed": []})
    output.print_line(f"Send {file} to {held.name}, who restores it with `coopnode restore FILE` and their sheet.")


def _parse_listen_address(text: str) -> ListenAddress:
    from coopnode.node.backups.rendezvous import LOOPBACK, ListenAddress

    host, _, port = text.rpartition(":")
    if not (port.isascii() and port.isdecimal() and 0 < int(port) < 2**16):
        raise InvalidInputError("--listen needs an address such as 127.0.0.1:8420, not '{text}'.", text=text)
    return ListenAddress(host.strip("[]") or LOOPBACK, int(port))


def _verify_backup(file: Path) -> None:
    from coopnode.node import backup as node_backup

    info = node_backup.verify_backup(
        file, prompt_passphrase() if node_backup.read_backup_info(file).is_encrypted else None
    )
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
@click.option("--previous-sheet", is_flag=True, help="Also ask for the recovery key that your current one replaced.")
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
    previous_sheet: bool,
) -> None:
    """Restore a backup into a data directory.

    Your recovery sheet brings back the whole shop from the members who keep its backup, and the old machine's keys
    stop working. If no member can be reached, run this at your old address, where they keep dialing, or give the FILE
    that one of them has exported. A FILE from your own `coopnode backup` needs no sheet; the changes made since are
    fetched too. An existing node is moved aside, not deleted.
    """
    from coopnode.common.environment import Environment
    from coopnode.node import backup as node_backup
    from coopnode.node.backups import export
    from coopnode.node.backups.rendezvous import HolderRendezvous
    from coopnode.node.backups.status import describe_missing_period

    target = state.data_dir if directory is None else DataDirectory(directory)
    if SocketRpcClient.find(target) is not None:
        raise NodeError("The node in {path} is running. Stop it first: `coopnode stop`.", path=target.path)
    before_ms = None if before is None else int(before.replace(tzinfo=UTC).timestamp() * 1_000)
    if file is not None and source is not None:
        raise click.UsageError("Give either a backup FILE or --from.")
    uses_sheet = file is None or file.is_dir() or export.is_export(file)
    if file is not None and not uses_sheet:
        passphrase = prompt_passphrase() if node_backup.read_backup_info(file).is_encrypted else None
        result = node_backup.restore_backup(
            file, passphrase, target, Environment(), get_key_passphrase=get_key_passphrase, before_ms=before_ms
        )
    else:
        rendezvous = HolderRendezvous(
            node_backup.load_local_config(target),
            lambda message: output.print_note(str(message)),
            None if listen is None else _parse_listen_address(listen),
        )
        recovery_key = str(click.prompt("Recovery key", hide_input=True, err=True))
        previous_key = str(click.prompt("Previous recovery key", hide_input=True, err=True)) if previous_sheet else ""
        source = source or ""
        if file is not None or os.path.exists(source):  # noqa: PTH110  # never raises
            source = str(Path(file or source).absolute())
        key_passphrase = os.environ.get(PASSPHRASE_ENV_VAR)
        result = node_backup.restore_with_recovery_key(
            source, recovery_key, target, Environment(), key_passphrase, before_ms, previous_key, rendezvous
        )
    problems = list(dict.fromkeys(map(str, result.problems)))
    previous_path = None if result.previous_path is None else str(result.previous_path)
    output.exit_if_json(
        {
            "data_dir": str(target.path),
            "member": result.info.member,
            "previous_path": previous_path,
            "missing_period_ms": result.missing_period_ms,
            "problems": problems,
            "notes": list(map(str, result.notes)),
        }
    )
    output.print_line(
        f"Restored '{result.info.name}' to {target.path} from the backup of {result.info.created_at_text}."
    )
    if result.missing_period_ms[0] > result.info.created_at_ms:
        output.print_line("The newer changes in the continuous backup were applied.")
    output.print_findings([describe_missing_period(*result.missing_period_ms)])
    output.print_lines((*map(str, result.notes), *problems))
    if problems:
        output.print_line(
            "If that period is too long, repeat the restore when those nodes run, before you start this one."
        )
    if result.previous_path is not None:
        output.print_line(
            f"The previous data was moved to {result.previous_path}. Delete it when you no longer need it."
        )
    if before is not None:
        output.print_line("Your products, prices and terms go back to that time. Stock does not, so check it.")
    if result.kept_existing_keys:
        output.print_line("The existing keys are newer than those in the backup and were kept.")
    if uses_sheet:
        output.print_line("Your recovery sheet stays valid. The old keys stop working once this node connects.")
        output.print_line("If the old machine was stolen, run `coopnode key rotate --recovery` after the start.")
    output.print_line()
    output.print_line("Next: `coopnode run`. If this node still runs on another machine, stop it there first.")
