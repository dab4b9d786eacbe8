"""The `coopnode recover` command: find out what has happened to this node, and guide its repair."""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

import click
from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.data_dir import PREVIOUS_PREFIX
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.node.cli import output
from coopnode.node.cli.commands import backup as backup_commands
from coopnode.node.cli.commands import key as key_commands
from coopnode.node.cli.commands import recover_destinations
from coopnode.node.cli.commands.doctor import CHECK_TIMEOUT_S
from coopnode.node.cli.commands.init import check_sheet_path, print_recovery_key, sheet_option, write_recovery_sheet
from coopnode.node.cli.context import (
    PASSPHRASE_ENV_VAR,
    CliContext,
    define_command,
    get_key_passphrase,
    is_interactive,
    prompt_passphrase,
)
from coopnode.node.governance.members.rpc_schemas import FollowOtherChain, GetKey, JoinCoop, RecoverKeys, RewindChain
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.recovery.rpc_schemas import AccidentCode, DiagnoseNode, NodeAccident, NodeDiagnosis
from coopnode.node.runtime.rpc_schemas import CopyShop, DismissOtherCopy, GetStatus, MergeOtherCopy, TakeOverPublishing

CONTINUOUS_BACKUP = "backup"
_WORKING_SHOP_CODES = ("outdated_copy", "conflicting_orders", "cut_off", "wrong_clock", "unconfirmed_destinations")
_WAS_IT_YOU = "Was it you who had replaced the key? Then your later orders are added from your backup"
_NOT_RECOVERED = (
    "Only your products and your orders with other members come back. Your own site's orders and their invoices, "
    "images, payment details, settings and users do not. On a new machine, first enter your currency, country and "
    "time zone with `coopnode config set`, or prices are in euros until your products are back."
)
_RESTORE_NEXT = (
    "Some of the damaged data is only in your backup. Next: `coopnode restore --from ADDRESS`, with a member's "
    "address and your recovery sheet. If you have no backup or cannot reach it, `coopnode run`, and check your "
    "settings, payment methods and users."
)
_OFFERED_COPY = NodeAccident(
    "outdated_copy",
    Message("That copy may have orders that this shop lacks."),
    Message("Adding them deletes no order."),
)


class RecoveryOptions(Struct, frozen=True):
    """What the operator has given on the command line. A remedy asks for anything else that it needs."""

    source: str | None
    member: str | None
    has_lost_sheet: bool
    sheet: Path | None
    without_backup: bool
    branch: str


class Remedy(Struct, frozen=True):
    """How the command deals with one kind of accident."""

    question: str
    """Asks for the operator's consent."""
    apply: Callable[[CliContext, RecoveryOptions], Sequence[str] | None]
    """Returns what was done, or None if it has printed its own result and next steps."""


@define_command(
    "recover",
    "coopnode recover",
    "coopnode recover --yes --from https://bakery.example",
    "coopnode recover --yes --from /mnt/old-disk/coopnode",
    "coopnode recover --from coopnode:... --member 'Mill Street Bakery' --lost-sheet",
)
@click.option(
    "--from",
    "source",
    metavar="SOURCE",
    help="A member's address or invitation, a backup file, another copy's directory, or 'backup' for the holders.",
)
@click.option("--member", metavar="NAME", help="Without a backup: recover only this membership and its products.")
@click.option("--lost-sheet", "has_lost_sheet", is_flag=True, help="Ask the members for a new recovery sheet.")
@click.option("--without-backup", is_flag=True, help="With --member: go on although the members keep a backup.")
@click.option("--branch", default="", metavar="NAME", help="Which branch of the backup to use, if there are several.")
@sheet_option
@click.option("--dismiss", is_flag=True, help="Stop reporting another copy's orders and the conflicts with them.")
@click.option(
    "--keep", metavar="ID", multiple=True, help="Confirm a paused address, account or login, or 'all' others."
)
@click.option("--remove", metavar="ID", multiple=True, help="Remove a paused address, account or login.")
@click.option("--yes", is_flag=True, help="Apply the first remedy without asking for confirmation.")
def recover(
    state: CliContext,
    *,
    source: str | None,
    member: str | None,
    has_lost_sheet: bool,
    without_backup: bool,
    branch: str,
    sheet: Path | None,
    dismiss: bool,
    keep: tuple[str, ...],
    remove: tuple[str, ...],
    yes: bool,
) -> None:
    """Find out what has happened to this node, and repair it.

    Recognizes a lost or damaged disk, stolen keys, a second copy of the node, a wrong clock, minutes that differ
    and a lost connection to the co-op. Nothing changes without your consent, and existing data is set aside, not
    deleted. Exits with code 1 if an accident is left unrepaired. On a working shop, --from adds the orders that only
    another copy of it has.
    """
    options = RecoveryOptions(source, member, has_lost_sheet, sheet, without_backup, branch)
    if has_lost_sheet and member is None and source is None and state.data_dir.exists():
        if not yes and is_interactive():
            click.confirm("Replace this shop's recovery sheet?", abort=True, err=True)
        key_commands.replace_sheet(state, sheet)
        return
    if member is not None or has_lost_sheet:
        _recover_membership(state, options)
        return
    if (dismiss or keep or remove) and not state.data_dir.exists():
        raise InvalidInputError("Restore the shop first, without --dismiss, --keep and --remove.")
    if dismiss:
        state.execute(DismissOtherCopy())
    if keep or remove:
        recover_destinations.apply_options(state, keep, remove)
    accidents = recover_destinations.review_accidents(state, _diagnose(state), can_ask=not yes)
    if _is_other_copy(source) and all(accident.code in _WORKING_SHOP_CODES for accident in accidents):
        accidents = [_OFFERED_COPY, *(accident for accident in accidents if accident.code != "outdated_copy")]
    if not output.wants_json():
        output.print_lines(f"{accident.text} {accident.advice}" for accident in accidents)
    remedy = _REMEDIES.get(accidents[0].code) if accidents else None
    repairs: Sequence[str] = ()
    if remedy is not None and (yes or (is_interactive() and click.confirm(remedy.question, err=True))):
        result = remedy.apply(state, options)
        if result is None:
            return
        repairs = result
        # A repaired node shows that only once it runs and has connected again.
        accidents = accidents[1:]
    output.exit_if_json(NodeDiagnosis(accidents, list(repairs)), has_failed=bool(accidents))
    _print_result(state, accidents, repairs)
    if accidents:
        raise click.exceptions.Exit(1)


def _is_other_copy(source: str | None) -> bool:
    return source is not None and (source == CONTINUOUS_BACKUP or os.path.exists(source))  # noqa: PTH110  # never raises


def _diagnose(state: CliContext) -> list[NodeAccident]:
    from coopnode.node.runtime.doctor.data_directory_checks import run_checks
    from coopnode.node.runtime.recovery import diagnosis

    if not state.data_dir.exists():
        return [diagnosis.NO_SHOP]
    report = run_checks(state.data_dir, Environment(), None, CHECK_TIMEOUT_S)
    if accident := diagnosis.diagnose_files(state.data_dir, report):
        return [accident]
    return state.execute(DiagnoseNode()).accidents


def _print_result(state: CliContext, accidents: Sequence[NodeAccident], repairs: Sequence[str]) -> None:
    output.print_lines(repairs)
    if not accidents and not repairs:
        output.print_line("This node shows no sign of an accident. `coopnode doctor` checks everything else.")
        output.print_line("If its keys may have been copied, run `coopnode key rotate --recovery`.")
        for previous in sorted(state.data_dir.path.glob(f"{PREVIOUS_PREFIX}[0-9]*"))[-1:]:  # not an upgrade's
            command = f"coopnode recover --from {shlex.quote(str(previous))}"
            output.print_line(f"If orders are missing since the last restore, add those of the earlier data: {command}")
    elif accidents and repairs:
        output.print_line("Run `coopnode recover` again for the rest.")
    elif accidents and accidents[0].code in _REMEDIES and not is_interactive():
        output.print_line("Nothing was changed. To go ahead, add --yes.")
    elif accidents and accidents[0].code == "conflicting_orders":
        output.print_line("When that is done, run `coopnode recover --dismiss`.")
    elif accidents and accidents[0].code == "key_awaits_vote" and (claim := state.execute(GetKey()).claim):
        key_commands.print_rekey_instructions(claim)
    if accidents and accidents[0].code == "outdated_copy":
        output.print_line("To go on without that copy's orders, run `coopnode recover --dismiss`.")


def _require_stopped(state: CliContext) -> None:
    if SocketRpcClient.find(state.data_dir) is not None:
        raise NodeError("A node is running in this data directory. Stop it first: `coopnode stop`.")


def _ask(question: str, option: str, default: str | None = None) -> str:
    """Prompt for the value of a missing option. Without a terminal, return the default or raise InvalidInputError."""
    if is_interactive():
        return str(click.prompt(question, default=default, show_default=False, err=True)).strip()
    if default is None:
        raise InvalidInputError("{question}: give it with {option}.", question=question, option=option)
    return default


# Remedies


def _restore_shop(state: CliContext, options: RecoveryOptions) -> None:
    """Restore from a backup or, if there is none that can be opened, offer to recover only the membership."""
    _require_stopped(state)
    source = options.source
    if source is None:
        if is_interactive() and not click.confirm(
            "Do you have your recovery sheet, or a backup file from release 0.3?", True, err=True
        ):
            _recover_membership(state, replace(options, has_lost_sheet=True))
            return
        question = "A member's address, an invitation or the file (or nothing, to wait here for the members to connect)"
        source = _ask(question, "--from", default="")
    is_file = os.path.isfile(source)  # noqa: PTH113  # never raises
    arguments = {"file": Path(source)} if is_file else {"source": source or None}
    try:
        click.get_current_context().invoke(backup_commands.restore, branch=options.branch, **arguments)
    except NodeError as error:
        if is_file or not is_interactive() or error.code != "no_backup":
            raise
        output.print_note(str(error))
        click.confirm("Recover only your membership and products, without your site's orders?", abort=True, err=True)
        _recover_membership(state, replace(options, without_backup=True))


def _recover_membership(state: CliContext, options: RecoveryOptions) -> None:
    """Create new keys for a member without a backup. Without the recovery key, the members must approve them."""
    from coopnode.node.runtime.setup.new_node import create_node

    if options.has_lost_sheet and state.data_dir.exists() and _is_working_member(state):
        raise NodeError(
            "This node works, and only its sheet is lost. Keep it running, and run `coopnode recover --lost-sheet` "
            "without --from and --member."
        )
    _require_stopped(state)
    check_sheet_path(options.sheet)
    invitation = options.source or _ask("An invitation from another member", "--from")
    member = options.member or _ask("The name of your shop", "--member")
    recovery_key = None if options.has_lost_sheet else backup_commands.prompt_recovery_key()
    if recovery_key is not None and not options.without_backup and _prefers_backup(invitation, recovery_key):
        click.get_current_context().invoke(backup_commands.restore, source=invitation)
        return
    if not state.data_dir.exists():
        create_node(state.data_dir, os.environ.get(PASSPHRASE_ENV_VAR))
    key_passphrase = get_key_passphrase(state.data_dir)
    with state.open_client(key_passphrase) as client:
        result = client.execute(RecoverKeys(invitation, member, key_passphrase, recovery_key))
    if options.sheet is not None:
        write_recovery_sheet(options.sheet, result)
    output.exit_if_json(result)
    output.print_line(f"Created new keys for '{result.name}' ({result.member}) of '{result.coop}'.")
    print_recovery_key(result.recovery_key, options.sheet)
    output.print_line(_NOT_RECOVERED)
    recover_destinations.review(state.data_dir)
    if result.claim is None:
        output.print_line("Older sheets no longer recover the membership. Keep the last one: it opens earlier backups.")
        output.print_line("Next: `coopnode run`. The node recovers your catalog from its peers.")
        return
    key_commands.print_rekey_instructions(result.claim)
    output.print_line("Next: `coopnode run`. Once the vote passes, the node recovers your catalog from its peers.")


def _prefers_backup(invitation: str, recovery_key: str) -> bool:
    """Return whether the members keep a backup, and the operator wants it. Without a terminal, raise NodeError."""
    from coopnode.node.runtime.backups.restore import has_backup

    try:
        if not has_backup(invitation, recovery_key, Environment()):
            return False
    except NodeError:  # The recovery says better what is wrong with the key or the invitation.
        return False
    if not is_interactive():
        raise NodeError(
            "The members keep a backup of your whole shop, and nothing was changed. Restore it with `coopnode restore "
            "--from INVITATION`, or add --without-backup."
        )
    return click.confirm("The members keep a backup of your whole shop. Restore that instead?", True, err=True)


def _is_working_member(state: CliContext) -> bool:
    return state.execute(GetStatus()).publication.state == "ready"


def _repair_data(state: CliContext, options: RecoveryOptions) -> Sequence[str]:
    from coopnode.node.runtime.doctor.data_directory_checks import run_checks
    from coopnode.node.runtime.doctor.repair import repair_data_directory

    _require_stopped(state)
    key_passphrase = get_key_passphrase(state.data_dir)
    env = Environment()
    with state.data_dir.lock():
        report = run_checks(state.data_dir, env, key_passphrase, None)
        messages = repair_data_directory(state.data_dir, report, env).messages
    is_lost = any(accident.code == "no_shop" for accident in state.execute(DiagnoseNode()).accidents)
    if is_lost:
        return [*messages, "Next: `coopnode recover`."]
    return [*messages, _RESTORE_NEXT if report.has_lost_private_data else "Next: `coopnode run`."]


def _replace_keys(state: CliContext, options: RecoveryOptions) -> None:
    """Recover the keys. If the operator had replaced them before a rollback, also add the orders taken since."""
    from coopnode.node.runtime.recovery.diagnosis import SHUT_OUT_COPY

    replacement = key_commands.replace_key(state, recovery=True, sheet=options.sheet)
    has_source = _is_other_copy(options.source)
    if not has_source and not is_interactive():
        output.print_line(f"{SHUT_OUT_COPY.text} Run `coopnode recover` again.")
    elif has_source or click.confirm(_WAS_IT_YOU, default=None, err=True):
        options = options if has_source else replace(options, source=CONTINUOUS_BACKUP)
        output.print_lines(_add_orders(state, options, replacement.previous_recovery_key))
    else:
        state.execute(DismissOtherCopy())
    if replacement.has_failed:
        raise click.exceptions.Exit(1)


def _take_over(state: CliContext, options: RecoveryOptions) -> Sequence[str]:
    state.execute(TakeOverPublishing())
    done = "This node publishes for your shop again."
    if _is_other_copy(options.source):
        return [done, *_add_orders(state, options)]
    return [done, "To add the orders that the other copy took, run `coopnode recover` again."]


def _add_orders(state: CliContext, options: RecoveryOptions, recovery_key: str | None = None) -> Sequence[str]:
    from coopnode.node.runtime.backups import old_files

    question = "The other copy's data directory or backup file (or nothing, to use the continuous backup)"
    source = options.source or _ask(question, "--from", default="") or CONTINUOUS_BACKUP
    # The node knows who holds its backup, so a member's address means the same.
    if source == CONTINUOUS_BACKUP or source.startswith(("http://", "https://", "coopnode:")):
        request = MergeOtherCopy(secret=recovery_key or backup_commands.prompt_recovery_key())
    elif (path := Path(source).absolute()).is_file() and not old_files.is_old_file(path):
        request = MergeOtherCopy(str(path), recovery_key or backup_commands.prompt_recovery_key())
    else:
        is_encrypted = path.is_file() and old_files.needs_passphrase(path)
        request = MergeOtherCopy(str(path), prompt_passphrase() if is_encrypted else None)
    try:
        result = state.execute(replace(request, branch=options.branch))
    except NodeError as error:
        if error.code != "several_branches":
            raise
        raise NodeError("{error} Add your own with --branch NAME, and then --dismiss the rest.", error=error) from error
    findings = map(str, (*result.conflicts, *result.problems))
    return [f"Added or updated {output.pluralize(len(result.orders), 'order')}.", *findings]


def _reconnect(state: CliContext, options: RecoveryOptions) -> Sequence[str]:
    result = state.execute(JoinCoop(options.source or _ask("A member's address or an invitation", "--from")))
    return [f"Found '{result.coop}' at {', '.join(result.reconnected)}."]


def _discard_future_minutes(state: CliContext, options: RecoveryOptions) -> Sequence[str]:
    return [f"This node now goes by its clock. Delete {_rewind(state, RewindChain())} once all is well."]


def _take_other_minutes(state: CliContext, options: RecoveryOptions) -> Sequence[str]:
    return [f"This node now has their minutes. Delete {_rewind(state, FollowOtherChain())} once all is well."]


def _rewind(state: CliContext, request: RewindChain | FollowOtherChain) -> Path:
    """Discard blocks, and return the backup file that keeps them in case the operator was mistaken."""
    from coopnode.node.runtime.backups import files

    with state.open_client() as client, files.backup_lock(state.data_dir):
        state.data_dir.backups.mkdir(mode=0o700, exist_ok=True)
        file = state.data_dir.backups / f"before-rewind-{files.format_timestamp(Environment().now_ms())}.backup"
        files.save_file(state.data_dir, client.execute(CopyShop()), file)
        try:
            client.execute(request)
        except NodeError:
            file.unlink()
            raise
    return file


_RESTORE = Remedy("Restore your shop into this directory?", _restore_shop)
_REMEDIES: Mapping[AccidentCode, Remedy] = {
    "no_shop": _RESTORE,
    "unreadable_keys": _RESTORE,
    "restored_elsewhere": Remedy("Is the other machine stopped, and should the shop move back here?", _restore_shop),
    "outdated_copy": Remedy("Add its orders to this shop?", _add_orders),
    "damaged_data": Remedy("Repair it now?", _repair_data),
    "stolen_keys": Remedy("Replace the keys with your recovery sheet?", _replace_keys),
    "duplicate_node": Remedy("Is the other copy stopped, and should this one go on?", _take_over),
    "cut_off": Remedy("Do you have an address or an invitation to try?", _reconnect),
    "future_minutes": Remedy("Is the clock right, so that any later minutes can go?", _discard_future_minutes),
    "other_minutes": Remedy("Take their minutes?", _take_other_minutes),
}
"""The accidents that are missing here need someone to act elsewhere."""
