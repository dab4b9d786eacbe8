"""The `coopnode host` commands: manage tenants, sellers whose nodes run on this machine."""

from __future__ import annotations

import re
import time
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from coopnode.cli import output
from coopnode.cli.commands.init import create_node, get_new_passphrase, print_recovery_key
from coopnode.cli.commands.run import wait_until_unlocked
from coopnode.cli.context import CliContext, get_key_passphrase, json_option, pass_state, with_examples
from coopnode.cli.rpc_client import SocketRpcClient
from coopnode.common.errors import InvalidInputError, NodeError

if TYPE_CHECKING:
    from coopnode.node.hosting.tenants import HostedTenant, TenantRegistry

STARTUP_TIMEOUT_S = 60.0
DEFAULT_MAX_LISTINGS, DEFAULT_MAX_DISK_MB = 10_000, 1_000
"""Duplicated from the hosting package, which is too slow to import for `--help`."""
_FILE_TYPE = click.Path(path_type=Path, dir_okay=False)
listings_option = click.option(
    "--listings", type=click.IntRange(min=1), help=f"Most articles it may list; {DEFAULT_MAX_LISTINGS} without it."
)
disk_option = click.option(
    "--disk", type=click.IntRange(min=1), help=f"Most disk space, in MB; {DEFAULT_MAX_DISK_MB} without it."
)


@click.group()
@with_examples("coopnode host add mill --name 'Mill Street Bakery'", "coopnode host list")
def host() -> None:
    """Host sellers who do not run their own node.

    Each hosted seller has their own keys, vote, dashboard and catalog, and can move elsewhere with all of them.
    """


@host.command("add")
@click.argument("seller")
@click.option("--name", help="Name of the business, as others see it; without it SELLER.")
@click.option("--associate", is_flag=True, help="It trades without a vote.")
@listings_option
@disk_option
@click.option("--passphrase", "sealed", is_flag=True, help="Seal its keys; then it opens with the passphrase alone.")
@json_option
@with_examples("coopnode host add mill --name 'Mill Street Bakery'", "coopnode host add anna --associate")
@pass_state
def add_tenant(
    state: CliContext,
    seller: str,
    name: str | None,
    listings: int | None,
    disk: int | None,
    *,
    associate: bool,
    sealed: bool,
    as_json: bool,
) -> None:
    """Create a node for SELLER and join it to the co-op.

    Prints a login link to the seller's dashboard at /at/SELLER.
    """
    from coopnode.cli.rpc_local import LocalRpcClient
    from coopnode.common import config
    from coopnode.node.hosting.tenants import HostedTenant

    tenants, client = _load_tenants(state), _require_running_node(state)
    tenants.check_name_available(seller)
    key_passphrase = get_new_passphrase() if sealed else None
    invitation = client.call("host.invite")["invitation"]
    data_dir = tenants.get_data_dir(seller)
    currency = config.load_config(state.data_dir.config).currency
    identity = create_node(data_dir, key_passphrase, name=name or seller, currency=currency)
    try:
        local_client = LocalRpcClient(data_dir, key_passphrase)
        try:
            join_result = local_client.call("coop.join", invitation=invitation, associate=associate)
        finally:
            local_client.close()
        tenants.save(
            HostedTenant(
                seller,
                data_dir,
                identity["member"],
                max_listings=listings or DEFAULT_MAX_LISTINGS,
                max_disk_mb=disk or DEFAULT_MAX_DISK_MB,
            )
        )
    except BaseException:
        tenants.delete(seller)  # safe to discard: the recovery key has not been shown yet
        raise
    client.call("host.start", name=seller, passphrase=key_passphrase)
    response = {**identity, "seller": seller, "state": join_result["state"], "admission": join_result["admission"]}
    response |= _create_login_link(tenants.get(seller))
    if as_json:
        output.print_json(response)
        return
    output.print_line(f"'{name or seller}' has a node of its own here. Member: {identity['member']}")
    if join_result["admission"] == "vote":
        output.print_line("The members vote on its admission: `coopnode coop applications` shows it.")
    print_recovery_key(identity["recovery"])
    output.print_line("Hand that to the seller, not to a file of yours. And this link, which opens its pages once:")
    output.print_line()
    output.print_line(f"    {response['url']}")


@host.command("list")
@json_option
@with_examples("coopnode host list")
@pass_state
def list_tenants(state: CliContext, *, as_json: bool) -> None:
    """List hosted sellers with status and resource usage."""
    statuses = [_get_tenant_status(entry) for entry in _load_tenants(state).list_all()]
    if as_json:
        output.print_json({"sellers": statuses})
        return
    rows = [
        (
            *(entry["seller"], entry["standing"], entry["articles"], entry["most_listings"]),
            *(output.format_size(entry["disk_bytes"]), f"{entry['most_disk_mb']} MB"),
            "" if entry["memory_bytes"] is None else output.format_size(entry["memory_bytes"]),
        )
        for entry in statuses
    ]
    if rows:
        output.print_table(
            ("seller", "node", ">records", ">articles at most", ">disk", ">disk at most", ">memory"), rows
        )
    output.print_line(f"{output.pluralize(len(rows), 'seller')} hosted here.")


@host.command("login")
@click.argument("seller")
@json_option
@with_examples("coopnode host login mill")
@pass_state
def print_tenant_login(state: CliContext, seller: str, *, as_json: bool) -> None:
    """Print a seller's one-time login link, valid ten minutes."""
    response = _create_login_link(_load_tenants(state).get(seller))
    if as_json:
        output.print_json(response)
    else:
        output.print_line(response["url"])
        output.print_note(f"For '{seller}' alone, within {response['minutes']} minutes.")


@host.command("start")
@click.argument("seller")
@listings_option
@disk_option
@json_option
@with_examples("coopnode host start mill", "coopnode host start mill --listings 50000")
@pass_state
def start_tenant(state: CliContext, seller: str, listings: int | None, disk: int | None, *, as_json: bool) -> None:
    """Start a seller's node, optionally with new limits.

    Prompts for the passphrase if the keys are encrypted.
    """
    from coopnode.node.hosting.tenants import TenantStatus

    tenants = _load_tenants(state)
    before = tenants.get(seller)
    if before.status is TenantStatus.MOVED:
        raise InvalidInputError(
            f"'{seller}' has moved. Two nodes of one member would contradict each other: to take it back, clear its "
            f"old folder with `coopnode host remove {seller}` and unpack its archive."
        )
    client = _require_running_node(state)
    key_passphrase = get_key_passphrase(before.data_dir)
    after = replace(
        before,
        status=TenantStatus.OPEN,
        max_listings=listings or before.max_listings,
        max_disk_mb=disk or before.max_disk_mb,
    )
    tenants.save(after)
    if after != before:
        client.call("host.stop", name=seller)
    client.call("host.start", name=seller, passphrase=key_passphrase)
    _wait_for_tenant(after)
    _print_result(f"The node of '{seller}' runs.", {"seller": seller, "standing": after.status.value}, as_json=as_json)


@host.command("stop")
@click.argument("seller")
@json_option
@with_examples("coopnode host stop mill")
@pass_state
def stop_tenant(state: CliContext, seller: str, *, as_json: bool) -> None:
    """Stop a seller's node. Their listings remain visible."""
    from coopnode.node.hosting.tenants import TenantStatus

    tenants = _load_tenants(state)
    if tenants.get(seller).status is TenantStatus.MOVED:
        raise InvalidInputError(f"'{seller}' has moved and does not run here.")
    after = tenants.set_status(seller, TenantStatus.STOPPED)
    _stop_tenant(state, after)
    _print_result(
        f"The node of '{seller}' has stopped. Its articles stay with the other members.",
        {"seller": seller, "standing": after.status.value},
        as_json=as_json,
    )


@host.command("pack")
@click.argument("seller")
@click.argument("file", type=_FILE_TYPE)
@json_option
@with_examples("coopnode host pack mill mill.coopnode")
@pass_state
def export_tenant(state: CliContext, seller: str, file: Path, *, as_json: bool) -> None:
    """Export a seller's node to FILE and retire it here.

    The seller imports it with `coopnode init --from FILE`, or another host with `coopnode host unpack`.
    """
    from coopnode.common.environment import Environment
    from coopnode.node.hosting import archive
    from coopnode.node.hosting.tenants import TenantStatus

    tenants = _load_tenants(state)
    before = tenants.get(seller)
    archive.check_not_exists(file)
    # Mark it as moved first, so that an interruption can never leave two running copies.
    tenants.set_status(seller, TenantStatus.MOVED)
    try:
        _stop_tenant(state, before)
        code = archive.export_node(before.data_dir, file, Environment())
    except BaseException:
        tenants.save(replace(before, status=TenantStatus.STOPPED))
        output.print_note(f"'{seller}' has not moved. `coopnode host start {seller}` starts its node again.")
        raise
    if as_json:
        output.print_json({"seller": seller, "file": str(file), "code": code, "bytes": file.stat().st_size})
        return
    output.print_line(
        f"'{seller}' is packed into {file} ({output.format_size(file.stat().st_size)}). Its node runs here no more."
    )
    output.print_line()
    output.print_line("This code opens the file; it is shown once. Give it to the seller by another way than the file:")
    output.print_line()
    output.print_line(f"    {code}")
    output.print_line()
    output.print_line(f"When the seller runs elsewhere: `coopnode host remove {seller}` deletes what is left here.")


@host.command("unpack")
@click.argument("file", type=_FILE_TYPE)
@click.argument("seller")
@click.option("--code", help="The code that opens the file; asks without it.")
@listings_option
@disk_option
@json_option
@with_examples("coopnode host unpack mill.coopnode mill")
@pass_state
def import_tenant(
    state: CliContext,
    file: Path,
    seller: str,
    code: str | None,
    listings: int | None,
    disk: int | None,
    *,
    as_json: bool,
) -> None:
    """Import a seller from another host under the name SELLER."""
    from coopnode.core import keystore
    from coopnode.node.hosting import archive
    from coopnode.node.hosting.tenants import HostedTenant

    tenants, client = _load_tenants(state), _require_running_node(state)
    tenants.check_name_available(seller)
    data_dir = tenants.get_data_dir(seller)
    archive.import_node(file, prompt_archive_code(code), data_dir)
    try:
        key_passphrase = get_key_passphrase(data_dir)
        member = keystore.load_keys(data_dir.keys, key_passphrase).identity.member_id.hex()
        tenants.save(
            HostedTenant(
                seller,
                data_dir,
                member,
                max_listings=listings or DEFAULT_MAX_LISTINGS,
                max_disk_mb=disk or DEFAULT_MAX_DISK_MB,
            )
        )
    except BaseException:
        tenants.delete(seller)  # safe to discard: the archive still has everything
        raise
    client.call("host.start", name=seller, passphrase=key_passphrase)
    response = {"seller": seller, "member": member, **_create_login_link(tenants.get(seller))}
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"'{seller}' goes on here as the member that it was: {member}")
        output.print_line(f"This link opens its pages once: {response['url']}")


@host.command("remove")
@click.argument("seller")
@click.option("--for-good", is_flag=True, help="Also if it has not moved: then its keys are gone.")
@json_option
@with_examples("coopnode host remove mill")
@pass_state
def remove_tenant(state: CliContext, seller: str, *, for_good: bool, as_json: bool) -> None:
    """Delete the remaining data of a seller who has moved."""
    from coopnode.node.hosting.tenants import TenantStatus

    tenants = _load_tenants(state)
    tenant = tenants.get(seller)
    if tenant.status is not TenantStatus.MOVED and not for_good:
        raise InvalidInputError(
            f"'{seller}' has not moved: its keys are here and nowhere else. `coopnode host pack {seller} FILE` packs "
            "it for the seller; --for-good deletes it all the same."
        )
    if tenant.status is not TenantStatus.MOVED:
        tenants.set_status(seller, TenantStatus.STOPPED)
        _stop_tenant(state, tenant)
    tenants.delete(seller)
    _print_result(f"Nothing of '{seller}' is left here.", {"seller": seller, "removed": True}, as_json=as_json)


# Helpers


def prompt_archive_code(code: str | None) -> str:
    """Return the archive code, prompting for it if necessary."""
    return code or str(click.prompt("Code of the archive", err=True))


def _load_tenants(state: CliContext) -> TenantRegistry:
    from coopnode.node.hosting.tenants import TenantRegistry

    state.data_dir.check_exists()
    return TenantRegistry(state.data_dir)


def _require_running_node(state: CliContext) -> SocketRpcClient:
    client = SocketRpcClient.find(state.data_dir)
    if client is None:
        raise NodeError(f"No node is running in {state.data_dir.path}. Start it with `coopnode run`.")
    return client


def _stop_tenant(state: CliContext, tenant: HostedTenant) -> None:
    """Stop a tenant's node and wait until its data directory is unlocked."""
    client = SocketRpcClient.find(state.data_dir)
    if client is not None:
        client.call("host.stop", name=tenant.name)
    if tenant.data_dir.path.exists():
        wait_until_unlocked(tenant.data_dir)


def _wait_for_tenant(tenant: HostedTenant) -> SocketRpcClient:
    """Wait until a tenant's node responds."""
    deadline = time.monotonic() + STARTUP_TIMEOUT_S
    while time.monotonic() < deadline:
        client = SocketRpcClient.find(tenant.data_dir)
        if client is not None:
            return client
        time.sleep(0.05)
    raise NodeError(f"The node of '{tenant.name}' does not answer. {tenant.data_dir.path}.log may say why.")


def _create_login_link(tenant: HostedTenant) -> dict[str, Any]:
    from coopnode.node.hosting.tenants import TenantStatus

    if tenant.status is not TenantStatus.OPEN:
        raise InvalidInputError(f"The node of '{tenant.name}' is {tenant.status} here.")
    response = _wait_for_tenant(tenant).call("login")
    # The first URL is the tenant's own port, which is only reachable from this machine.
    return {"url": response["urls"][-1], "minutes": response["minutes"]}


def _get_tenant_status(tenant: HostedTenant) -> dict[str, Any]:
    from coopnode.core.keystore import is_encrypted

    client = SocketRpcClient.find(tenant.data_dir)
    status = {} if client is None else client.call("status")
    own_head = status.get("own_head") or {}
    label = tenant.status.value
    if client is None and label == "open":
        label = "waits for its passphrase" if is_encrypted(tenant.data_dir.keys) else "does not run"
    return {
        "seller": tenant.name,
        "member": tenant.member,
        "name": status.get("name"),
        "standing": label,
        "is_member": status.get("is_member"),
        "articles": own_head.get("records"),
        "most_listings": tenant.max_listings,
        "disk_bytes": tenant.get_disk_usage_bytes(),
        "most_disk_mb": tenant.max_disk_mb,
        "memory_bytes": None if client is None else _get_memory_bytes(client.runtime_info.pid),
    }


def _get_memory_bytes(pid: int) -> int | None:
    """Return a process's proportional set size (PSS), or None if unavailable."""
    try:
        match = re.search(r"^Pss:\s+(\d+) kB", Path(f"/proc/{pid}/smaps_rollup").read_text("ascii"), re.M)
    except (OSError, ValueError):
        return None
    return None if match is None else int(match[1]) * 1024


def _print_result(text: str, response: dict[str, Any], *, as_json: bool) -> None:
    if as_json:
        output.print_json(response)
    else:
        output.print_line(text)
