"""Extract translatable messages and update the gettext catalogs.

`make translations` adds new messages with empty translations, removes obsolete ones and recompiles the catalogs. A test
fails as long as a translation is missing.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from io import BytesIO
from pathlib import Path

from babel.messages import Catalog
from babel.messages.extract import extract
from babel.messages.mofile import write_mo
from babel.messages.pofile import read_po, write_po

from coopnode.common.i18n import DOMAIN, ENGLISH, LANGUAGES, LOCALE_DIR
from coopnode.node.server.middleware.responses import HTTP_PROBLEMS
from coopnode.protocol.governance.parameters import PARAMETERS
from coopnode.shop.imports.column_mapping import FIELD_LABELS

ROOT = Path(__file__).resolve().parents[2]
MESSAGE_SOURCES = tuple(
    f"coopnode/{package}"
    for package in (
        "common",
        "node/catalog",
        "node/governance",
        "node/inventory",
        "node/p2p/join.py",
        "node/p2p/messaging/jobs.py",
        "node/p2p/reachability",
        "node/p2p/reconnect.py",
        "node/p2p/sync/scheduler.py",
        "node/runtime",
        "node/server",
        "node/state",
        "shop",
        "modules",
    )
)
"""Packages with messages that can appear on a web page or in an email."""
KEYWORDS: dict[str, tuple[int, ...] | None] = {
    "_": None,
    "Input": None,
    "Message": None,
    "flash": (2,),
    "gettext": None,
    "make_phrase": None,
    "translate_html": None,
    "ngettext": (1, 2),
    "translate_html_plural": (1, 2),
}
ERROR_CONSTRUCTORS = (
    "CertificateError",
    "FeedSourceError",
    "FileStillChangingError",
    "ImportInProgressError",
    "InvalidInputError",
    "NodeError",
    "NotFoundError",
    "ParseError",
    "UnknownColumnsError",
    "UnreadableFileError",
    "_SettingError",
)
ERROR_SOURCES = (
    "coopnode/node/catalog/barcode_lookup.py",
    "coopnode/node/catalog/categories/operations.py",
    "coopnode/node/catalog/categories/tree.py",
    "coopnode/common/branding.py",
    "coopnode/common/image_processing.py",
    "coopnode/common/inputs.py",
    "coopnode/common/money.py",
    "coopnode/common/regions.py",
    "coopnode/common/config.py",
    "coopnode/common/setting_changes.py",
    "coopnode/node/state/jobs.py",
    "coopnode/node/state/own_records.py",
    "coopnode/node/governance/guide_markup.py",
    "coopnode/node/governance/operations.py",
    "coopnode/node/governance/parsing.py",
    "coopnode/node/governance/proposal_builder.py",
    "coopnode/node/governance/procedure/operations.py",
    "coopnode/node/governance/procedure/schedule.py",
    "coopnode/node/governance/proposal_checks.py",
    "coopnode/node/governance/public_views.py",
    "coopnode/node/governance/service.py",
    "coopnode/node/inventory",
    "coopnode/node/catalog/member_names.py",
    "coopnode/node/catalog/opening_hours.py",
    "coopnode/modules",
    "coopnode/node/runtime/backups/files.py",
    "coopnode/node/runtime/backups/own_backup.py",
    "coopnode/node/runtime/backups/rendezvous.py",
    "coopnode/node/runtime/backups/search.py",
    "coopnode/node/runtime/feature_operations.py",
    "coopnode/node/runtime/https",
    "coopnode/node/runtime/operations.py",
    "coopnode/node/runtime/backups/schedule.py",
    "coopnode/node/runtime/settings.py",
    "coopnode/node/runtime/setup",
    "coopnode/node/p2p/join.py",
    "coopnode/node/p2p/reconnect.py",
    "coopnode/shop",
    "coopnode/node/server/api/catalog.py",
    "coopnode/node/server/api/images.py",
    "coopnode/node/server/middleware",
    "coopnode/node/server/services",
)
"""Modules whose errors can appear on a web page. Errors are raised in English and translated on display."""
TERMINAL_ONLY = re.compile(r"/modules/(admin_api/handlers|hub/)|/(shop|modules)/.*/(cli|api)[/.]")
"""The files whose errors appear on no page."""
TRANSLATED_LANGUAGES = [name for name in LANGUAGES if name != ENGLISH]
MessageId = str | tuple[str, str]
CATALOG_DATE = datetime(2026, 1, 1, tzinfo=UTC)
"""Fixed, so that regenerating an unchanged catalog produces no diff."""


def extract_messages() -> Iterator[tuple[MessageId, str]]:
    """Yield each message ID with its source file. Plural messages are (singular, plural) pairs."""
    for source in MESSAGE_SOURCES:
        paths = [ROOT / source] if source.endswith(".py") else sorted((ROOT / source).rglob("*.py"))
        for path in paths:
            yield from _extract_from_file(path, "python", KEYWORDS)
            # Before Python 3.12, Babel does not see calls inside f-strings.
            for message in re.findall(r"\b_\('([^'\\]+)'\)\}", path.read_text("utf-8")):
                yield message, path.relative_to(ROOT).as_posix()
    for path in sorted(ROOT.glob("coopnode/**/templates/**/*.html")):
        yield from _extract_from_file(path, "jinja2.ext:babel_extract", KEYWORDS)
    for source in ERROR_SOURCES:
        for path in [ROOT / source] if source.endswith(".py") else sorted((ROOT / source).rglob("*.py")):
            if TERMINAL_ONLY.search(path.relative_to(ROOT).as_posix()):
                continue
            for node in ast.walk(ast.parse(path.read_text("utf-8"))):
                if (
                    isinstance(node, ast.Call)
                    and ast.unparse(node.func).rpartition(".")[2] in ERROR_CONSTRUCTORS
                    and node.args
                ):
                    for message in _extract_error_messages(node.args[0]):
                        if _is_translatable(message):
                            yield message, path.relative_to(ROOT).as_posix()
    for _code, problem in HTTP_PROBLEMS.values():
        yield problem.id, "coopnode/node/server/middleware/responses.py"
    for label in FIELD_LABELS.values():
        yield str(label), "coopnode/shop/imports/column_mapping.py"
    for parameter in PARAMETERS.values():
        yield parameter.description, "coopnode/protocol/governance/parameters.py"


def _extract_error_messages(expression: ast.expr) -> Iterator[str]:
    """Yield an error's message ID, or both branches of a conditional."""
    if isinstance(expression, ast.IfExp):
        yield from _extract_error_messages(expression.body)
        yield from _extract_error_messages(expression.orelse)
    elif isinstance(expression, ast.Constant):
        yield str(expression.value)


def _extract_from_file(
    path: Path, method: str, keywords: Mapping[str, tuple[int, ...] | None]
) -> Iterator[tuple[MessageId, str]]:
    options = {"trim_blocks": "true", "lstrip_blocks": "true"}
    with path.open("rb") as file:
        for _line, message, _comments, _context in extract(method, file, keywords, options=options):
            message_id = tuple(message) if isinstance(message, (tuple, list)) else message
            if message_id and (isinstance(message_id, tuple) or _is_translatable(message_id)):
                yield message_id, path.relative_to(ROOT).as_posix()  # type: ignore[misc]


def _is_translatable(message: str) -> bool:
    """Return whether a message has anything to translate besides placeholders.

    Of the punctuation, only quotation marks, colons and semicolons count, because they differ between languages.
    """
    return re.search(r"[\w%':;]", re.sub(r"\{[^}]*\}", "", message)) is not None


def get_catalog_path(language: str, extension: str = "po") -> Path:
    """Return the path of a language's catalog."""
    return LOCALE_DIR / language / "LC_MESSAGES" / f"{DOMAIN}.{extension}"


def load_catalog(language: str) -> Catalog:
    """Load a language's catalog, or return an empty one if there is no file."""
    path = get_catalog_path(language)
    if not path.exists():
        return Catalog(locale=language, domain=DOMAIN)
    with path.open("rb") as file:
        return read_po(file, locale=language, domain=DOMAIN)


def compile_catalog(catalog: Catalog) -> bytes:
    """Return the catalog in gettext's binary .mo format."""
    buffer = BytesIO()
    write_mo(buffer, catalog)
    return buffer.getvalue()


def update_catalog(language: str) -> None:
    """Update and recompile a language's catalog."""
    old_catalog = load_catalog(language)
    comment = f"# {LANGUAGES[language]} translations of the web pages. Run `make translations` to update this file."
    new_catalog = Catalog(
        language,
        DOMAIN,
        project=DOMAIN,
        msgid_bugs_address="",
        last_translator="",
        language_team="",
        header_comment=comment,
        creation_date=CATALOG_DATE,
        revision_date=CATALOG_DATE,
        charset="utf-8",
        fuzzy=False,
    )
    for message_id, source in extract_messages():
        existing = old_catalog.get(message_id if isinstance(message_id, str) else message_id[0])
        new_catalog.add(message_id, "" if existing is None else existing.string, locations=[(source, None)])  # type: ignore[list-item]
    path = get_catalog_path(language)
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("wb") as file:
        write_po(file, new_catalog, width=120, sort_output=True, omit_header=False, include_lineno=False)
    get_catalog_path(language, "mo").write_bytes(compile_catalog(new_catalog))


if __name__ == "__main__":
    for language_code in TRANSLATED_LANGUAGES:
        update_catalog(language_code)
