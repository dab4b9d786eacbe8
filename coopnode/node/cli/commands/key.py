"""The `coopnode key` commands: manage this member's signing keys."""

from __future__ import annotations

import time
from pathlib import Path

import click
import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.node.cli import output
from coopnode.node.cli.commands import recover_destinations
from coopnode.node.cli.commands.init import (
    check_sheet_path,
    get_new_passphrase,
    print_recovery_key,
    prompt_new_passphrase,
    sheet_option,
    write_recovery_sheet,
)
from coopnode.node.cli.commands.run import restart_node
from coopnode.node.cli.context import CliContext, add_command, get_key_passphrase, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.rpc_client import RpcClient
from coopnode.node.governance.members import rpc_schemas
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.recovery.rpc_schemas import ListDestinations

ACCEPTANCE_TIMEOUT_S = 30.0
_RECORDING_TIMEOUT_S = 5.0
_AFTER_RECOVERY = (
    "Keep the previous sheet for 30 days: it opens your earlier backups. If the keys were stolen, check your products, "
    "stock and ballots, and change the passwords that this node stores."
)


class KeyReplacement(msgspec.Struct, frozen=True):
    """The outcome of `replace_key`."""

    previous_recovery_key: str | None
    """What the operator has typed. It still opens the backups from before."""
    has_failed: bool
    """Whether no other member has accepted the recovered key yet."""


@click.group()
@with_examples("coopnode key rotate")
def key() -> None:
    """Rotate, encrypt and inspect this member's keys."""


@add_command(key, "rotate", "", "--recovery --sheet recovery.html")
@click.option("--recovery", is_flag=True, help="Use the recovery key. Prompts for it.")
@sheet_option
def rotate_key(state: CliContext, *, recovery: bool, sheet: Path | None) -> None:
    """Switch to a new signing key.

    If this node's keys were stolen, use --recovery, which overrides whatever the thief has done with them. A recovery
    key works only once, so you get a new one. The command then succeeds only once another member has accepted the new
    key.
    """
    replacement = replace_key(state, recovery=recovery, sheet=sheet)
    if replacement.has_failed:
        raise click.exceptions.Exit(1)


def replace_key(state: CliContext, *, recovery: bool, sheet: Path | None) -> KeyReplacement:
    """Switch to a new key and print the result, as `coopnode key rotate` does. With --json, exit afterward."""
    state.data_dir.check_exists()
    if sheet is not None and not recovery:
        raise InvalidInputError(
            "Your recovery key does not change. Use `coopnode key recovery-sheet FILE` to print it."
        )
    check_sheet_path(sheet)
    key_passphrase = get_key_passphrase(state.data_dir)
    recovery_key = str(click.prompt("Recovery key", hide_input=True, err=True)) if recovery else None
    with state.open_client(key_passphrase) as client:
        result = client.execute(rpc_schemas.RotateKey(recovery_key=recovery_key, passphrase=key_passphrase))
        if sheet is not None and result.recovery_key is not None:
            write_recovery_sheet(sheet, client.execute(rpc_schemas.GetRecoverySheet(result.recovery_key)))
        if result.recovery_key is not None and not output.wants_json():
            print_recovery_key(result.recovery_key, sheet)  # before waiting, which may be interrupted
        status = _wait_for_acceptance(client, ACCEPTANCE_TIMEOUT_S if recovery and client.is_running else 0)
        key_state = status.state
        paused = client.execute(ListDestinations()).destinations
    has_failed = recovery and key_state != "valid"
    output.exit_if_json(
        {**msgspec.to_builtins(result), "state": key_state, "destinations": paused}, has_failed=has_failed
    )
    output.print_line(f"New key: {result.key}")
    output.print_line(KEY_STATE_MESSAGES[key_state])
    if status.sheet_notice:
        output.print_line(status.sheet_notice)
    if recovery:
        output.print_line(_AFTER_RECOVERY)
    if paused:
        recover_destinations.review(state.data_dir)
    return KeyReplacement(recovery_key, has_failed)


def replace_sheet(state: CliContext, sheet: Path | None) -> None:
    """Ask for a new recovery sheet in place of a lost one, and print it. With --json, exit afterward."""
    check_sheet_path(sheet)
    key_passphrase = get_key_passphrase(state.data_dir)
    with state.open_client(key_passphrase) as client:
        result = client.execute(rpc_schemas.ReplaceRecoverySheet(key_passphrase))
        is_running = client.is_running
    if not output.wants_json():
        print_recovery_key(result.recovery_key, sheet)  # first, because the steps below can fail
    if sheet is not None:
        write_recovery_sheet(sheet, result)
    if result.needs_restart and (running := SocketRpcClient.find(state.data_dir)) is not None:
        restart_node(state.data_dir, running)
    output.exit_if_json(result)
    output.print_line()
    output.print_line(
        "Your shop keeps its data, but this sheet restores it only once it has taken effect. Until then, regularly "
        "copy your stopped node's data directory."
    )
    output.print_line(result.notice)
    if result.claim is not None:
        print_rekey_instructions(result.claim)
    if result.coop and not is_running:
        output.print_line("Next: `coopnode run`, so that the members get the request.")
    if not result.coop:
        output.print_line("To get back a membership from another machine, add --from INVITATION and --member NAME.")


def _wait_for_acceptance(client: RpcClient, timeout_s: float) -> rpc_schemas.KeyStatus:
    """Wait for a member to accept the key, and briefly for the tellers to record it, which ends the sheet's notice."""
    started_s = time.monotonic()
    while True:
        status = client.execute(rpc_schemas.GetKey())
        limit_s = timeout_s if status.state == "unconfirmed" else min(timeout_s, _RECORDING_TIMEOUT_S)
        is_done = status.state != "unconfirmed" and not status.sheet_notice
        if is_done or time.monotonic() >= started_s + limit_s:
            return status
        time.sleep(0.2)


@add_command(key, "protect")
def encrypt_keys(state: CliContext) -> None:
    """Encrypt the keys with a passphrase, or change it.

    The node asks for the passphrase at every start. For a service, set COOPNODE_PASSPHRASE or COOPNODE_PASSPHRASE_FILE.
    """
    state.data_dir.check_exists()
    current = get_key_passphrase(state.data_dir)
    # The environment holds the current passphrase, so the new one must be prompted for.
    new = get_new_passphrase() if current is None else prompt_new_passphrase()
    _change_passphrase(state, current, new)


@add_command(key, "unprotect")
def decrypt_keys(state: CliContext) -> None:
    """Store the keys unencrypted, without a passphrase."""
    state.data_dir.check_exists()
    _change_passphrase(state, get_key_passphrase(state.data_dir), None)


def _change_passphrase(state: CliContext, current: str | None, new: str | None) -> None:
    with state.open_client(current) as client:
        result = client.execute(rpc_schemas.SetKeyPassphrase(passphrase=current, new_passphrase=new))
    output.exit_if_json(result)
    if result.is_encrypted:
        output.print_line(
            "The keys are encrypted. The node cannot start without the passphrase, and it cannot be recovered."
        )
        output.print_line("Existing backups are not affected. Create a new backup and delete the old ones.")
    else:
        output.print_line("The keys are now unencrypted. Anyone who can read this disk can act as you.")


@add_command(key, "recovery-sheet", "recovery.html")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
def create_recovery_sheet(state: CliContext, *, file: Path) -> None:
    """Write a printable recovery sheet to FILE.

    The sheet has your recovery key, its QR code and instructions. The node does not store the key, so this command
    prompts for it and verifies it.
    """
    check_sheet_path(file)
    state.data_dir.check_exists()
    recovery_key = str(click.prompt("Recovery key", hide_input=True, err=True))
    write_recovery_sheet(file, state.execute(rpc_schemas.GetRecoverySheet(recovery_key)))
    output.exit_if_json({"file": str(file)})
    output.print_line(f"The recovery key is correct. Print {file}, then delete it.")


KEY_STATE_MESSAGES = {
    "valid": "The key is valid: members accept this node's signatures.",
    "unconfirmed": (
        "No other member has accepted this key yet, so the previous one still works. Keep the node running, and check "
        "again with `coopnode key show`."
    ),
    "pending": (
        "The members have not approved this key yet. Keep the node running; it resumes automatically after the vote."
    ),
    "contested": "Someone else has your keys and has replaced them too. Run `coopnode recover`.",
    "replaced": "This node's key was replaced. Run `coopnode recover`.",
}
"""Explanation of each key state."""


def _print_key(result: rpc_schemas.KeyStatus) -> None:
    output.print_line(f"Member: {result.member}")
    output.print_line(f"Key: {result.key}")
    output.print_line(KEY_STATE_MESSAGES[result.state])
    if result.sheet_notice is not None:
        output.print_line(result.sheet_notice)
    if result.claim is not None:
        print_rekey_instructions(result.claim)


def print_rekey_instructions(claim: rpc_schemas.KeyClaim) -> None:
    """Print the request for a vote on a new key, and what to do with it."""
    output.print_line()
    output.print_line(
        "Send this line to another member, who proposes it with `coopnode vote propose TITLE --rekey LINE`:"
    )
    output.print_line()
    output.print_line(claim.text)
    output.print_line()
    output.print_line(
        f"Its fingerprint is {claim.fingerprint}. Read it to the members over the phone so they can verify it is yours."
    )


add_operation(key, rpc_schemas.GetKey, _print_key)
