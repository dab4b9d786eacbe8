"""Parse the forms of `macros/standing_orders.html`, which the admin and the account pages share."""

from __future__ import annotations

from collections.abc import Mapping

from coopnode.common.errors import InvalidInputError
from coopnode.common.money import parse_quantity_input
from coopnode.modules.standing_orders.rpc_schemas import ChangeStandingOrder, CreateStandingOrder, EditStandingOrder
from coopnode.shop.cart.models import ShoppingCart


def parse_creation(form: Mapping[str, str]) -> CreateStandingOrder:
    """Parse the form that repeats an order. Raises InvalidInputError."""
    weeks = parse_number(form.get("interval", "1"))
    return CreateStandingOrder(form.get("order", ""), weeks, form.get("next_date", ""), form.get("prices", ""))


def parse_change(form: Mapping[str, str]) -> ChangeStandingOrder:
    """Parse the form with the buttons to skip, pause and so on."""
    action = form.get("action", "")
    return ChangeStandingOrder(form.get("id", ""), action, form.get("next_date" if action == "skip" else "prices", ""))


def parse_edit(form: Mapping[str, str], cart: ShoppingCart) -> EditStandingOrder:
    """Parse the edit form. `add_cart` also sets the cart's products and quantities. Raises InvalidInputError."""
    quantities = []
    weekdays = {}
    notes = {}
    for name, value in form.items():
        kind, _, key = name.partition(":")
        seller, _, sku = key.partition(":")
        if kind == "quantity":
            quantities.append((seller, sku, parse_quantity_input(value.strip() or "0")))
        elif kind == "weekday" and value:
            weekdays[seller] = parse_number(value)
        elif kind == "note":
            notes[seller] = value
    if form.get("add_cart"):
        quantities += [(item.seller.hex(), item.sku, item.quantity) for item in cart.items]
    interval_weeks = parse_number(form.get("interval", ""))
    return EditStandingOrder(
        form.get("id", ""), interval_weeks, form.get("next_date", ""), quantities, weekdays, notes=notes
    )


def parse_number(text: str) -> int:
    """Parse the value of a select field. Raises InvalidInputError."""
    if not (text.isascii() and text.isdigit() and len(text) < 10):
        raise InvalidInputError("The form was invalid and nothing was changed. Reload the page and try again.")
    return int(text)
