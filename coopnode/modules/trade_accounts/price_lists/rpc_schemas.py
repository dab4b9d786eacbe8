"""Requests and results of the RPC operations on contract price lists."""

from __future__ import annotations

from typing import Annotated, ClassVar

from msgspec import Struct

from coopnode.common.inputs import Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import NamedMember
from coopnode.protocol.orders.price_lines import PriceLine

PAGE_SIZE = 50


class PriceListCustomer(Struct):
    """A member, or a company with a trade account."""

    customer: str
    """Its member ID or company key, in hex."""
    name: str


class PriceListView(Struct):
    """A price list without its lines."""

    name: str
    seller: NamedMember
    currency: str
    tax_included: bool | None
    """None if each price has the same tax basis as its listing."""
    line_count: int
    updated_at_ms: int
    customers: list[PriceListCustomer]
    """Those that the list names. Empty for a received list."""
    group_size: int
    """The number of approved trade accounts that have this list as theirs. 0 for a received list."""


class PriceListOverview(Struct):
    """The price lists that this member gives and receives."""

    price_lists: list[PriceListView]
    received: list[PriceListView]
    candidates: list[PriceListCustomer]
    """The customers that a list can name."""
    currency: str
    """The default for a new list."""


class PriceListPage(Struct):
    """A price list with some of its lines."""

    price_list: PriceListView
    lines: list[tuple[int, dict[str, str]]]
    """Each line's number, counted from 1, and its cells as in an exported file."""


class PriceListProblem(Struct):
    """Products whose contract price has no effect."""

    reason: str
    """unknown_sku, no_price, other_currency or above_regular."""
    count: int
    examples: list[str]


class PriceListCheck(Struct):
    """The result of comparing a price list with the catalog."""

    problems: list[PriceListProblem]


class PriceListFile(Struct):
    """A price list in the format that the import reads."""

    csv: str
    line_count: int


class ListPriceLists(RpcRequest[PriceListOverview], tag="price_list.list"):
    """List the price lists that you give and receive."""

    permission = Permission.CUSTOMER_PRICES_READ
    http = "GET /price-lists"


class GetPriceList(RpcRequest[PriceListPage], tag="price_list.show"):
    """Show 50 lines of a price list."""

    permission = Permission.CUSTOMER_PRICES_READ
    name: str
    offset: Annotated[int, Option("Number of lines to skip.", limits=(0, None))] = 0
    code: Annotated[str, Option("Show the lines for this SKU or part number.")] = ""


class ImportPriceList(RpcRequest[PriceListView], tag="price_list.import"):
    """Create a price list or replace all its lines, and send it to its customers."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    is_long_running: ClassVar[bool] = True
    name: str
    lines: list[PriceLine]
    currency: str
    tax_included: bool | None = None
    customers: list[str] | None = None
    """IDs or names. None keeps the current ones."""


class UploadPriceList(RpcRequest[PriceListView], tag="price_list.upload"):
    """Create a price list or replace all its lines from CSV text, and send it to its customers."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    http = "POST /price-lists"
    is_long_running: ClassVar[bool] = True
    name: str
    content: str
    customers: list[str] | None = None
    """IDs or names. None keeps the current ones."""


class SetPriceListCustomers(RpcRequest[PriceListView], tag="price_list.set"):
    """Replace the customers that a price list names. An unknown list is created without lines."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    is_long_running: ClassVar[bool] = True
    name: str
    customers: list[str]
    """IDs or names."""


class AddPriceListLine(RpcRequest[PriceListView], tag="price_list.add"):
    """Add a line to a price list. It replaces a line for the same products, minimum quantity and dates."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    is_long_running: ClassVar[bool] = True
    name: str
    cells: dict[str, str]
    """As the user typed them, under the column names of an exported file."""


class RemovePriceList(RpcRequest[PriceListOverview], tag="price_list.remove"):
    """Remove a price list, or one of its lines."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    is_long_running: ClassVar[bool] = True
    name: str
    line: int | None = None
    """Counted from 1."""
    updated_at_ms: int | None = None
    """If given, the list must not have changed since then."""


class CheckPriceList(RpcRequest[PriceListCheck], tag="price_list.check"):
    """Find the lines of a price list that have no effect on the current catalog."""

    permission = Permission.CUSTOMER_PRICES_READ
    http = "GET /price-list-problems"
    is_long_running: ClassVar[bool] = True
    name: str


class ExportPriceList(RpcRequest[PriceListFile], tag="price_list.export"):
    """Export one of this member's price lists, or one that it has received."""

    permission = Permission.CUSTOMER_PRICES_READ
    name: str
    seller: str = ""
    """The hex ID of the member who sent the list."""

    def list_permissions(self) -> list[Permission]:
        """A received list is also part of purchasing."""
        return [self.permission, Permission.PURCHASING_READ] if self.seller else [self.permission]
