"""Typical densities and piece weights of foods, for buying "2 cups flour" or "3 carrots" by weight.

The values are rounded kitchen figures. They only decide how many packs to buy, and the buyer is told that the amount is
an estimate. Foods are named as in the thesaurus, which supplies their translations and subtypes.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import cache

from coopnode.modules.shopping.pack_counts import RequiredAmount
from coopnode.modules.shopping.parser.models import ShoppingListLine
from coopnode.modules.shopping.product_text import analyze_text
from coopnode.node.catalog.search import tokenizer
from coopnode.node.catalog.search.synonyms import load_thesaurus

_DENSITIES_G_PER_L = {
    150: "basil, parsley, coriander, mint, dill, chive, herb, spinach, rocket, lettuce, cornflakes",
    300: "kale, mushroom, desiccated coconut, cabbage",
    400: "oat flakes, cocoa, breadcrumbs, grated cheese, parmesan, coffee, broccoli, cauliflower, pasta, muesli",
    500: "icing sugar, cheese, celery, spring onion, ground almonds, walnut, pecan",
    550: "flour, self raising flour, corn flour, nut, pine nut, carrot",
    650: "onion, raisin, strawberry, raspberry, blueberry, cranberry, pea, polenta, semolina, sesame seed, olive",
    750: "tomato, chocolate chip, chocolate, couscous, quinoa, bulgur, sweetcorn, potato",
    850: "sugar, rice, lentil, bean, chickpea",
    920: "oil, olive oil, butter, margarine, lard, mayonnaise",
    1_000: "water, milk, buttermilk, cream, double cream, sour cream, yoghurt, quark, coconut milk, passata, ice cream",
    1_200: "salt, ketchup, tomato puree",
    1_400: "honey, jam, syrup, maple syrup, treacle",
}
_PIECE_WEIGHTS_G = {
    5: "olive, almond, walnut, hazelnut, pecan, cherry, grape, caper",
    15: "cherry tomato, strawberry, radish, chilli, spring onion, date, prune, prawn, brussels sprout, gherkin",
    25: "mushroom, shallot, asparagus, mussel",
    60: "egg, apricot, plum, fig, garlic, lime",
    100: "carrot, tomato, lemon, mandarin, kiwi, sausage",
    150: "onion, red onion, potato, apple, pear, banana, peach, nectarine, parsnip, beetroot, turnip, chicken leg",
    200: "orange, bell pepper, courgette, leek, avocado, chicken breast",
    300: "aubergine, sweet potato, cucumber, fennel, mango, grapefruit, kohlrabi",
}
_DEFAULT_DENSITY_G_PER_L = 1_000
_KITCHEN_UNITS = frozenset({"GRM", "ONZ", "MLT", "CLT", "DLT", "OZA", "PTI"})
"""Units of recipe amounts, including cups and spoons, for which an unknown food is taken to be as dense as water."""


def add_conversions(required: RequiredAmount, line: ShoppingListLine) -> RequiredAmount:
    """Return *required* with the density and piece weight of the food that *line* names, as far as they are known."""
    if line.quantity is None:
        return required
    concepts = analyze_text(line.words).head_concepts
    densities, piece_weights = _load_tables()
    default_density = _DEFAULT_DENSITY_G_PER_L if line.quantity.unit in _KITCHEN_UNITS else 0
    return replace(
        required,
        density_g_per_l=max((densities.get(concept, 0) for concept in concepts), default=0) or default_density,
        piece_weight_g=max((piece_weights.get(concept, 0) for concept in concepts), default=0),
    )


@cache
def _load_tables() -> tuple[dict[int, int], dict[int, int]]:
    return _index_by_concept(_DENSITIES_G_PER_L), _index_by_concept(_PIECE_WEIGHTS_G)


def _index_by_concept(table: Mapping[int, str]) -> dict[int, int]:
    """Return the value for each thesaurus concept. A food's own value overrides one that it inherits."""
    thesaurus = load_thesaurus()
    values = {
        concept: value
        for value, names in table.items()
        for name in names.split(", ")
        for concept in thesaurus.segment(tokenizer.tokenize(name), "en")[-1].concepts
    }
    inherited = {
        subtype: value for concept, value in values.items() for subtype in thesaurus.get_narrower_concepts((concept,))
    }
    return inherited | values
