"""Pictures for products and categories that have no photo: an icon for the kind of product on a tinted ground."""

from __future__ import annotations

import re
from functools import cache, lru_cache
from zlib import crc32

from markupsafe import Markup

from coopnode.node.catalog.categories.classifier import classify_listing
from coopnode.shop.site.filters import get_initial

_ALL_HUES = range(8)
_NATURAL_HUES = {
    **dict.fromkeys(("leafy-green", "sprout", "bean", "apple"), (0, 6)),  # greens
    **dict.fromkeys(("croissant", "wheat", "egg", "carrot", "cookie", "citrus", "banana", "amphora"), (2, 4)),  # ochers
    **dict.fromkeys(("beef", "ham", "drumstick", "cherry", "wine"), (2, 5)),  # reds
}
"""The `.hue` classes of style.css that suit an icon, since nobody wants blue bread."""
CATEGORY_ICONS = {
    "food": "shopping-basket",
    "food/produce": "leafy-green",
    "food/bakery": "croissant",
    "food/dairy": "milk",
    "food/meat": "beef",
    "food/baking": "wheat",
    "food/grains": "soup",
    "food/condiments": "cooking-pot",
    "food/preserves": "amphora",
    "food/snacks": "cookie",
    "food/frozen": "snowflake",
    "food/drinks": "cup-soda",
    "food/drinks/hot": "coffee",
    "food/drinks/alcohol": "wine",
    "home": "house",
    "home/kitchen": "utensils",
    "home/cleaning": "spray-can",
    "home/furniture": "armchair",
    "hardware": "wrench",
    "hardware/fasteners": "bolt",
    "hardware/handtools": "hammer",
    "hardware/powertools": "drill",
    "hardware/paint": "paint-roller",
    "hardware/building": "brick-wall",
    "hardware/fittings": "key-round",
    "electrical": "plug",
    "electrical/lighting": "lightbulb",
    "electrical/batteries": "battery-full",
    "electronics": "laptop",
    "garden": "flower-2",
    "garden/plants": "sprout",
    "garden/tools": "shovel",
    "garden/watering": "droplets",
    "clothing": "shirt",
    "health": "heart-pulse",
    "kids": "toy-brick",
    "sports": "volleyball",
    "sports/cycling": "bike",
    "sports/camping": "tent",
    "office": "pencil",
    "industrial": "cog",
    "industrial/safety": "hard-hat",
    "vehicles": "car",
    "pets": "paw-print",
    "media": "book-open",
    "crafts": "scissors",
    "services": "handshake",
}
"""Names of Lucide icons. A category without one takes its parent's."""
_FOOD_ICONS = re.compile(
    r"\b(?:(?P<apple>apple|[aä]pfel|pomme(?!s? de terre))|(?P<carrot>carrot|karotten?|möhren?|carotte)"
    r"|(?P<egg>egg|eier|œuf|oeuf)|(?P<cherry>cherry(?! tomato)|cherries|kirschen?)|(?P<bean>bean|bohnen|haricot)"
    r"|(?P<citrus>lemon|citron|zitronen?|orangen?)|(?P<grape>grape|trauben)|(?P<banana>banan[ae]n?)"
    r"|(?P<fish>fish|fisch|poisson|trout|forelle|truite|salmon|lachs|saumon)|(?P<ham>ham|schinken|jambon)"
    r"|(?P<drumstick>chicken|hähnchen|poulet)|(?P<beer>beer|bier|bière)|(?P<cake>cake|kuchen|gâteau))s?\b"
)
"""Foods for which their category's icon would look wrong. Each group is named after its icon."""


@lru_cache(maxsize=1_024)
def render_product_placeholder(title: str, own_category: tuple[str, ...], language: str) -> Markup:
    """Render the picture for a listing, given its title and the seller's own category."""
    path = classify_listing(own_category, title, language)
    food = _FOOD_ICONS.search(title.lower()) if path[:1] == ("food",) else None
    return _render(title, food.lastgroup if food else _find_icon("/".join(path)))


def render_category_placeholder(category_id: str, label: str) -> Markup:
    """Render the picture for a category such as "food/baking"."""
    return _render(label, _find_icon(category_id))


def _find_icon(category_id: str) -> str | None:
    while category_id and category_id not in CATEGORY_ICONS:
        category_id = category_id.rpartition("/")[0]
    return CATEGORY_ICONS.get(category_id)


def _render(label: str, icon: str | None) -> Markup:
    content = _render_icon(icon) if icon else Markup('<span data-initial="{}"></span>').format(get_initial(label))
    hues = _NATURAL_HUES.get(icon or "", _ALL_HUES)
    hue = hues[crc32(label.encode()) % len(hues)]
    return Markup('<div class="media tinted hue{}" aria-hidden="true">{}</div>').format(hue, content)


@cache
def _render_icon(name: str) -> Markup:
    from lucide.jinja import lucide  # Shops with photos never need it.

    # The stylesheet replaces the attributes of the root, which would be repeated for every card.
    shapes = str(lucide(name)).partition(">")[2]
    return Markup(f'<svg class="icon" viewBox="0 0 24 24">{" ".join(shapes.split())}')  # noqa: S704
