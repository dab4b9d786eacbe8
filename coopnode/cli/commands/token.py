"""The `coopnode token` commands."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.permissions import Role
from coopnode.integrations.rpc_schemas import API_SCOPES, AddApiToken, ApiTokenView, ListApiTokens, RevokeApiToken


@click.group("token")
@with_examples("coopnode token add till --scope stock:write", "coopnode token revoke till")
def token() -> None:
    """Manage tokens for the admin API."""


@token.command("add")
@click.argument("name")
@click.option("--scope", "scopes", multiple=True, metavar="SCOPE", help=f"Repeatable. One of {', '.join(API_SCOPES)}.")
@click.option("--role", type=click.Choice([role.value for role in Role]), help="Grant the scopes that this role has.")
@click.option("--expires-days", type=int, help="Days until the token expires. By default it does not.")
@json_option
@with_examples(
    "coopnode token add till --scope products:read --scope stock:write",
    "coopnode token add bookkeeping --role accountant --expires-days 365",
)
@pass_state
def add_token(
    state: CliContext, name: str, scopes: tuple[str, ...], role: str | None, expires_days: int | None, *, as_json: bool
) -> None:
    """Create a token and print it. It is shown only once."""
    issued = state.execute(AddApiToken(name, list(scopes), role or "", expires_days))
    if as_json:
        output.print_json(issued)
    else:
        output.print_note("Copy this token now. It will not be shown again.")
        output.print_line(issued.secret)


@token.command("list")
@json_option
@with_examples("coopnode token list")
@pass_state
def list_tokens(state: CliContext, *, as_json: bool) -> None:
    """List the tokens."""
    listed = state.execute(ListApiTokens())
    if as_json:
        output.print_json(listed)
    elif listed.tokens:
        output.print_table(("Name", "Scopes", "Expires", "Last used"), map(_format_row, listed.tokens))
    else:
        output.print_line("No tokens. Create one with `coopnode token add NAME`.")


@token.command("revoke")
@click.argument("name")
@json_option
@with_examples("coopnode token revoke till")
@pass_state
def revoke_token(state: CliContext, name: str, *, as_json: bool) -> None:
    """Revoke a token at once."""
    remaining = state.execute(RevokeApiToken(name))
    if as_json:
        output.print_json(remaining)
    else:
        output.print_line(f"Revoked the token '{name}'.")


def _format_row(view: ApiTokenView) -> tuple[str, ...]:
    expires, last_used = (
        "never" if at_ms is None else output.format_time(at_ms) for at_ms in (view.expires_at_ms, view.last_used_ms)
    )
    return view.name, " ".join(view.scopes), "expired" if view.is_expired else expires, last_used
