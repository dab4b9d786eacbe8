"""Operations on the member's legal texts and their templates."""

from __future__ import annotations

import re
from importlib import resources

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import Message, _
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import legal_texts
from coopnode.protocol.catalog.legal_texts import LegalTextKind
from coopnode.protocol.catalog.records import LEGAL
from coopnode.protocol.errors import ProtocolError
from coopnode.shop.invoices.rpc_schemas import InvoiceIssuer
from coopnode.shop.invoices.settings import get_issuer, load_invoice_settings
from coopnode.shop.legal import rpc_schemas as schemas
from coopnode.shop.legal import texts
from coopnode.shop.orders.addresses import format_locality

MAX_TEXT_BYTES = 60_000
"""A round number that always fits in the protocol's records."""
DISCLAIMER = Message(
    "This template is not legal advice. It assumes that you sell goods to consumers in the EU. Adapt it to your "
    "business and your country's law before you publish it."
)
GENERAL_DISCLAIMER = Message(
    "This template is not legal advice. Adapt it to your business and your local law before you publish it."
)
_PLACEHOLDER = re.compile(r"\[\[[^\[\]\n]{1,60}\]\]")


def list_legal_texts(tx: Transaction, context: NodeContext, _request: schemas.ListLegalTexts) -> schemas.LegalTextList:
    """Return this member's legal texts, including unpublished changes."""
    return schemas.LegalTextList(get_publication_status(tx, context), texts.load_texts(tx, context, context.member_id))


def set_legal_text(tx: Transaction, context: NodeContext, request: schemas.SetLegalText) -> PublishResult:
    """Publish or remove a legal text. Raises InvalidInputError."""
    kind = _parse_kind(request.kind)
    text = "\n".join(request.text.strip("\ufeff").strip().splitlines())
    if len(text.encode()) > MAX_TEXT_BYTES:
        raise InvalidInputError("The text is too long: the limit is {limit:,} bytes.", limit=MAX_TEXT_BYTES)
    if placeholder := _PLACEHOLDER.search(text):
        raise InvalidInputError("Replace the placeholder {text} before you publish this text.", text=placeholder[0])
    try:
        parts = legal_texts.split_text(kind, request.language.lower(), text)
    except ProtocolError:
        raise InvalidInputError(
            "'{text}' is not a language code. Use two letters, such as de.", text=truncate_input(request.language)
        ) from None
    own_records.publish_records(tx, context, [(LEGAL, key, value) for key, value in parts.items()])
    return PublishResult(get_publication_status(tx, context))


def get_legal_template(
    tx: Transaction, context: NodeContext, request: schemas.GetLegalTemplate
) -> schemas.LegalTemplate:
    """Return a template, filled in from the invoice settings and the profile. Raises NotFoundError."""
    kind = _parse_kind(request.kind)
    language = request.language.lower()
    if language not in i18n.LANGUAGES:
        raise NotFoundError("Templates exist only in these languages: {choices}.", choices=", ".join(i18n.LANGUAGES))
    is_eu = texts.follows_eu_law(tx, context, context.member_id)
    is_british = get_shop_country(tx, context) == "GB"
    # Britain has kept the EU's consumer and privacy law.
    stem = kind if is_eu or is_british or kind is LegalTextKind.IMPRINT else f"general_{kind}"
    template = (resources.files(__package__) / "templates" / language / f"{stem}.md").read_text("utf-8")
    settings = load_invoice_settings(tx)
    with i18n.use_locale(language):
        values = _describe_business(get_issuer(tx, context, settings)) | {"years": str(settings.retention_years)}
    values |= {"withdrawal_path": "/withdraw" if is_eu or is_british else ""}
    if is_british:
        template = re.sub("GDPR|DSGVO|RGPD", "UK GDPR", template)
    lines = [
        line.format_map(values)
        for line in template.splitlines()
        if all(values[name] for name in re.findall(r"\{(\w+)\}", line))  # a detail that the business does not have
    ]
    return schemas.LegalTemplate("\n".join(lines), DISCLAIMER if is_eu else GENERAL_DISCLAIMER)


def _describe_business(business: InvoiceIssuer) -> dict[str, str]:
    """Return the values for a template. A required detail that is unknown becomes a placeholder."""
    country = business.country and i18n.get_country_name(business.country)
    address = (*business.address.splitlines(), *format_locality(business), country)
    return {
        "name": business.name or f"[[{_('Legal business name')}]]",
        "address": ", ".join(filter(None, address)) if business.address else f"[[{_('Address')}]]",
        "email": business.email or f"[[{_('Email')}]]",
        "phone": business.phone,
        "registration": business.registration,
        "vat_id": business.vat_id,
    }


def _parse_kind(text: str) -> LegalTextKind:
    if text not in set(LegalTextKind):
        raise InvalidInputError("Unknown legal text. Choose one of: {choices}.", choices=", ".join(LegalTextKind))
    return LegalTextKind(text)


OPERATIONS = (
    query(schemas.ListLegalTexts, list_legal_texts),
    mutation(schemas.SetLegalText, set_legal_text),
    query(schemas.GetLegalTemplate, get_legal_template),
)
