"""The `coopnode user` commands: users, roles and the audit log."""

from __future__ import annotations

import click

from coopnode.common.permissions import Role
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.runtime.audit_schemas import AuditPage, ListAuditEntries
from coopnode.node.runtime.rpc_schemas import CreateLoginLink
from coopnode.shop.users import rpc_schemas
from coopnode.shop.users.cli.login import print_login_link

_ROLES = click.Choice([role.value for role in Role])


@click.group("user")
@with_examples("coopnode user add ben --role fulfillment", "coopnode user audit --user ben")
def user() -> None:
    """Manage who can log in, and read the audit log."""


@add_command(user, "add", "ben --role fulfillment", "ida@example.org --role manager --vote")
@click.argument("username")
@click.option("--role", type=_ROLES, required=True, help="What the user may see and change.")
@click.option("--vote", "can_vote", is_flag=True, help="Let the user vote and speak for the business in the co-op.")
def add_user(state: CliContext, username: str, role: str, *, can_vote: bool) -> None:
    """Add a user and print their one-time invitation link."""
    _execute_and_invite(state, rpc_schemas.AddUser(username, Role(role), can_vote))


@add_command(user, "second-factor", "", "required")
@click.argument("policy", type=click.Choice(["required", "optional"]), required=False)
def set_second_factor_policy(state: CliContext, policy: str | None) -> None:
    """Show or set whether users need a passkey or an authenticator app."""
    listed = state.execute(
        rpc_schemas.ListUsers() if policy is None else rpc_schemas.SetSecondFactorPolicy(policy == "required")
    )
    output.exit_if_json(listed)
    output.print_line(f"A second factor is {'required' if listed.is_second_factor_required else 'optional'}.")
    if names := [view.username for view in listed.users if not (view.has_totp or view.passkeys or view.is_disabled)]:
        output.print_line(f"Users without one: {', '.join(names)}.")


@add_command(user, "reset", "ben")
@click.argument("username")
def reset_user(state: CliContext, username: str) -> None:
    """Delete a user's credentials, log them out, and print a new link.

    Use this if someone else may have had access to the account. Their open offers and quotes end, as do the goal room
    links that they were shown.
    """
    _execute_and_invite(state, rpc_schemas.ResetUser(username))


def _print_audit_log(page: AuditPage) -> None:
    rows = [
        (output.format_time(entry.at_ms), entry.actor or "-", entry.channel, entry.action, entry.target, entry.outcome)
        for entry in page.entries
    ]
    if rows:
        output.print_table(("time", "user", "channel", "action", "target", "outcome"), rows)
    output.print_line(f"{len(rows)} of {output.pluralize(page.total, 'entry', 'entries')}.")


def _print_users(listed: rpc_schemas.UserList) -> None:
    output.print_table(
        ("user", "role", "votes", "logs in with", "last login"),
        map(_format_row, listed.users),
        empty="There are no users yet. `coopnode login` creates the owner.",
    )


def _print_changed_user(changed: rpc_schemas.UserView) -> None:
    if changed.is_disabled:
        status = "disabled"
    elif changed.can_vote:
        status = "may vote"
    else:
        status = "may not vote"
    output.print_line(f"{changed.username}: {changed.role}, {status}.")


def _execute_and_invite(state: CliContext, request: rpc_schemas.AddUser | rpc_schemas.ResetUser) -> None:
    with state.open_client() as client:
        view = client.execute(request)
        can_invite = client.is_running and not view.is_disabled
        link = client.execute(CreateLoginLink(view.username, is_invitation=True)) if can_invite else None
    output.exit_if_json({"user": view, "link": link})
    if link is not None:
        print_login_link(link)
    else:
        step = "Enable the user" if view.is_disabled else "Start the node"
        output.print_line(f"Saved. {step}, then get a link with `coopnode login {view.username}`.")


def _format_row(view: rpc_schemas.UserView) -> tuple[str, ...]:
    methods = ["password and code" if view.has_totp else "password"] * view.has_password
    methods += [output.pluralize(view.passkeys, "passkey")] * bool(view.passkeys)
    return (
        view.username,
        f"{view.role} (disabled)" if view.is_disabled else view.role,
        "yes" if view.can_vote else "no",
        ", ".join(methods) or "link only",
        output.format_time(view.last_login_ms) if view.last_login_ms else "never",
    )


add_operation(user, ListAuditEntries, _print_audit_log, "--user ben --since 2026-12-01", "--sensitive")
add_operation(user, rpc_schemas.ListUsers, _print_users)
add_operation(user, rpc_schemas.SetUser, _print_changed_user, "ben --role manager --vote", "ben --disable")
add_operation(
    user,
    rpc_schemas.RemoveUser,
    "Removed {result.username}. Any API tokens, webhooks, feeds, discount codes, licenses, invoice details, "
    "standing orders, proxies and logins to hosted shops of theirs stay, as do members whom they invited to goal "
    "rooms: see `coopnode user audit --user {result.username}`.",
    "ben",
)
