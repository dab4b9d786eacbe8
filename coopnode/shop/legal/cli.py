"""The `coopnode legal` commands: imprint, terms, privacy notice and withdrawal policy."""

from __future__ import annotations

from typing import BinaryIO

import click

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.shop.legal.rpc_schemas import GetLegalTemplate, LegalTextList, ListLegalTexts, SetLegalText

_kind_argument = click.argument("kind", type=click.Choice(["imprint", "terms", "privacy", "withdrawal"]))
_language_option = click.option("--language", default="en", show_default=True, help="The text's language, such as de.")


@click.group("legal")
@with_examples("coopnode legal template terms", "coopnode legal list")
def legal() -> None:
    """Manage your imprint, terms, privacy notice and withdrawal policy.

    Every member's site shows them with your shop, and they are the legal pages of your own site.
    """


@add_command(legal, "show", "terms --language de")
@_kind_argument
@_language_option
def show_text(state: CliContext, kind: str, *, language: str) -> None:
    """Print one of your legal texts."""
    texts = {(text.kind, text.language): text for text in state.execute(ListLegalTexts()).texts}
    if (text := texts.get((kind, language.lower()))) is None:
        raise NotFoundError("You have no such text in this language. See `coopnode legal list`.")
    output.exit_if_json(text)
    click.echo(text.text)


@add_command(legal, "template", "withdrawal --language de")
@_kind_argument
@_language_option
def show_template(state: CliContext, kind: str, *, language: str) -> None:
    """Print a template with your business details. It is not legal advice."""
    template = state.execute(GetLegalTemplate(kind, language))
    output.exit_if_json(template)
    click.echo(template.text)
    click.echo(str(template.disclaimer), err=True)


@add_command(legal, "set", "terms terms.md --language de")
@_kind_argument
@click.argument("file", type=click.File("rb"))
@_language_option
def set_text(state: CliContext, kind: str, file: BinaryIO, *, language: str) -> None:
    """Publish the text in FILE, or - for standard input.

    Start a line with # for a heading or with - for a list item. Orders keep the version with which they were placed.
    """
    try:
        text = file.read().decode()
    except UnicodeDecodeError:
        raise InvalidInputError("The file is not UTF-8 text. Save it as UTF-8 and try again.") from None
    if not text.strip():
        raise InvalidInputError("The file is empty. To remove a text, use `coopnode legal remove`.")
    result = state.execute(SetLegalText(kind, language, text))
    output.print_published(result, f"Saved {kind} ({language}).")


@add_command(legal, "remove", "terms --language fr")
@_kind_argument
@_language_option
def remove_text(state: CliContext, kind: str, *, language: str) -> None:
    """Remove a text in one language."""
    result = state.execute(SetLegalText(kind, language, ""))
    output.print_published(result, f"Removed {kind} ({language}).")


def _print_texts(result: LegalTextList) -> None:
    rows = [(text.kind, text.language, str(len(text.text)), text.digest[:12]) for text in result.texts]
    output.print_table(
        ("kind", "language", ">characters", "version"),
        rows,
        empty="You have no legal texts. Start with `coopnode legal template imprint`.",
    )
    output.print_publication_status(result.publication)


add_operation(legal, ListLegalTexts, _print_texts)
