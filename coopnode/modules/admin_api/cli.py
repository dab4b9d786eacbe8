"""The `coopnode token` commands."""

from __future__ import annotations

import click

from coopnode.common.permissions import Role
from coopnode.modules.admin_api import rpc_schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation


@click.group("token")
@with_examples("coopnode token add till --scope stock:write", "coopnode token revoke till")
def token() -> None:
    """Manage tokens for the admin API."""


@add_command(
    token, "add", "till --scope products:read --scope stock:write", "bookkeeping --role accountant --expires-days 365"
)
@click.argument("name")
@click.option(
    "--scope", "scopes", multiple=True, metavar="SCOPE", help=f"Repeatable. One of {', '.join(rpc_schemas.API_SCOPES)}."
)
@click.option("--role", type=click.Choice([role.value for role in Role]), help="Grant the scopes that this role has.")
@click.option("--expires-days", type=int, help="Days until the token expires. By default it does not.")
def add_token(
    state: CliContext, name: str, scopes: tuple[str, ...], role: str | None, expires_days: int | None
) -> None:
    """Create a token and print it. It is shown only once."""
    issued = state.execute(rpc_schemas.AddApiToken(name, list(scopes), role or "", expires_days))
    output.exit_if_json(issued)
    output.print_note("Copy this token now. It will not be shown again.")
    output.print_line(issued.secret)


def _print_tokens(listed: rpc_schemas.ApiTokenList) -> None:
    output.print_table(
        ("Name", "Scopes", "Expires", "Last used"),
        map(_format_row, listed.tokens),
        empty="No tokens. Create one with `coopnode token add NAME`.",
    )


def _format_row(view: rpc_schemas.ApiTokenView) -> tuple[str, ...]:
    expires, last_used = (
        "never" if at_ms is None else output.format_time(at_ms) for at_ms in (view.expires_at_ms, view.last_used_ms)
    )
    return view.name, " ".join(view.scopes), "expired" if view.is_expired else expires, last_used


add_operation(token, rpc_schemas.ListApiTokens, _print_tokens)
add_operation(token, rpc_schemas.RevokeApiToken, "Revoked the token '{name}'.", "till")
