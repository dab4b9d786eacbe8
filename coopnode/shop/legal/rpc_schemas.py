"""Requests and results of the RPC operations on the member's legal texts.

`kind` is imprint, terms, privacy or withdrawal. `language` is an ISO 639 code such as de.
"""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.shop.legal.schemas import LegalText


class LegalTextList(PublishResult):
    """The member's legal texts, by kind and then language."""

    texts: list[LegalText]


class LegalTemplate(Struct):
    """A draft with the member's business details filled in. Missing ones are in double square brackets."""

    text: str
    disclaimer: Message


class WithdrawalView(Struct, kw_only=True):
    """A consumer's statement of withdrawal from an order. `name` and `email` are empty once they are erased."""

    message_id: str
    submitted_at_ms: int
    name: str
    email: str
    items: list[str]
    """Such as "2 × Flour". Empty if it covers the whole order."""
    is_acknowledged: bool
    """Whether the buyer's node has taken on emailing the acknowledgment. If not, the seller has to."""


class ListLegalTexts(RpcRequest[LegalTextList], tag="legal.list"):
    """List your legal texts."""

    permission = Permission.SETTINGS_READ


class SetLegalText(RpcRequest[PublishResult], tag="legal.set"):
    """Publish a legal text in one language. Orders keep the version with which they were placed."""

    permission = Permission.SETTINGS_WRITE
    kind: str
    language: str
    text: str
    """Empty to remove the text in this language."""


class GetLegalTemplate(RpcRequest[LegalTemplate], tag="legal.template"):
    """Return a template for a legal text in English, German or French. It is not legal advice."""

    permission = Permission.SETTINGS_READ
    kind: str
    language: str
