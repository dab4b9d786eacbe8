"""Guides: the co-op's own web pages, written by elected editors and served by every node.

A guide has a list of versions per language, and the newest is shown. An empty version deletes the guide. A version can
be restricted to members; everyone else then sees the newest public one.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection

from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import ENGLISH
from coopnode.common.text import slugify
from coopnode.modules.guides import confirmations, office_records
from coopnode.modules.guides.rpc_schemas import (
    ConfirmGuide,
    GetGuide,
    GuideConfirmation,
    GuideList,
    GuideVersion,
    GuideView,
    ListGuides,
    RemoveGuide,
    SavedGuide,
    SetGuide,
)
from coopnode.node.catalog import publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.governance import guide_markup
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.office_records import EDITOR, GUIDE, HANDBOOK, OfficeRecord

GuideRecords = tuple[OfficeRecord, ...]
"""The versions of a guide in one language, newest first."""
_LANGUAGE_PATTERN = re.compile("[a-z]{2,3}")


# Queries


def load_guides(tx: Transaction, context: NodeContext, *, include_private: bool) -> dict[str, dict[str, GuideRecords]]:
    """Return all guides by name and language. Members-only ones require `include_private`."""
    guides: defaultdict[str, dict[str, GuideRecords]] = defaultdict(dict)
    for subject, versions in office_records.load_office_records(
        tx, context, EDITOR, (GUIDE, HANDBOOK) if include_private else (GUIDE,)
    ).items():
        name, _, language = subject.rpartition("/")
        if name and versions[0].fields.get("text"):
            guides[name][language] = tuple(version for version in versions if version.fields.get("text"))
    return dict(guides)


def list_guides(tx: Transaction, context: NodeContext, request: ListGuides, *, is_member: bool = True) -> GuideList:
    """Return all guides sorted by title, preferring `language`, then English, then any other."""
    summaries = []
    catalog = CatalogReader(tx, context)
    for name, languages in load_guides(tx, context, include_private=is_member).items():
        selected_language = _select_language(languages, request.language)
        versions = languages[selected_language]
        summaries.append(_build_version(name, selected_language, len(versions), versions[0], catalog))
    summaries.sort(key=lambda summary: (summary.title.casefold(), summary.name))
    return GuideList(summaries, is_member and office_records.holds_office(tx, context, EDITOR))


def get_guide(tx: Transaction, context: NodeContext, request: GetGuide, *, is_member: bool = True) -> GuideView:
    """Return a version of a guide with its version history; by default the newest. Raises NotFoundError."""
    name = request.name
    number = request.version or 0
    catalog = CatalogReader(tx, context)
    languages = load_guides(tx, context, include_private=is_member).get(name)
    if languages is None:
        raise NotFoundError("This guide does not exist.")
    selected_language = _select_language(languages, request.language)
    versions = languages[selected_language]
    if not 0 <= number <= len(versions):
        raise NotFoundError("This version of the guide does not exist.")
    number = number or len(versions)
    history = [
        _build_version(name, selected_language, len(versions) - index, record, catalog)
        for index, record in enumerate(versions)
    ]
    index = len(versions) - number
    return GuideView(
        **asdict(history[index]),
        text=versions[index].fields["text"],
        languages=sorted(languages),
        versions=history,
        confirmations=_list_confirmations(tx, context, catalog, name, languages.values()) if is_member else [],
    )


def _list_confirmations(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, name: str, translations: Collection[GuideRecords]
) -> list[GuideConfirmation]:
    latest = {versions[0].at_ms for versions in translations}
    confirmed = []
    for member, member_name in catalog.list_member_names(include_hidden=True):
        version_ms = confirmations.find_confirmed_version_ms(tx, context, bytes.fromhex(member), name)
        if version_ms is not None:
            confirmed.append(GuideConfirmation(member, member_name, version_ms in latest))
    return confirmed


def find_guide_image_url(tx: Transaction, context: NodeContext, name: str, image_name: str) -> str | None:
    """Return the source URL of an image in any version of a guide, or None."""
    for versions in load_guides(tx, context, include_private=True).get(name, {}).values():
        for version in versions:
            if url := guide_markup.extract_images(version.fields["text"]).get(image_name):
                return url
    return None


# Editing


def set_guide(tx: Transaction, context: NodeContext, request: SetGuide) -> SavedGuide:
    """Create a guide or add a version to it. Fails if `base_version_ms` is set and is not the current version."""
    _require_editor(tx, context)
    title = request.title.strip()
    text = request.text.strip()
    note = request.note.strip()
    slug = slugify(request.name or title)
    language_code = request.language.strip().lower()
    if not slug or not title:
        raise InvalidInputError("The title must contain letters or digits, because the URL is derived from it.")
    if not _LANGUAGE_PATTERN.fullmatch(language_code):
        raise InvalidInputError("Enter a two-letter language code, such as de.")
    if not text:
        raise InvalidInputError("The guide is empty. Enter some text, or remove the guide.")
    subject = f"{slug}/{language_code}"
    versions = office_records.load_office_records(tx, context, EDITOR, (GUIDE, HANDBOOK)).get(subject, ())
    latest_ms = versions[0].at_ms if versions else 0
    visible_ms = latest_ms if versions and versions[0].fields.get("text") else 0
    if request.base_version_ms == 0 != visible_ms:
        raise InvalidInputError("This guide already exists. Edit it or choose another title.")
    if request.base_version_ms not in (None, visible_ms):
        raise InvalidInputError(
            "Someone saved a newer version while you were editing. Review it, then save again to replace it.",
            code="edit_conflict",
        )
    fields = {"title": title, "text": text} | ({"note": note} if note else {})
    office_records.publish_office_records(
        tx, context, [(HANDBOOK if request.members_only else GUIDE, subject, fields)], latest_ms
    )
    return SavedGuide(publication_status.get_publication_status(tx, context), slug, language_code)


def remove_guide(tx: Transaction, context: NodeContext, request: RemoveGuide) -> PublishResult:
    """Remove a guide in one or all languages. Recreating it restores its version history."""
    _require_editor(tx, context)
    rows = []
    latest_ms = 0
    for collection in (GUIDE, HANDBOOK):
        for subject, versions in office_records.load_office_records(tx, context, EDITOR, (collection,)).items():
            slug, _, language_code = subject.rpartition("/")
            if slug == request.name and language_code == (request.language or language_code):
                latest_ms = max(latest_ms, versions[0].at_ms)
                if versions[0].fields.get("text"):
                    # Use each collection's own title, so that a deletion does not leak a members-only title.
                    rows.append((collection, subject, {"title": versions[0].fields["title"]}))
    if not rows:
        raise NotFoundError("This guide does not exist.")
    office_records.publish_office_records(tx, context, rows, latest_ms)
    return PublishResult(publication_status.get_publication_status(tx, context))


def confirm_guide(tx: Transaction, context: NodeContext, request: ConfirmGuide) -> PublishResult:
    """Confirm that this member has read a version of a guide. Raises NotFoundError."""
    guide = get_guide(tx, context, GetGuide(request.name, request.language, request.version))
    confirmations.publish_confirmation(tx, context, guide.name, guide.updated_at_ms)
    return PublishResult(publication_status.get_publication_status(tx, context))


# Helpers


def _require_editor(tx: Transaction, context: NodeContext) -> None:
    if not office_records.holds_office(tx, context, EDITOR):
        raise NodeError("Only an editor can write guides. To elect one: `coopnode vote propose --elect editor`.")


def _select_language(available: Collection[str], preferred: str) -> str:
    return next(language for language in (preferred, ENGLISH, *sorted(available)) if language in available)


def _build_version(name: str, language: str, number: int, record: OfficeRecord, catalog: CatalogReader) -> GuideVersion:
    return GuideVersion(
        name=name,
        language=language,
        version=number,
        title=record.fields["title"],
        note=record.fields.get("note", ""),
        updated_at_ms=record.at_ms,
        author=record.author_id.hex(),
        author_name=catalog.get_member_name(record.author_id),
        members_only=record.collection == HANDBOOK,
    )


OPERATIONS = (
    query(ListGuides, list_guides),
    query(GetGuide, get_guide),
    mutation(SetGuide, set_guide),
    mutation(ConfirmGuide, confirm_guide),
    mutation(RemoveGuide, remove_guide),
)
