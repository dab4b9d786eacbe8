"""The `coopnode user` commands: users, roles and the audit log."""

from __future__ import annotations

import click

from coopnode.accounts.rpc_schemas import (
    AddUser,
    AuditChannel,
    ListAuditEntries,
    ListUsers,
    RemoveUser,
    ResetUser,
    SetSecondFactorPolicy,
    SetUser,
    UserView,
)
from coopnode.cli import output
from coopnode.cli.commands.login import print_login_link
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.permissions import Role
from coopnode.node.rpc_schemas import CreateLoginLink

_ROLES = click.Choice([role.value for role in Role])


@click.group("user")
@with_examples("coopnode user add ben --role fulfillment", "coopnode user audit --user ben")
def user() -> None:
    """Manage who can log in, and read the audit log."""


@user.command("list")
@json_option
@with_examples("coopnode user list")
@pass_state
def list_users(state: CliContext, *, as_json: bool) -> None:
    """List the users."""
    listed = state.execute(ListUsers())
    if as_json:
        output.print_json(listed)
    elif not listed.users:
        output.print_line("There are no users yet. `coopnode login` creates the owner.")
    else:
        output.print_table(("user", "role", "votes", "logs in with", "last login"), map(_format_row, listed.users))


@user.command("add")
@click.argument("username")
@click.option("--role", type=_ROLES, required=True, help="What the user may see and change.")
@click.option("--vote", "can_vote", is_flag=True, help="Let the user vote and speak for the business in the co-op.")
@json_option
@with_examples("coopnode user add ben --role fulfillment", "coopnode user add ida@example.org --role manager --vote")
@pass_state
def add_user(state: CliContext, username: str, role: str, *, can_vote: bool, as_json: bool) -> None:
    """Add a user and print their one-time invitation link."""
    _execute_and_invite(state, AddUser(username, Role(role), can_vote), as_json=as_json)


@user.command("set")
@click.argument("username")
@click.option("--role", type=_ROLES, help="What the user may see and change.")
@click.option("--vote/--no-vote", "can_vote", default=None, help="Grant or withdraw the right to vote.")
@click.option("--disable/--enable", "is_disabled", default=None, help="Block the user, or let them log in again.")
@json_option
@with_examples("coopnode user set ben --role manager --vote", "coopnode user set ben --disable")
@pass_state
def set_user(
    state: CliContext,
    username: str,
    role: str | None,
    *,
    can_vote: bool | None,
    is_disabled: bool | None,
    as_json: bool,
) -> None:
    """Change a user's role or right to vote, or disable them."""
    changed = state.execute(SetUser(username, Role(role) if role else None, can_vote, is_disabled))
    if as_json:
        output.print_json(changed)
    else:
        status = "disabled" if changed.is_disabled else "may vote" if changed.can_vote else "may not vote"
        output.print_line(f"{changed.username}: {changed.role}, {status}.")


@user.command("second-factor")
@click.argument("policy", type=click.Choice(["required", "optional"]), required=False)
@json_option
@with_examples("coopnode user second-factor", "coopnode user second-factor required")
@pass_state
def set_second_factor_policy(state: CliContext, policy: str | None, *, as_json: bool) -> None:
    """Show or set whether users need a passkey or an authenticator app."""
    listed = state.execute(ListUsers() if policy is None else SetSecondFactorPolicy(policy == "required"))
    if as_json:
        output.print_json(listed)
        return
    output.print_line(f"A second factor is {'required' if listed.is_second_factor_required else 'optional'}.")
    if names := [view.username for view in listed.users if not (view.has_totp or view.passkeys or view.is_disabled)]:
        output.print_line(f"Users without one: {', '.join(names)}.")


@user.command("reset")
@click.argument("username")
@json_option
@with_examples("coopnode user reset ben")
@pass_state
def reset_user(state: CliContext, username: str, *, as_json: bool) -> None:
    """Delete a user's credentials, log them out, and print a new link.

    Use this if someone else may have had access to the account.
    """
    _execute_and_invite(state, ResetUser(username), as_json=as_json)


@user.command("remove")
@click.argument("username")
@json_option
@with_examples("coopnode user remove ben")
@pass_state
def remove_user(state: CliContext, username: str, *, as_json: bool) -> None:
    """Remove a user. Their entries in the audit log stay."""
    removed = state.execute(RemoveUser(username))
    if as_json:
        output.print_json(removed)
    else:
        output.print_line(f"Removed {removed.username}.")


@user.command("audit")
@click.option("--user", "actor", default="", help="Only this user or API token.")
@click.option("--channel", type=click.Choice([channel.value for channel in AuditChannel]), help="Only this channel.")
@click.option("--search", "text", default="", help="Only actions or targets that contain this text.")
@click.option("--since", default="", metavar="DATE", help="Only from this day on, such as 2026-12-31.")
@click.option("--sensitive", is_flag=True, help="Only changes to credentials, bank details, keys and users.")
@click.option("--limit", type=click.IntRange(1, 1_000), default=50, show_default=True, help="Number of entries.")
@click.option("--offset", type=click.IntRange(0), default=0, help="Number of entries to skip.")
@json_option
@with_examples("coopnode user audit --user ben --since 2026-12-01", "coopnode user audit --sensitive")
@pass_state
def show_audit_log(
    state: CliContext,
    *,
    actor: str,
    channel: str | None,
    text: str,
    since: str,
    sensitive: bool,
    limit: int,
    offset: int,
    as_json: bool,
) -> None:
    """Show who did what, newest first."""
    page = state.execute(ListAuditEntries(actor, channel or "", text, since, sensitive, limit, offset))
    if as_json:
        output.print_json(page)
        return
    rows = [
        (output.format_time(entry.at_ms), entry.actor or "-", entry.channel, entry.action, entry.target, entry.outcome)
        for entry in page.entries
    ]
    if rows:
        output.print_table(("time", "user", "channel", "action", "target", "outcome"), rows)
    output.print_line(f"{len(rows)} of {output.pluralize(page.total, 'entry', 'entries')}.")


def _execute_and_invite(state: CliContext, request: AddUser | ResetUser, *, as_json: bool) -> None:
    with state.open_client() as client:
        view = client.execute(request)
        can_invite = client.is_running and not view.is_disabled
        link = client.execute(CreateLoginLink(view.username, is_invitation=True)) if can_invite else None
    if as_json:
        output.print_json({"user": view, "link": link})
    elif link is not None:
        print_login_link(link)
    else:
        step = "Enable the user" if view.is_disabled else "Start the node"
        output.print_line(f"Saved. {step}, then get a link with `coopnode login {view.username}`.")


def _format_row(view: UserView) -> tuple[str, ...]:
    methods = ["password and code" if view.has_totp else "password"] * view.has_password
    methods += [output.pluralize(view.passkeys, "passkey")] * bool(view.passkeys)
    return (
        view.username,
        f"{view.role} (disabled)" if view.is_disabled else view.role,
        "yes" if view.can_vote else "no",
        ", ".join(methods) or "link only",
        output.format_time(view.last_login_ms) if view.last_login_ms else "never",
    )
