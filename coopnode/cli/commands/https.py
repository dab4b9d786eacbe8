"""The `coopnode https` commands: serve HTTPS without a reverse proxy."""

from __future__ import annotations

import os
from dataclasses import replace
from typing import TYPE_CHECKING

import click

from coopnode.cli import output
from coopnode.cli.commands.run import restart_node
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.cli.rpc_client import SocketRpcClient
from coopnode.common.errors import InvalidInputError, NodeError

if TYPE_CHECKING:
    from coopnode.common.config import NodeConfig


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

    ADDRESS must lead to this machine on ports 80 and 443. It defaults to the one in 'public_url', or else to this
    machine's public IP address. A running node is restarted, and the command waits for the certificate.
    """
    from coopnode.common import config as config_module
    from coopnode.common.https_config import HTTPS_AUTO

    state.data_dir.check_exists()
    path = state.data_dir.config
    config = config_module.load_config(path)
    config = replace(config, https=HTTPS_AUTO, public_url=_get_public_url(address, config))
    config_module.validate_config(path, config)
    settings = {"public_url": config.public_url, "https": config.https}
    for name, value in settings.items():
        variable = config_module.ENV_PREFIX + name.upper()
        if os.environ.get(variable, value) != value:
            raise NodeError("{variable} overrides the settings. Remove it from the environment.", variable=variable)
    if config.port_mapping == "on":
        output.print_note("The node will ask the router to open your shop and the admin login to the Internet.")
    terms_url = _ask_for_terms(config, accept_terms=accept_terms)
    for name, value in {"acme_accepted_terms": terms_url, **settings}.items():  # valid after each step
        config_module.update_setting(path, name, value)
    client = SocketRpcClient.find(state.data_dir)
    if client is None:
        output.print_line(f"HTTPS is on. When the node starts, it obtains a certificate for {config.public_url}.")
        return
    output.print_note("Restarting the node and waiting for the certificate.")
    restart_node(state.data_dir, client)
    _renew(state, force=False, as_json=False)
    output.print_line(f"Your shop is at {config.public_url}")


@https.command()
@click.option("--force", is_flag=True, help="Replace the certificate even if it is not due, as after a key leak.")
@json_option
@with_examples("coopnode https renew")
@pass_state
def renew(state: CliContext, *, force: bool, as_json: bool) -> None:
    """Retry a failed certificate request now.

    The node renews and retries by itself. Use this after fixing a problem, instead of waiting for the next attempt.
    """
    _renew(state, force=force, as_json=as_json)


def _renew(state: CliContext, *, force: bool, as_json: bool) -> None:
    """Ask the running node for a certificate and print the result. Raises NodeError if there is a problem."""
    from coopnode.node.https.rpc_schemas import RenewCertificate

    status = state.execute(RenewCertificate(force=force))
    if status.problem is not None:
        if status.next_attempt_at_ms is not None:
            output.print_note(f"The node tries again at {output.format_time(status.next_attempt_at_ms)}.")
        raise NodeError(status.problem)
    if status.expires_at_ms is None:
        raise NodeError("HTTPS is off. Turn it on with `coopnode https enable`.")
    if as_json:
        output.print_json(status)
    else:
        expiry = output.format_time(status.expires_at_ms)
        output.print_line(f"The certificate for {status.host} is valid until {expiry} and renews automatically.")


def _get_public_url(address: str | None, config: NodeConfig) -> str:
    """Return the HTTPS URL for a host name, IP address or URL. Raises InvalidInputError if there is none."""
    from urllib.parse import urlsplit

    from coopnode.p2p.address_policy import find_public_ips, parse_ip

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
    from coopnode.node.https.manager import check_acme_installed

    check_acme_installed()
    from coopnode.node.https.acme_client import fetch_terms_url

    terms_url = fetch_terms_url(config.acme_directory_url, Environment())
    if terms_url not in ("", config.acme_accepted_terms):
        output.print_line(f"The certificate authority's terms of service: {terms_url}")
        if not accept_terms:
            click.confirm("Do you accept them?", abort=True, err=True)
    return terms_url
