"""The `coopnode payment joint` commands."""

from __future__ import annotations

import click

from coopnode.modules.joint_payments import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import with_examples
from coopnode.node.cli.operations import add_operation

_REFERENCE = "RF45H3K9T2M7Q4XA"


@click.group("joint")
@with_examples("coopnode payment joint license 'Farm Shop' 2000", "coopnode payment joint list")
def joint() -> None:
    """Let buyers pay one shop for a cart from several."""


def _describe_license(row: schemas.CollectingAccountView) -> str:
    if row.limit is None:
        return "ended"
    if row.is_paused:
        return "paused since a recovery"
    if not row.is_accepted:
        return "not accepted"
    return "in advance only" if row.advance_only else "in use"


def _print_list(result: schemas.JointPaymentList) -> None:
    accounts = (
        (
            *((row.member_name, "you") if row.role == "seller" else ("you", row.member_name)),
            _describe_license(row),
            row.limit.text if row.limit else "",
            row.owed.text,
            row.unpaid.text,
        )
        for row in result.accounts
    )
    output.print_table(
        ("collector", "seller", "license", ">limit", ">not yet paid to seller", ">buyers owe"),
        accounts,
        empty="No licenses yet. Grant one with `coopnode payment joint license`.",
    )
    if result.payments:
        output.print_line()
        rows = ((row.reference, row.total.text, row.status.replace("_", " "), row.sellers) for row in result.payments)
        output.print_table(("reference", ">total", "status", "sellers"), rows)
    if result.total > len(result.payments):
        output.print_line(f"There are {result.total} payments. Use --page or --query for the others.")


def _print_payment(view: schemas.JointPaymentView) -> None:
    balance = view.joint.balance_due
    output.print_line(f"{view.joint.payment.reference}  {view.customer}")
    rows = ((row.member_name, row.number, row.status, row.amount.text, row.collected.text) for row in view.orders)
    output.print_table(("seller", "order", "status", ">amount", ">collected"), rows)
    remark = ", which is due as a refund" if balance.minor < 0 else ""
    output.print_line(f"Paid: {view.joint.paid.text}. Balance: {balance.text}{remark}.")
    for held in view.joint.payment.other_currencies:
        output.print_line(f"{held.text} is due back. Record that with `refund --currency {held.currency}`.")
    if view.joint.pending_refund.minor:
        output.print_line(f"A refund of {view.joint.pending_refund.text} awaits its seller's approval.")
    output.print_lines(view.advances)
    if view.follow_up:
        output.print_line(view.follow_up)
    if view.releasable.minor:
        output.print_line(f"To apply it: coopnode payment joint apply-refund {view.joint.payment.reference}")
    if view.stripe and view.stripe.pending_refund:
        output.print_line(f"Stripe is refunding {view.stripe.pending_refund.text}.")
    if view.is_incomplete:
        output.print_line("An order is missing since a restore. Its seller may still return it.")


add_operation(
    joint,
    schemas.GrantCollectingLicense,
    "Licensed {member}. They start collecting with `coopnode payment joint accept`.",
    "coopnode payment joint license 'Farm Shop' 2000",
)
add_operation(
    joint,
    schemas.RevokeCollectingLicense,
    "{member} collects for no new order of yours.",
    "coopnode payment joint revoke 'Farm Shop'",
)
add_operation(
    joint,
    schemas.StartCollecting,
    "You collect for {member} while you have their license. Check whether the law requires a payment license.",
    "coopnode payment joint accept Mill",
)
add_operation(joint, schemas.StopCollecting, "Buyers now pay {member} separately.", "coopnode payment joint stop Mill")
add_operation(joint, schemas.ListJointPayments, _print_list, "coopnode payment joint list")
add_operation(joint, schemas.GetJointPayment, _print_payment, f"coopnode payment joint show {_REFERENCE}")
add_operation(
    joint,
    schemas.RecordJointPayment,
    _print_payment,
    f"coopnode payment joint record {_REFERENCE} --method cash",
    broadcast=True,
)
add_operation(
    joint, schemas.RefundJointPayment, _print_payment, f"coopnode payment joint refund {_REFERENCE}", broadcast=True
)
add_operation(
    joint, schemas.ApplyJointRefund, _print_payment, f"coopnode payment joint apply-refund {_REFERENCE}", broadcast=True
)
add_operation(
    joint,
    schemas.ConfirmRemittance,
    "Recorded. Not yet paid to the seller: {result.text}.",
    "coopnode payment joint received 'Farm Shop' 250",
    broadcast=True,
)
