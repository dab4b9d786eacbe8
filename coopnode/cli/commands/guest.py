"""The `coopnode guest` commands: limits on unpaid orders, blocked buyers and erasure."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.features import Providers
from coopnode.sales.guests.rpc_schemas import (
    BlockBuyer,
    EraseGuestData,
    GetGuestSettings,
    GuestSettingsView,
    SetGuestLimits,
)


@click.group("guest")
@with_examples("coopnode guest set --stock-percent 20", "coopnode guest block 'Corner Shop'")
def guest() -> None:
    """Limit unpaid orders, block buyers, or erase a guest's data."""


@guest.command("show")
@json_option
@with_examples("coopnode guest show")
@pass_state
def show_settings(state: CliContext, *, as_json: bool) -> None:
    """Show your limits and the blocked buyers."""
    _print_settings(state.execute(GetGuestSettings()), as_json=as_json)


@guest.command("set")
@click.option(
    "--stock-percent", type=int, help="Share of a product's stock or a day's places that unpaid orders may hold."
)
@click.option("--confirmed-percent", type=int, help="The same, for buyers who confirmed their address on your site.")
@click.option("--payment-days", type=int, help="Days after the due date until an order not paid in advance expires.")
@click.option("--pickup-days", type=int, help="Days until a guest's unpaid order expires if it is not picked up.")
@json_option
@with_examples("coopnode guest set --stock-percent 20 --pickup-days 5")
@pass_state
def set_limits(state: CliContext, /, *, as_json: bool, **limits: int | None) -> None:
    """Change your limits. They also apply to open orders."""
    _print_settings(state.execute(SetGuestLimits(**limits)), as_json=as_json)


@guest.command("block")
@click.argument("buyer", default="")
@click.option("--order", default="", help="Block whoever placed this order.")
@click.option("--site-only", is_flag=True, help="Refuse orders through the member's site, but not the member's own.")
@json_option
@with_examples("coopnode guest block 'Corner Shop'", "coopnode guest block --order 7c1f")
@pass_state
def block_buyer(state: CliContext, buyer: str, *, order: str, site_only: bool, as_json: bool) -> None:
    """Refuse BUYER: a member with their site, a company or an email address.

    Their orders that you have not accepted yet are rejected.
    """
    _print_settings(state.execute(BlockBuyer(buyer, order=order, site_only=site_only)), as_json=as_json)


@guest.command("unblock")
@click.argument("buyer")
@json_option
@with_examples("coopnode guest unblock 'Corner Shop'")
@pass_state
def unblock_buyer(state: CliContext, buyer: str, *, as_json: bool) -> None:
    """Admit BUYER again."""
    _print_settings(state.execute(BlockBuyer(buyer, is_blocked=False)), as_json=as_json)


@guest.command("erase")
@click.argument("email")
@json_option
@with_examples("coopnode guest erase rosa@example.org")
@pass_state
def erase_guest(state: CliContext, email: str, *, as_json: bool) -> None:
    """Erase the checkouts, goal rooms and reports of the guest who entered EMAIL on your site.

    Orders that are not accepted yet are canceled. Your own sales records and invoices are kept.
    """
    erased = state.execute(EraseGuestData(email))
    if as_json:
        output.print_json(erased)
    else:
        checkouts, rooms = output.pluralize(erased.checkouts, "checkout"), output.pluralize(erased.rooms, "goal room")
        output.print_line(
            f"Erased the guest from {checkouts}, {rooms} and {output.pluralize(erased.reports, 'report')}."
        )


def _print_settings(settings: GuestSettingsView, *, as_json: bool) -> None:
    if as_json:
        output.print_json(settings)
        return
    limits = settings.limits
    output.print_line(f"Unpaid orders may hold {limits.stock_percent} % of a product's stock or a day's places.")
    output.print_line(f"With a confirmed email address: {max(limits.stock_percent, limits.confirmed_percent)} %.")
    output.print_line(f"Days until expiry: {limits.payment_days} if unpaid, {limits.pickup_days} if not picked up.")
    blocked = ", ".join(f"{entry.name} ({entry.kind})" for entry in settings.blocked)
    output.print_line(f"Blocked buyers: {blocked or 'none'}")


for _command in Providers[click.Command]("guest_command").load_all():
    guest.add_command(_command)
