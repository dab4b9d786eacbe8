"""The `coopnode guest` commands: limits on unpaid orders, blocked buyers and erasure."""

from __future__ import annotations

import click

from coopnode.node.cli import output
from coopnode.node.cli.command_index import add_subcommands
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.shop.buyers.guests import rpc_schemas


@click.group("guest")
@with_examples("coopnode guest set --stock-percent 20", "coopnode guest block 'Corner Shop'")
def guest() -> None:
    """Limit unpaid orders, block buyers, or erase a guest's data."""


@add_command(guest, "block", "'Corner Shop'", "--order 7c1f")
@click.argument("buyer", default="")
@click.option("--order", default="", help="Block whoever placed this order.")
@click.option("--site-only", is_flag=True, help="Refuse orders through the member's site, but not the member's own.")
def block_buyer(state: CliContext, buyer: str, *, order: str, site_only: bool) -> None:
    """Refuse BUYER: a member with their site, a company or an email address.

    Their orders that you have not accepted yet are rejected.
    """
    _print_settings(state.execute(rpc_schemas.BlockBuyer(buyer, order=order, site_only=site_only)))


@add_command(guest, "unblock", "'Corner Shop'")
@click.argument("buyer")
def unblock_buyer(state: CliContext, buyer: str) -> None:
    """Admit BUYER again."""
    _print_settings(state.execute(rpc_schemas.BlockBuyer(buyer, is_blocked=False)))


def _print_erased_guest_data(erased: rpc_schemas.ErasedGuestData) -> None:
    checkouts = output.pluralize(erased.checkouts, "checkout")
    rooms = output.pluralize(erased.rooms, "goal room")
    output.print_line(f"Erased the guest from {checkouts}, {rooms} and {output.pluralize(erased.reports, 'report')}.")


def _print_settings(settings: rpc_schemas.GuestSettingsView) -> None:
    output.exit_if_json(settings)
    limits = settings.limits
    output.print_line(f"Unpaid orders may hold {limits.stock_percent} % of the stock, a day's places or a code's uses.")
    output.print_line(f"With a confirmed email address: {max(limits.stock_percent, limits.confirmed_percent)} %.")
    output.print_line(f"Days until expiry: {limits.payment_days} if unpaid, {limits.pickup_days} if not picked up.")
    blocked = ", ".join(f"{entry.name} ({entry.kind})" for entry in settings.blocked)
    output.print_line(f"Blocked buyers: {blocked or 'none'}")


add_subcommands(guest)


add_operation(guest, rpc_schemas.GetGuestSettings, _print_settings)
add_operation(guest, rpc_schemas.SetGuestLimits, _print_settings, "--stock-percent 20 --pickup-days 5")
add_operation(guest, rpc_schemas.EraseGuestData, _print_erased_guest_data, "rosa@example.org")
