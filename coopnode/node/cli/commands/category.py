"""The `coopnode category` commands: the co-op's category tree, and the mapping of own categories onto it."""

from __future__ import annotations

import click

from coopnode.node.catalog.categories.rpc_schemas import ListCategories, MapCategories
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples

_language_option = click.option(
    "--language", type=click.Choice(("en", "de", "fr")), default="en", help="Language of the co-op's category names."
)


@click.group("category")
@with_examples("coopnode category list --unclear", "coopnode category set Pantry food")
def category() -> None:
    """Map your categories onto the co-op's category tree.

    Buyers browse one tree for all sellers. Your categories are mapped automatically where their names are clear.
    """


@add_command(category, "list")
@click.option("--unclear", is_flag=True, help="Only those that could not be mapped.")
@_language_option
def list_own_categories(state: CliContext, *, unclear: bool, language: str) -> None:
    """List your categories and where buyers find them."""
    result = state.execute(ListCategories(language))
    own = [entry for entry in result.own if entry.result is None or not unclear]
    output.exit_if_json(own)
    rows = []
    for entry in own:
        if entry.result is None:
            rows.append((entry.name, "", "", "unclear"))
        else:
            mapped = "by you" if entry.chosen else "automatically"
            rows.append((entry.name, entry.result.id, entry.result.labels[-1], mapped))
    output.print_table(
        ("your category", "co-op category", "name", "mapped"),
        rows,
        empty="All your categories are mapped." if result.own else "Your products have no categories.",
    )
    output.print_publication_status(result.publication)


@add_command(category, "tree", "--language de")
@_language_option
def show_tree(state: CliContext, *, language: str) -> None:
    """List the co-op's categories. Members change them by vote."""
    tree = state.execute(ListCategories(language)).tree
    output.exit_if_json(tree)
    output.print_table(("id", "name"), [(entry.id, " > ".join(entry.labels)) for entry in tree])


@add_command(category, "set", "'Pantry > Mill' food/baking")
@click.argument("name")
@click.argument("category_id", metavar="ID")
def set_mapping(state: CliContext, name: str, category_id: str) -> None:
    """Show your category NAME and its subcategories in the co-op's category ID."""
    result = state.execute(MapCategories({name: category_id}))
    output.print_published(result, f"Mapped '{name}' to {category_id}.")


@add_command(category, "remove", "'Pantry > Mill'")
@click.argument("name")
def remove_mapping(state: CliContext, name: str) -> None:
    """Remove your choice for the category NAME, so that it is mapped automatically."""
    result = state.execute(MapCategories({name: ""}))
    output.print_published(result, f"'{name}' is now mapped automatically.")
