"""The checkout's `repeat` field."""

from __future__ import annotations

from contextlib import suppress

from coopnode.common.errors import InvalidInputError
from coopnode.modules.standing_orders import forms, operations
from coopnode.modules.standing_orders.models import MEMBER
from coopnode.modules.standing_orders.rpc_schemas import CreateStandingOrder
from coopnode.node.storage import Transaction
from coopnode.shop.cart.pages.checkout import CheckoutExtension


class RepeatField(CheckoutExtension):
    """Starts a standing order for a checkout."""

    def check(self, tx: Transaction) -> None:
        """Raise InvalidInputError if the visitor cannot start one."""
        if self.buyer is None and not self.is_member:
            raise InvalidInputError("Sign in again to repeat this order, or order it only once.")
        account_id = MEMBER.account_id if self.buyer is None else self.buyer.buying_account_id
        operations.check_can_create(tx, account_id, forms.parse_number(self.form["repeat"]))

    async def confirm(self, checkout_id: bytes) -> None:
        """Start it, unless it exists."""
        if self.buyer is not None or self.is_member:
            user_id = MEMBER.user_id if self.buyer is None else self.buyer.user.user_id
            with suppress(InvalidInputError):  # every seller has declined, which the next page says
                creation = CreateStandingOrder("", forms.parse_number(self.form["repeat"]))
                await self.node.run_action(
                    lambda tx: operations.repeat_checkout(tx, self.node.context, checkout_id, creation, user_id)
                )
