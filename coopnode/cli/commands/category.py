"""The `coopnode category` commands: the co-op's category tree, and the mapping of own categories onto it."""

from __future__ import annotations

import click

from coopnode.catalog.categories.rpc_schemas import ListCategories, MapCategories
from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples

_language_option = click.option(
    "--language", type=click.Choice(("en", "de", "fr")), default="en", help="Language of the co-op's category names."
)


@click.group("category")
@with_examples("coopnode category list --unclear", "coopnode category set Pantry food")
def category() -> None:
    """Map your categories onto the co-op's category tree.

    Buyers browse one tree for all sellers. Your categories are mapped automatically where their names are clear.
    """


@category.command("list")
@click.option("--unclear", is_flag=True, help="Only those that could not be mapped.")
@_language_option
@json_option
@with_examples("coopnode category list")
@pass_state
def list_own_categories(state: CliContext, *, unclear: bool, language: str, as_json: bool) -> None:
    """List your categories and where buyers find them."""
    result = state.execute(ListCategories(language))
    own = [entry for entry in result.own if entry.result is None or not unclear]
    if as_json:
        output.print_json(own)
        return
    rows = [
        (entry.name, "", "", "unclear")
        if entry.result is None
        else (entry.name, entry.result.id, entry.result.labels[-1], "by you" if entry.chosen else "automatically")
        for entry in own
    ]
    if rows:
        output.print_table(("your category", "co-op category", "name", "mapped"), rows)
    else:
        output.print_line("All your categories are mapped." if result.own else "Your products have no categories.")
    output.print_publication_status(result.publication)


@category.command("tree")
@_language_option
@json_option
@with_examples("coopnode category tree --language de")
@pass_state
def show_tree(state: CliContext, *, language: str, as_json: bool) -> None:
    """List the co-op's categories. Members change them by vote."""
    tree = state.execute(ListCategories(language)).tree
    if as_json:
        output.print_json(tree)
    else:
        output.print_table(("id", "name"), [(entry.id, " > ".join(entry.labels)) for entry in tree])


@category.command("set")
@click.argument("name")
@click.argument("category_id", metavar="ID")
@json_option
@with_examples("coopnode category set 'Pantry > Mill' food/baking")
@pass_state
def set_mapping(state: CliContext, name: str, category_id: str, *, as_json: bool) -> None:
    """Show your category NAME and its subcategories in the co-op's category ID."""
    result = state.execute(MapCategories({name: category_id}))
    output.print_published(result, f"Mapped '{name}' to {category_id}.", as_json=as_json)


@category.command("remove")
@click.argument("name")
@json_option
@with_examples("coopnode category remove 'Pantry > Mill'")
@pass_state
def remove_mapping(state: CliContext, name: str, *, as_json: bool) -> None:
    """Remove your choice for the category NAME, so that it is mapped automatically."""
    result = state.execute(MapCategories({name: ""}))
    output.print_published(result, f"'{name}' is now mapped automatically.", as_json=as_json)
