"""The `coopnode host` commands: manage tenants, sellers whose nodes run on this machine."""

from __future__ import annotations

import time
from dataclasses import replace
from pathlib import Path
from typing import Any

import click
from msgspec import structs

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.hosting import rpc_schemas as schemas
from coopnode.modules.hosting.tenants import (
    DEFAULT_MAX_DISK_MB,
    DEFAULT_MAX_LISTINGS,
    HostedTenant,
    TenantRegistry,
    TenantStatus,
)
from coopnode.node.cli import output
from coopnode.node.cli.commands.init import get_new_passphrase, print_recovery_key
from coopnode.node.cli.commands.run import wait_until_unlocked
from coopnode.node.cli.context import CliContext, add_command, get_key_passphrase, with_examples
from coopnode.node.runtime.control_client import SocketRpcClient

STARTUP_TIMEOUT_S = 60.0
_FILE_TYPE = click.Path(path_type=Path, dir_okay=False)
listings_option = click.option(
    "--max-listings", type=click.IntRange(min=1), help=f"Maximum number of listings. Default: {DEFAULT_MAX_LISTINGS}."
)
disk_option = click.option(
    "--max-disk-mb", type=click.IntRange(min=1), help=f"Maximum disk space in MB. Default: {DEFAULT_MAX_DISK_MB}."
)


@click.group()
@with_examples("coopnode host add mill --name 'Mill Street Bakery'", "coopnode host list")
def host() -> None:
    """Host sellers who do not run their own node.

    Each hosted seller has their own keys, vote, dashboard and catalog, and can move elsewhere with all of them.
    """


@add_command(host, "add", "mill --name 'Mill Street Bakery'", "anna --associate")
@click.argument("seller")
@click.option("--name", help="Public business name. Default: SELLER.")
@click.option("--associate", is_flag=True, help="Join as a non-voting associate.")
@listings_option
@disk_option
@click.option(
    "--passphrase",
    "encrypt",
    is_flag=True,
    help="Encrypt the seller's keys. The passphrase is then required to start the node.",
)
def add_tenant(
    state: CliContext,
    seller: str,
    name: str | None,
    max_listings: int | None,
    max_disk_mb: int | None,
    *,
    associate: bool,
    encrypt: bool,
) -> None:
    """Create a node for SELLER and join it to the co-op.

    Prints a login link to the seller's dashboard at /at/SELLER.
    """
    client = _require_running_node(state)
    key_passphrase = get_new_passphrase() if encrypt else None
    added = client.execute(schemas.AddTenant(seller, name or "", associate, key_passphrase, max_listings, max_disk_mb))
    if not output.wants_json():
        output.print_line(f"Created a node for '{name or seller}'. Member: {added.member}")
        if added.admission == "vote":
            output.print_line("The members will vote on admission. See `coopnode coop applications`.")
        print_recovery_key(added.recovery_key)
    response = structs.asdict(added) | _create_login_link(state, seller)
    output.exit_if_json(response)
    output.print_line("Give the key to the seller and do not keep a copy. Also send them this one-time login link:")
    output.print_line()
    output.print_line(f"    {response['url']}")


@add_command(host, "list")
def list_tenants(state: CliContext) -> None:
    """List hosted sellers with status and resource usage."""
    from coopnode.modules.hosting.operations import summarize_tenant

    summaries = [summarize_tenant(tenant) for tenant in _load_tenants(state).list_all()]
    output.exit_if_json({"sellers": summaries})
    rows = [
        (
            *(tenant.seller, tenant.status, tenant.records, tenant.max_listings),
            *(output.format_size(tenant.disk_bytes), f"{tenant.max_disk_mb} MB"),
            "" if tenant.memory_bytes is None else output.format_size(tenant.memory_bytes),
        )
        for tenant in summaries
    ]
    if rows:
        output.print_table(("seller", "status", ">records", ">max listings", ">disk", ">max disk", ">memory"), rows)
    output.print_line(f"{output.pluralize(len(rows), 'seller')} hosted here.")


@add_command(host, "requests", "")
def list_requests(state: CliContext) -> None:
    """List invited people's requests to be hosted."""
    result = _require_running_node(state).execute(schemas.ListHostingRequests())
    output.exit_if_json(result)
    if rows := [(entry.code, entry.name, entry.email, entry.seller) for entry in result.requests]:
        output.print_table(("code", "shop", "email", "approved as"), rows)
    output.print_line(f"{output.pluralize(len(rows), 'request')}.")


@add_command(host, "approve", "38eeeb59 pottery")
@click.argument("code")
@click.argument("seller")
def approve_request(state: CliContext, code: str, seller: str) -> None:
    """Approve a request to be hosted, under the name SELLER.

    Anyone who has seen your invitation can ask, so have them tell you the CODE on their page.
    """
    _require_running_node(state).execute(schemas.DecideHostingRequest(code, seller))
    _print_result("Approved. Tell them to continue on the page that they bookmarked.", {"code": code, "seller": seller})


@add_command(host, "decline", "38eeeb59")
@click.argument("code")
def decline_request(state: CliContext, code: str) -> None:
    """Decline a request to be hosted, or take back an approval."""
    _require_running_node(state).execute(schemas.DecideHostingRequest(code, None))
    _print_result("Declined.", {"code": code, "seller": None})


@add_command(host, "login", "mill")
@click.argument("seller")
@click.option("--user", "username", default="", help="Log in as this user instead of the shop's owner.")
def print_tenant_login(state: CliContext, seller: str, username: str) -> None:
    """Print a seller's one-time login link, valid ten minutes."""
    response = _create_login_link(state, seller, username)
    output.exit_if_json(response)
    output.print_line(response["url"])
    output.print_note(f"For '{seller}' only. Valid for {response['expires_in_minutes']} minutes.")


@add_command(host, "start", "mill", "mill --max-listings 50000")
@click.argument("seller")
@listings_option
@disk_option
@click.option("--domains", help="The domains that the seller's storefronts may use, separated by commas.")
def start_tenant(
    state: CliContext, seller: str, max_listings: int | None, max_disk_mb: int | None, domains: str | None
) -> None:
    """Start a seller's node, optionally with new limits.

    Prompts for the passphrase if the keys are encrypted. After a lost disk, first restore the seller with
    `coopnode --home DATA_DIRECTORY/hosted/SELLER recover`.
    """
    tenants = _load_tenants(state)
    data_dir = tenants.get_data_dir(seller)
    is_restored = seller not in tenants.list_names() and data_dir.exists()
    if is_restored:
        tenants.check_name_available(seller)
        data_dir.lock().release()  # fails if it runs as a node of its own
    else:
        tenants.get_unless_moved(seller)
    client = _require_running_node(state)
    key_passphrase = get_key_passphrase(data_dir)
    if is_restored:
        tenants.save(HostedTenant(seller, data_dir, _load_member_id(data_dir, key_passphrase)))
    allowed = None if domains is None else tuple(domains.replace(",", " ").split())
    client.execute(schemas.StartTenant(seller, key_passphrase, max_listings, max_disk_mb, allowed))
    _wait_for_tenant(tenants.get(seller))
    _print_result(f"The node of '{seller}' is running.", {"seller": seller, "status": "active"})


@add_command(host, "stop", "mill")
@click.argument("seller")
def stop_tenant(state: CliContext, seller: str) -> None:
    """Stop a seller's node. Their listings remain visible."""
    tenants = _load_tenants(state)
    if tenants.get(seller).status is TenantStatus.MOVED:
        raise InvalidInputError("'{seller}' has moved and no longer runs here.", seller=seller)
    after = tenants.set_status(seller, TenantStatus.STOPPED)
    _stop_tenant(state, after)
    _print_result(
        f"The node of '{seller}' has stopped. Its listings remain visible on other nodes.",
        {"seller": seller, "status": after.status.value},
    )


@add_command(host, "export", "mill mill.coopnode")
@click.argument("seller")
@click.argument("file", type=_FILE_TYPE)
def export_tenant(state: CliContext, seller: str, file: Path) -> None:
    """Export a seller's node to FILE and retire it here.

    The seller imports it with `coopnode init --from FILE`, or another host with `coopnode host import`.
    """
    from coopnode.common.environment import Environment
    from coopnode.node.runtime.archives import archive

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
        output.print_note(f"'{seller}' was not exported. Run `coopnode host start {seller}` to start the node again.")
        raise
    output.exit_if_json({"seller": seller, "file": str(file), "code": code, "bytes": file.stat().st_size})
    output.print_line(
        f"Exported '{seller}' to {file} ({output.format_size(file.stat().st_size)}). The node no longer runs here."
    )
    output.print_line()
    output.print_line(
        "This code decrypts the file and is shown only once. Send it to the seller separately from the file:"
    )
    output.print_line()
    output.print_line(f"    {code}")
    output.print_line()
    output.print_line(f"Once the node runs elsewhere, delete the remaining data with `coopnode host remove {seller}`.")


@add_command(host, "import", "coopnode host import mill.coopnode mill")
@click.argument("file", type=_FILE_TYPE)
@click.argument("seller")
@click.option("--code", help="Code that decrypts the file. Prompted for if omitted.")
@listings_option
@disk_option
def import_tenant(
    state: CliContext, file: Path, seller: str, code: str | None, max_listings: int | None, max_disk_mb: int | None
) -> None:
    """Import a seller from another host under the name SELLER."""
    from coopnode.node.runtime.archives import archive

    tenants = _load_tenants(state)
    client = _require_running_node(state)
    tenants.check_name_available(seller)
    data_dir = tenants.get_data_dir(seller)
    code = code or str(click.prompt("Archive code", err=True))
    archive.import_node(file, code, data_dir, max_disk_mb or DEFAULT_MAX_DISK_MB)
    try:
        key_passphrase = get_key_passphrase(data_dir)
        member = _load_member_id(data_dir, key_passphrase)
        tenants.save(
            HostedTenant(
                seller,
                data_dir,
                member,
                max_listings=max_listings or DEFAULT_MAX_LISTINGS,
                max_disk_mb=max_disk_mb or DEFAULT_MAX_DISK_MB,
            )
        )
    except BaseException:
        tenants.delete(seller)  # safe to discard: the archive still has everything
        raise
    client.execute(schemas.StartTenant(seller, key_passphrase))
    response = {"seller": seller, "member": member, **_create_login_link(state, seller)}
    output.exit_if_json(response)
    output.print_line(f"Imported '{seller}' with the same member ID: {member}")
    output.print_line(f"One-time login link: {response['url']}")


@add_command(host, "remove", "mill")
@click.argument("seller")
@click.option("--force", is_flag=True, help="Remove a seller who has not moved. This destroys their keys.")
def remove_tenant(state: CliContext, seller: str, *, force: bool) -> None:
    """Delete the remaining data of a seller who has moved."""
    tenants = _load_tenants(state)
    tenant = tenants.get(seller)
    if tenant.status is not TenantStatus.MOVED and not force:
        raise InvalidInputError(
            "'{seller}' has not moved, so their keys exist only here. Export them with `coopnode host export "
            "{seller} FILE`, or use --force to delete them anyway.",
            seller=seller,
        )
    if tenant.status is not TenantStatus.MOVED:
        tenants.set_status(seller, TenantStatus.STOPPED)
        _stop_tenant(state, tenant)
    tenants.delete(seller)
    _print_result(f"Removed '{seller}'.", {"seller": seller, "removed": True})


# Helpers


def _load_tenants(state: CliContext) -> TenantRegistry:
    state.data_dir.check_exists()
    return TenantRegistry(state.data_dir)


def _load_member_id(data_dir: DataDirectory, key_passphrase: str | None) -> str:
    from coopnode.node.state import keystore

    return keystore.load_keys(data_dir.keys, key_passphrase).identity.member_id.hex()


def _require_running_node(state: CliContext) -> SocketRpcClient:
    client = SocketRpcClient.find(state.data_dir)
    if client is None:
        raise NodeError("No node is running in {path}. Start it with `coopnode run`.", path=state.data_dir.path)
    return client


def _stop_tenant(state: CliContext, tenant: HostedTenant) -> None:
    """Stop a tenant's node and wait until its data directory is unlocked."""
    client = SocketRpcClient.find(state.data_dir)
    if client is not None:
        client.execute(schemas.StopTenant(tenant.name))
    if tenant.data_dir.path.exists():
        wait_until_unlocked(tenant.data_dir)


def _wait_for_tenant(tenant: HostedTenant) -> SocketRpcClient:
    """Wait until the node of a tenant (a seller hosted on this machine) responds, and return its RPC client."""
    deadline = time.monotonic() + STARTUP_TIMEOUT_S
    while time.monotonic() < deadline:
        client = SocketRpcClient.find(tenant.data_dir)
        if client is not None:
            return client
        time.sleep(0.05)
    raise NodeError(
        "The node of '{name}' is not responding. Check {path}.log.", name=tenant.name, path=tenant.data_dir.path
    )


def _create_login_link(state: CliContext, seller: str, username: str = "") -> dict[str, Any]:
    _load_tenants(state).get_unless_moved(seller)
    link = _require_running_node(state).execute(schemas.CreateTenantLogin(seller, username))
    return {"url": link.urls[0], "expires_in_minutes": link.expires_in_minutes}


def _print_result(text: str, response: dict[str, Any]) -> None:
    output.exit_if_json(response)
    output.print_line(text)
