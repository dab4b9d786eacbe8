"""Requests of the RPC operations that change an accepted order."""

from __future__ import annotations

from msgspec import Struct, field

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.protocol.decimals import Quantity
from coopnode.shop.orders.rpc_schemas import OrderView
from coopnode.shop.orders.schemas import AmendmentSchema


class OrderChanges(Struct, kw_only=True):
    """What a seller wants to change. Quantities apply first, then prices and the shipping fee, then the discount."""

    quantities: list[tuple[str, Quantity]] = field(default_factory=list)
    """(SKU, new quantity including what has shipped). A new SKU adds a line, and 0 removes one."""
    keep_prices: bool = False
    """Do not evaluate quantity prices and shipping rates again."""
    prices: dict[str, int] = field(default_factory=dict)
    """By SKU, a unit price in minor units that replaces the line's price and discounts."""
    shipping_fee_minor: int | None = None
    """Gross or net, like the current fee."""
    discount_minor: int = 0
    """Including tax. What the goods cannot absorb is taken off the shipping fee."""
    is_discount_before_tax: bool = False
    """Take `discount_minor` off the goods' own prices instead, so that net goods also bear less tax."""
    discount_bp: int = 0
    """A share of the price of the goods, instead of `discount_minor`."""
    discount_sku: str = ""
    """Limits the discount to one product."""
    remove_discounts: bool = False
    """Withdraw the discounts of earlier amendments."""
    reason: str = ""
    restock: bool = False
    """Put removed goods back on sale even if their product is sold out."""

    @property
    def affects_prices(self) -> bool:
        """Whether anything changes apart from quantities, which are charged at the usual prices."""
        return self != OrderChanges(quantities=self.quantities, reason=self.reason, restock=self.restock)


class PreviewAmendment(RpcRequest[AmendmentSchema], tag="order.preview_amendment"):
    """Return what changing an order would do, without changing it."""

    permission = Permission.ORDERS_WRITE
    order: str
    changes: OrderChanges

    def list_permissions(self) -> list[Permission]:
        """Changing what the customer pays needs a further permission."""
        return [self.permission, Permission.CUSTOMER_PRICES_WRITE] if self.changes.affects_prices else [self.permission]


class AmendOrder(RpcRequest[OrderView], tag="order.amend"):
    """Change an accepted order, or propose the change to the buyer if it needs their consent."""

    permission = Permission.ORDERS_WRITE
    order: str
    changes: OrderChanges
    expected_version: int | None = None
    """As in `SubmitOrderAction`."""

    def list_permissions(self) -> list[Permission]:
        """Changing what the customer pays needs a further permission."""
        return [self.permission, Permission.CUSTOMER_PRICES_WRITE] if self.changes.affects_prices else [self.permission]
