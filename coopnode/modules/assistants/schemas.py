"""The arguments of the tools. Assistants read these docstrings. Unknown fields are ignored, as UCP requires."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, Struct, field

from coopnode.common.schemas import LatLonText
from coopnode.node.catalog.product_api_schemas import MinorUnits, ProductId
from coopnode.node.catalog.schemas import QueryText

ShortText = Annotated[str, Meta(max_length=300)]


class UcpAgent(Struct, frozen=True):
    """The URL of a UCP platform's profile."""

    profile: Annotated[str, Meta(max_length=2_000)]


class RequestMeta(Struct, frozen=True):
    """Only for UCP platforms. Other clients leave it out."""

    agent: UcpAgent | None = field(default=None, name="ucp-agent")


class ToolArguments(Struct, frozen=True, kw_only=True):
    """What every tool accepts."""

    meta: RequestMeta = RequestMeta()


class PriceFilter(Struct, frozen=True):
    """In `context.currency`, with tax. A search compares `min` with the price of one unit, even in a pack of 100."""

    min: MinorUnits | None = None
    max: MinorUnits | None = None


class CatalogFilters(Struct, frozen=True):
    """A product must be in one of the categories, such as food/baking, and in the price range."""

    categories: Annotated[tuple[ShortText, ...], Meta(max_length=20)] = ()
    price: PriceFilter = PriceFilter()


class BuyerContext(Struct, frozen=True):
    """The currency of the price filter. Prices are never converted."""

    currency: Annotated[str, Meta(pattern="^([A-Z]{3})?$")] = ""


class CatalogRequest(Struct, frozen=True, kw_only=True):
    """What every catalog tool accepts."""

    filters: CatalogFilters = CatalogFilters()
    context: BuyerContext = BuyerContext()


class PageRequest(Struct, frozen=True):
    """The page size, and the cursor from the previous page."""

    limit: Annotated[int, Meta(ge=1)] = 10
    cursor: Annotated[str, Meta(pattern="^[0-9a-f.-]*$", max_length=2_000)] = ""


class CatalogSearch(CatalogRequest, frozen=True):
    """Keywords and filters."""

    query: QueryText = ""
    pagination: PageRequest = PageRequest()


class CatalogLookup(CatalogRequest, frozen=True):
    """Product or variant IDs."""

    ids: Annotated[tuple[ShortText, ...], Meta(min_length=1, max_length=20)]


class SelectedOption(Struct, frozen=True):
    """One value from a product's `options`."""

    name: ShortText
    label: ShortText


class ProductLookup(CatalogRequest, frozen=True):
    """A product or variant ID, the wanted options, and their names with the most important first."""

    id: ShortText
    selected: Annotated[tuple[SelectedOption, ...], Meta(max_length=8)] = ()
    preferences: Annotated[tuple[ShortText, ...], Meta(max_length=8)] = ()


class SearchCatalog(ToolArguments, frozen=True):
    """Search the products of all sellers. Each result has its top offer; get_product has the others."""

    catalog: CatalogSearch


class LookupCatalog(ToolArguments, frozen=True):
    """Get the current price and availability of known products or variants."""

    catalog: CatalogLookup


class GetProduct(ToolArguments, frozen=True):
    """Get one product with its full description, its options and every seller's offer."""

    catalog: ProductLookup


class PlanShoppingList(ToolArguments, frozen=True):
    """Propose a product for each line of a shopping list, and get a link at which the buyer reviews the cart.

    Show the buyer the products, and point out those with is_doubtful. Only matched lines are in the link.
    To pick another of a line's choices, call again with `choices`.
    Tell the buyer about each item with an unavailable_reason: its quantity is not the requested one.
    """

    text: Annotated[str, Meta(min_length=1, max_length=10_000, description="One item per line: 2 kg wheat flour")]
    choices: Annotated[dict[str, ProductId], Meta(description="The chosen `id` by line `key`.")] = {}
    near: LatLonText = ""
    ask_partners: Annotated[bool, Meta(description="Send the words of missing lines to partner co-ops.")] = True
