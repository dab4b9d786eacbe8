"""The `coopnode https` commands: serve HTTPS without a reverse proxy."""

from __future__ import annotations

import os
from dataclasses import replace
from typing import TYPE_CHECKING

import click

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.cli import output
from coopnode.node.cli.commands.run import restart_node
from coopnode.node.cli.context import CliContext, add_command, pass_state, with_examples
from coopnode.node.runtime.control_client import SocketRpcClient

if TYPE_CHECKING:
    from coopnode.common.config import NodeConfig
    from coopnode.node.runtime.https.models import CertificateStatus


@click.group()
@with_examples("coopnode https enable shop.example", "coopnode https renew")
def https() -> None:
    """Serve HTTPS with a free certificate that renews itself."""


@https.command()
@click.argument("address", required=False)
@click.option("--accept-terms", is_flag=True, help="Accept the certificate authority's terms without being asked.")
@with_examples("coopnode https enable shop.example", "coopnode https enable 203.0.113.7 --accept-terms")
@pass_state
def enable(state: CliContext, address: str | None, *, accept_terms: bool) -> None:
    """Turn on HTTPS for ADDRESS, a domain name or public IP address.

    ADDRESS must lead to this machine on ports 80 and 443. It defaults to the one in 'public_url', or else to the
    public IP address of the router or this machine. A running node is restarted, and the command waits for the
    certificate. If none is issued, the previous settings are restored.
    """
    from coopnode.common import config as config_module
    from coopnode.common.config import HTTPS_AUTO

    state.data_dir.check_exists()
    path = state.data_dir.config
    previous = config_module.load_config(path)
    if not address and not previous.public_url:
        address = _get_router_address(state)
    config = replace(previous, https=HTTPS_AUTO, public_url=_get_public_url(address, previous))
    config_module.validate_config(path, config)
    _check_address_is_public(config)
    settings = {"public_url": config.public_url, "https": config.https}
    _check_not_overridden(settings)
    if config.port_mapping == "on":
        output.print_note("The node will ask the router to open your shop and the admin login to the Internet.")
    config_module.update_setting(path, "acme_accepted_terms", _ask_for_terms(config, accept_terms=accept_terms))
    previous_file = path.read_bytes()
    config_module.update_settings(path, settings)
    client = SocketRpcClient.find(state.data_dir)
    if client is None:
        output.print_line(f"HTTPS is on. When the node starts, it obtains a certificate for {config.public_url}.")
        return
    output.print_note("Restarting the node and waiting for the certificate.")
    try:
        restart_node(state.data_dir, client)
        status = _request_certificate(state, force=False)
        _check_certificate(status)
    except (NodeError, KeyboardInterrupt) as error:
        if config == previous:
            raise
        _restore_settings(state, previous_file)
        if isinstance(error, KeyboardInterrupt):
            raise
        raise NodeError(
            "{problem} The previous settings have been restored, so to try again, run `coopnode https enable {url}`.",
            problem=error.message,
            url=config.public_url.removeprefix("https://"),
        ) from error
    _print_certificate(status)
    output.print_line(f"Your shop is at {config.public_url}")


@https.command()
@with_examples("coopnode https disable")
@pass_state
def disable(state: CliContext) -> None:
    """Turn off HTTPS and clear 'public_url'.

    A running node is restarted. Other members then reach it through a port mapping or a relay.
    """
    from coopnode.common.config import HTTPS_OFF, update_settings

    state.data_dir.check_exists()
    config = state.load_config()
    if config.https == HTTPS_OFF:
        output.print_line("HTTPS is already off.")
        if config.public_url.startswith("https://"):
            output.print_note(f"'public_url' is {config.public_url}. Clear it unless a reverse proxy serves it.")
        return
    settings = {"https": HTTPS_OFF, "public_url": ""}
    _check_not_overridden(settings)
    update_settings(state.data_dir.config, settings)
    _restart_if_running(state)
    output.print_line(f"HTTPS is off, and your shop is no longer at {config.public_url}.")


@add_command(https, "renew")
@click.option("--force", is_flag=True, help="Replace the certificate even if it is not due, as after a key leak.")
def renew(state: CliContext, *, force: bool) -> None:
    """Retry a failed certificate request now.

    The node renews and retries by itself. Use this after fixing a problem, instead of waiting for the next attempt.
    """
    status = _request_certificate(state, force=force)
    if status.problem is not None and status.next_attempt_at_ms is not None:
        output.print_note(f"The node tries again at {output.format_time(status.next_attempt_at_ms)}.")
    _check_certificate(status)
    output.exit_if_json(status)
    _print_certificate(status)


def _request_certificate(state: CliContext, *, force: bool) -> CertificateStatus:
    from coopnode.node.runtime.rpc_schemas import RenewCertificate

    return state.execute(RenewCertificate(force=force))


def _check_certificate(status: CertificateStatus) -> None:
    """Raise NodeError unless the node has a certificate and no problem with it."""
    if status.problem is not None:
        raise NodeError(status.problem)
    if status.expires_at_ms is None:
        raise NodeError("HTTPS is off. Turn it on with `coopnode https enable`.")


def _print_certificate(status: CertificateStatus) -> None:
    assert status.expires_at_ms is not None
    expiry = output.format_time(status.expires_at_ms)
    output.print_line(f"The certificate for {status.host} is valid until {expiry} and renews automatically.")


def _restore_settings(state: CliContext, content: bytes) -> None:
    from coopnode.common.data_dir import write_durably

    output.print_note("Restoring the previous settings.")
    write_durably(state.data_dir.config, content)
    _restart_if_running(state)


def _restart_if_running(state: CliContext) -> None:
    if (client := SocketRpcClient.find(state.data_dir)) is not None:
        restart_node(state.data_dir, client)


def _check_not_overridden(settings: dict[str, str]) -> None:
    """Raise NodeError if an environment variable would override one of the settings."""
    from coopnode.common.config import ENV_PREFIX

    for name, value in settings.items():
        variable = ENV_PREFIX + name.upper()
        if os.environ.get(variable, value) != value:
            raise NodeError("{variable} overrides the settings. Remove it from the environment.", variable=variable)


def _check_address_is_public(config: NodeConfig) -> None:
    """Raise InvalidInputError for a local address, or only warn if the authority may be a private one."""
    from coopnode.common.config import NodeConfig
    from coopnode.node.p2p.address_policy import AddressKind, classify_url

    if classify_url(config.public_url) is AddressKind.PUBLIC:
        return
    if config.acme_directory_url == NodeConfig().acme_directory_url:
        raise InvalidInputError(
            "{url} cannot be reached from the internet, so it cannot get a certificate. Give your domain name, or "
            "your router's public address.",
            url=config.public_url,
        )
    output.print_note(f"{config.public_url} is not a public address. Only a private authority can certify it.")


def _get_router_address(state: CliContext) -> str | None:
    """Return the router's public address if the running node has a port mapping that members have confirmed."""
    from urllib.parse import urlsplit

    from coopnode.node.runtime.rpc_schemas import GetStatus

    client = SocketRpcClient.find(state.data_dir)
    access = None if client is None else client.execute(GetStatus()).connectivity.peer_access
    if access is None or access.state != "direct" or access.port_mapping is None:
        return None
    return urlsplit(access.urls[0]).hostname


def _get_public_url(address: str | None, config: NodeConfig) -> str:
    """Return the HTTPS URL for a host name, IP address or URL. Raises InvalidInputError if there is none."""
    from urllib.parse import urlsplit

    from coopnode.node.p2p.address_policy import find_public_ips, parse_ip

    if address is None and config.public_url.startswith("https://"):
        return config.public_url
    address = address or urlsplit(config.public_url).hostname or next(map(str, find_public_ips()), "")
    if not address:
        raise InvalidInputError(
            "This machine has no public IP address. Give your domain name, or your router's public address: "
            "`coopnode https enable shop.example`."
        )
    if ":" in address and parse_ip(address) is not None:
        address = f"[{address}]"
    host, colon, port = address.lower().removeprefix("https://").removeprefix("http://").rstrip("/").partition(":")
    try:
        return f"https://{host.encode('idna').decode()}{colon}{port}"
    except UnicodeError as error:
        raise InvalidInputError("'{address}' is not a domain name such as shop.example.", address=address) from error


def _ask_for_terms(config: NodeConfig, *, accept_terms: bool) -> str:
    """Show the authority's terms unless they are already accepted, and return their URL once they are."""
    from coopnode.common.environment import Environment
    from coopnode.node.runtime.https.manager import CertificateManager

    terms_url = CertificateManager.fetch_terms_url(config, Environment())
    if terms_url not in ("", config.acme_accepted_terms):
        output.print_line(f"The certificate authority's terms of service: {terms_url}")
        if not accept_terms:
            click.confirm("Do you accept them?", abort=True, err=True)
    return terms_url
