"""Guides: the co-op's own pages, written by elected editors and served by every node.

A guide has a list of versions per language, and the newest is shown. An empty version deletes it. Members-only versions
are in the members' stream; guests see the newest public version.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Mapping

from coopnode.catalog import publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import ENGLISH
from coopnode.common.schemas import Json
from coopnode.common.text import slugify
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.governance import guide_markup, office_records, offices
from coopnode.protocol.catalog.office_records import EDITOR, GUIDE, HANDBOOK, OfficeRecord
from coopnode.storage import Transaction

GuideVersions = tuple[OfficeRecord, ...]
"""The versions of a guide in one language, newest first."""
_LANGUAGE_PATTERN = re.compile("[a-z]{2,3}")


# Queries


def load_guides(tx: Transaction, context: NodeContext, *, include_private: bool) -> dict[str, dict[str, GuideVersions]]:
    """Return all guides by name and language. Members-only ones require `include_private`."""
    guides: defaultdict[str, dict[str, GuideVersions]] = defaultdict(dict)
    for subject, versions in office_records.load_office_records(
        tx, context, EDITOR, (GUIDE, HANDBOOK) if include_private else (GUIDE,)
    ).items():
        name, _, language = subject.rpartition("/")
        if name and versions[0].fields.get("text"):
            guides[name][language] = tuple(version for version in versions if version.fields.get("text"))
    return dict(guides)


def list_guide_summaries(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, language: str, *, include_private: bool
) -> list[Json]:
    """Return all guides sorted by title, preferring `language`, then English, then any other."""
    summaries = []
    for name, languages in load_guides(tx, context, include_private=include_private).items():
        selected_language = _select_language(languages, language)
        versions = languages[selected_language]
        summaries.append(
            {"name": name, "language": selected_language, **_serialize_version(versions[0], len(versions), catalog)}
        )
    return sorted(summaries, key=lambda summary: (summary["title"].casefold(), summary["name"]))


def get_guide(
    tx: Transaction,
    context: NodeContext,
    catalog: CatalogReader,
    name: str,
    language: str,
    number: int = 0,
    *,
    include_private: bool,
) -> Json:
    """Return a version of a guide; `number` is 1-based, and 0 is the newest. Raises NotFoundError."""
    languages = load_guides(tx, context, include_private=include_private).get(name)
    if languages is None:
        raise NotFoundError("This guide does not exist.")
    selected_language = _select_language(languages, language)
    versions = languages[selected_language]
    if not 0 <= number <= len(versions):
        raise NotFoundError("This version of the guide does not exist.")
    number = number or len(versions)
    selected = versions[len(versions) - number]
    return {
        "name": name,
        "language": selected_language,
        **_serialize_version(selected, number, catalog),
        "text": selected.fields["text"],
        "languages": sorted(languages),
        "versions": [
            _serialize_version(version, len(versions) - offset, catalog) for offset, version in enumerate(versions)
        ],
    }


def find_guide_image_url(tx: Transaction, context: NodeContext, name: str, image_name: str) -> str | None:
    """Return the source URL of an image in any version of a guide, or None."""
    for versions in load_guides(tx, context, include_private=True).get(name, {}).values():
        for version in versions:
            if url := guide_markup.extract_images(version.fields["text"]).get(image_name):
                return url
    return None


def is_editor(tx: Transaction, context: NodeContext) -> bool:
    """Return whether this member currently holds the editor office."""
    return offices.is_office_holder(
        offices.get_terms(tx, context.require_membership(), EDITOR), context.member_id, context.env.now_ms()
    )


# RPC operations


def list_guides(tx: Transaction, context: NodeContext, *, language: str = ENGLISH) -> tuple[Json, PostCommit]:
    """List the guides and whether this member can edit them."""
    summaries = list_guide_summaries(tx, context, CatalogReader(tx, context), language, include_private=True)
    return {"guides": summaries, "is_editor": is_editor(tx, context)}, PostCommit()


def show_guide(
    tx: Transaction, context: NodeContext, *, name: str, language: str = ENGLISH, number: int = 0
) -> tuple[Json, PostCommit]:
    """Return a guide with its version history."""
    return get_guide(
        tx, context, CatalogReader(tx, context), name, language, number, include_private=True
    ), PostCommit()


def write_guide(
    tx: Transaction,
    context: NodeContext,
    *,
    title: str,
    text: str,
    name: str = "",
    language: str = ENGLISH,
    note: str = "",
    for_members: bool = False,
    after_ms: int | None = None,
) -> tuple[Json, PostCommit]:
    """Create a guide or add a version to it. `name` defaults to a slug of the title.

    `after_ms` enables optimistic locking: it is the time of the edited version, or 0 for a new guide. The write fails
    if the current version differs.
    """
    _require_editor(tx, context)
    slug, language_code = slugify(name or title), language.strip().lower()
    if not slug or not title.strip():
        raise InvalidInputError("The title must contain letters or digits, because the URL is derived from it.")
    if not _LANGUAGE_PATTERN.fullmatch(language_code):
        raise InvalidInputError("Enter a two-letter language code, such as de.")
    if not text.strip():
        raise InvalidInputError("The guide is empty. Enter some text, or remove the guide.")
    subject = f"{slug}/{language_code}"
    versions = office_records.load_office_records(tx, context, EDITOR, (GUIDE, HANDBOOK)).get(subject, ())
    latest_ms = versions[0].at_ms if versions else 0
    visible_ms = latest_ms if versions and versions[0].fields.get("text") else 0
    if after_ms == 0 != visible_ms:
        raise InvalidInputError("This guide already exists. Edit it or choose another title.")
    if after_ms is not None and after_ms != visible_ms:
        raise InvalidInputError(
            "Someone saved a newer version while you were editing. Review it, then save again to replace it.",
            code="changed",
        )
    fields = {"title": title.strip(), "text": text.strip()} | ({"note": note.strip()} if note.strip() else {})
    post_commit = office_records.publish_office_records(
        tx, context, [(HANDBOOK if for_members else GUIDE, subject, fields)], latest_ms
    )
    return {
        "name": slug,
        "language": language_code,
        **publication_status.legacy_publication_status(tx, context),
    }, post_commit


def remove_guide(tx: Transaction, context: NodeContext, *, name: str, language: str = "") -> tuple[Json, PostCommit]:
    """Remove a guide in one or all languages. Recreating it restores its version history."""
    _require_editor(tx, context)
    rows, latest_ms = [], 0
    for collection in (GUIDE, HANDBOOK):
        for subject, versions in office_records.load_office_records(tx, context, EDITOR, (collection,)).items():
            slug, _, language_code = subject.rpartition("/")
            if slug == name and language_code == (language or language_code):
                latest_ms = max(latest_ms, versions[0].at_ms)
                if versions[0].fields.get("text"):
                    # Use each collection's own title, so that a deletion does not leak a members-only title.
                    rows.append((collection, subject, {"title": versions[0].fields["title"]}))
    if not rows:
        raise NotFoundError("This guide does not exist.")
    post_commit = office_records.publish_office_records(tx, context, rows, latest_ms)
    return publication_status.legacy_publication_status(tx, context), post_commit


# Helpers


def _require_editor(tx: Transaction, context: NodeContext) -> None:
    if not is_editor(tx, context):
        raise NodeError("Only an editor can write guides. To elect one: `coopnode vote propose --elect editor`.")


def _select_language(available: Collection[str], preferred: str) -> str:
    return next(language for language in (preferred, ENGLISH, *sorted(available)) if language in available)


def _serialize_version(version: OfficeRecord, number: int, catalog: CatalogReader) -> Json:
    fields: Mapping[str, str] = version.fields
    return {
        "number": number,
        "title": fields["title"],
        "note": fields.get("note", ""),
        "at_ms": version.at_ms,
        "by": version.author_id.hex(),
        "by_name": catalog.get_member_name(version.author_id),
        "for_members": version.collection == HANDBOOK,
    }


OPERATIONS = (
    LegacyOperation("guide.list", list_guides, is_read_only=True),
    LegacyOperation("guide.show", show_guide, is_read_only=True),
    LegacyOperation("guide.write", write_guide),
    LegacyOperation("guide.remove", remove_guide),
)
