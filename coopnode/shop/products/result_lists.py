"""HTML for the parts of a page that repeat dozens of times: product cards and filter links.

As Jinja macros, these took most of a search page's processor time (see benchmarks/search_page.py). Autoescaping does
not apply here, so every text passes through `_escape`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import TYPE_CHECKING

from markupsafe import Markup, escape

from coopnode.common import i18n
from coopnode.common.i18n import _, format_integer, ngettext
from coopnode.common.money import format_money
from coopnode.common.schemas import Json
from coopnode.common.units import get_unit_symbol
from coopnode.node.catalog.listing_links import get_image_path, get_listing_path
from coopnode.node.catalog.listing_views import ListingView, ProductCard
from coopnode.node.catalog.unit_prices import (
    get_compared_offer_price,
    get_default_quantity,
    get_measure_unit,
    is_priced_by_measure,
)
from coopnode.node.catalog.variants import is_sold_out
from coopnode.shop.products.placeholders import render_product_placeholder
from coopnode.shop.site import filters

if TYPE_CHECKING:
    from coopnode.shop.products.search_urls import FilterLink

MAX_CARD_ATTESTERS = 3
_HTML_SYNTAX = re.compile("[&<>'\"]")
_CURRENT = ' aria-current="true"'
_PLACEHOLDER = (
    '<svg class="icon" viewBox="0 0 24 24" aria-hidden="true">'
    '<path d="M12 3l8 4v10l-8 4-8-4V7zM4 7l8 4 8-4M12 11v10"/></svg>'
)


def render_product_grid(
    items: Iterable[ProductCard],
    images: bool,
    rank: int = 2,
    *,
    single_seller: bool = False,
    eager_count: int = 0,
    return_path: str = "",
    cart_path: str = "/cart",
    id_prefix: str = "add",
) -> Markup:
    """Render product cards.

    Args:
        items: Listings with the fields that `format_products` adds.
        images: Whether this site shows images.
        rank: The level of each card's heading.
        single_seller: Whether to leave out the seller's name.
        eager_count: How many images are visible without scrolling, and are therefore loaded at once.
        return_path: The page's own path and query, percent-encoded. With it, cards get a button for the cart.
        cart_path: Where those buttons post to.
        id_prefix: How the IDs of those buttons begin. Each grid on a page needs its own.
    """
    label = _escape(_("Add to cart"))
    action = _escape(cart_path)
    cards = []
    for index, item in enumerate(items):
        card = _render_card(item, _render_image(item, images, "medium", index >= eager_count), rank, single_seller)
        button = _render_add_button(item, f"{id_prefix}{index}", label, action) if return_path else ""
        cards.append(f"<li>{card}{button}</li>\n")
    html = f'<ul class="product-grid">{"".join(cards)}</ul>'
    if return_path:
        html = (
            f'<form method="post" action="{action}" data-added="{_escape(_("Added to your cart."))}">'
            f'<input type="hidden" name="return_path" value="{_escape(return_path)}">{html}</form>'
        )
    return Markup(html)  # noqa: S704


def render_product_card(item: ProductCard, images: bool, rank: int, *, single_seller: bool) -> Markup:
    """Render the content of one card, for a page that adds to it. See `render_product_grid`."""
    return Markup(_render_card(item, render_product_image(item, images), rank, single_seller))  # noqa: S704


def render_product_image(
    listing: ListingView | None, images: bool, size: str = "medium", *, is_lazy: bool = True
) -> Markup:
    """Render a product's photo, with a box behind it in case it fails to load, or else a placeholder."""
    return Markup(_render_image(listing, images, size, is_lazy))  # noqa: S704


def render_filter_links(links: Iterable[FilterLink]) -> Markup:
    """Render the list items of a search filter."""
    items = (
        f'<li><a href="{_escape(link.path)}" rel="nofollow"{_CURRENT if link.is_selected else ""}>'
        f"<bdi>{_escape(link.text)}</bdi> <span>{format_integer(link.count) if link.count else ''}</span></a></li>\n"
        for link in links
    )
    return Markup("".join(items))  # noqa: S704


def _render_image(listing: ListingView | None, images: bool, size: str, is_lazy: bool) -> str:
    path = get_image_path(listing, size) if listing and images else ""
    if listing and not path:
        category = tuple(listing.get("category", ()))
        return render_product_placeholder(listing["title"], category, listing.get("language", ""))
    loading = ' loading="lazy"' if is_lazy else ""
    image = f'<img src="{_escape(path)}" alt=""{loading}>' if path else ""
    return f'<div class="media">{_PLACEHOLDER}{image}</div>'


def _render_card(item: ProductCard, image: str, rank: int, single_seller: bool) -> str:
    offer_count = item["offer_count"]
    path = _escape(get_listing_path(item) if offer_count == 1 else item["path"])
    language = f' lang="{_escape(item["language"])}"' if "language" in item else ""
    parts = [f'{image}<h{rank}><a href="{path}"><bdi{language}>{_escape(item["title"])}</bdi></a></h{rank}>']
    # The lowest price may be a competitor's, and must not advertise this seller.
    shows_seller = not single_seller and (offer_count == 1 or _find_lower_price(item) is None)
    if shows_seller:
        distance = "" if item["distance_m"] is None else f" · {filters.format_distance(item['distance_m'])}"
        parts.append(f'<p class="seller"><bdi>{_escape(item["member_name"])}</bdi>{distance}</p>')
    if item["badges"] and shows_seller:
        parts.append(f'<p class="badges">{" ".join(map(_render_badge, item["badges"]))}</p>')
    parts.append(f"<p>{_render_price(item)}</p>")
    if offer_count > 1:
        comparison = ngettext("Compare {number} offer", "Compare {number} offers", offer_count)
        parts.append(f'<p class="offers">{_escape(comparison)}</p>')
    if (variant_count := item.get("variant_count", 1)) > 1:
        options = ngettext("{number} variant", "{number} variants", variant_count)
        parts.append(f'<p class="offers">{_escape(options)}</p>')
    if is_sold_out(item) and not item.get("has_available_choice"):
        parts.append(f'<p class="status flag">{_escape(_("sold out"))}</p>')
    if "absence" in item:
        parts.append(f'<p><span class="status warning">{_escape(_("Shop is away"))}</span></p>')
    if item["score_components"]:
        parts.append(_render_score(item))
    return "\n".join(parts)


def _render_add_button(item: ProductCard, button_id: str, label: str, action: str) -> str:
    """Render the button, unless the buyer has to choose a variant or the card shows another offer's price."""
    if not item["price"] or item.get("variant_count", 1) > 1 or is_sold_out(item):
        return ""
    if _find_lower_price(item) is not None:
        return ""
    value = escape(f"{item['member']}:{get_default_quantity(item)}:{item['sku']}")
    # Browsers keep the fragment across the redirect, so the page comes back at this card.
    return (
        f'\n<button class="secondary" id="{button_id}" formaction="{action}#{button_id}" name="add" value="{value}" '
        f'aria-label="{label}: {_escape(item["title"])}">{label}</button>'
    )


def _render_badge(badge: Json) -> str:
    attestations = "; ".join(
        _("Confirmed by {name} until {day}", name=entry["name"], day=i18n.format_date(entry["until_ms"]))
        for entry in badge["attestations"][:MAX_CARD_ATTESTERS]
    )
    return f'<bdi class="status success" title="{_escape(attestations)}">{_escape(badge["label"])}</bdi>'


def _find_lower_price(item: ProductCard) -> int | None:
    """Return the lowest price of the card's other offers and variants, if it is below that of its own listing."""
    price = item["price"]
    lowest_minor = item["lowest_price_minor"]
    if not price or lowest_minor is None or item["offer_count"] + item.get("variant_count", 1) <= 2:
        return None
    return lowest_minor if lowest_minor < get_compared_offer_price(item) else None


def _render_price(item: ProductCard) -> str:
    price = item["price"]
    if not price:
        return f'<span class="price none">{_escape(_("Price on request"))}</span>'
    if (lowest_minor := _find_lower_price(item)) is not None:
        lowest = _("from {price}", price=format_money(lowest_minor, price["currency"]))
        text = f'<span class="price">{_escape(lowest)}</span>'
        if item.get("deposit_minor"):  # The index does not have the cheapest offer's own deposit.
            note = _("plus any deposit")
            text += f' <span class="small muted">{_escape(note)}</span>'
        return text
    text = f'<span class="price">{_escape(filters.format_price(price))}</span>'
    unit = get_measure_unit(item)
    if unit and "base_quantity" in price:
        text += f"&nbsp;{get_unit_symbol(unit)}"
    elif is_priced_by_measure(item):
        text += f" / {get_unit_symbol(unit)}"
    if filters.is_plus_tax(item):
        text += f' <span class="small muted">{_escape(_("plus tax"))}</span>'
    if deposit := filters.format_deposit(item):
        text += f' <span class="small muted">{_escape(deposit)}</span>'
    if not unit and ("min_quantity" in item or "quantity_step" in item) and (least := get_default_quantity(item)) > 1:
        minimum = _("Minimum order: {number}", number=i18n.format_decimal(least))
        text += f' <span class="small muted">{_escape(minimum)}</span>'
    if crossed_out := filters.get_crossed_out_price(item):
        label = _escape(_("Regular price"))
        regular = _escape(filters.format_price(crossed_out))
        text += f' <span class="small muted"><span class="visually-hidden">{label} </span><s>{regular}</s></span>'
    if unit_price := filters.format_unit_price(item):
        text += f' <span class="unit-price">{_escape(unit_price)}</span>'
    return text


def _render_score(item: ProductCard) -> str:
    components = item["score_components"]
    total = ngettext("{number} point:", "{number} points:", sum(component.score for component in components) // 100)
    rows = "".join(
        f" <li>{component.score // 100} {_escape(filters.format_score_component(component.name))}</li>"
        for component in components
    )
    return f'<ul class="score-breakdown small muted"><li><strong>{_escape(total)}</strong></li>{rows}</ul>'


def _escape(text: str) -> str:
    return text if text.isprintable() and not _HTML_SYNTAX.search(text) else escape(filters.sanitize_text(text))
