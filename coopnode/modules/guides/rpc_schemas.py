"""Requests and results of the RPC operations on the co-op's guides."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.inputs import Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import PublishResult


class GuideVersion(Struct):
    """One version of a guide in one language, without its text."""

    name: str
    language: str
    version: int
    title: str
    note: str
    """The author's summary of the changes."""
    updated_at_ms: int
    author: str
    author_name: str
    members_only: bool


class GuideConfirmation(Struct):
    """A member who has confirmed reading a guide."""

    member: str
    member_name: str
    is_current: bool
    """Whether they read the latest version, in any language."""


class GuideView(GuideVersion):
    """A version of a guide with its text, translations and history."""

    text: str
    languages: list[str]
    versions: list[GuideVersion]
    confirmations: list[GuideConfirmation]
    """Empty for guests."""


class GuideList(Struct):
    """The latest version of each guide, and whether this member can edit them."""

    guides: list[GuideVersion]
    is_editor: bool


class ListGuides(RpcRequest[GuideList], tag="guide.list"):
    """List the guides."""

    permission = Permission.GOVERNANCE_READ
    language: Annotated[str, Option("Preferred language.", kind="language", show_default=True)] = "en"


class GetGuide(RpcRequest[GuideView], tag="guide.show"):
    """Show the guide NAME and its version history."""

    permission = Permission.GOVERNANCE_READ
    name: str
    language: Annotated[str, Option("Preferred language.", kind="language", show_default=True)] = "en"
    version: Annotated[int | None, Option("Number of an earlier version.", limits=(1, None))] = None
    """Counted from 1; None is the latest."""


class SavedGuide(PublishResult):
    """The name and language of a created or updated guide."""

    name: str
    language: str


class SetGuide(RpcRequest[SavedGuide], tag="guide.set"):
    """Create a guide or add a version to it."""

    permission = Permission.GOVERNANCE_VOTE
    title: str
    text: str
    name: str = ""
    """Defaults to a slug of the title."""
    language: str = "en"
    note: str = ""
    members_only: bool = False
    base_version_ms: int | None = None
    """For optimistic locking: the time of the edited version, or 0 for a new guide."""


class RemoveGuide(RpcRequest[PublishResult], tag="guide.remove"):
    """Remove the guide NAME."""

    permission = Permission.GOVERNANCE_VOTE
    name: str
    language: Annotated[str, Option("Remove only this translation.", kind="language")] = ""


class ConfirmGuide(RpcRequest[PublishResult], tag="guide.confirm"):
    """Confirm that you have read the guide NAME. A brand license can require that."""

    permission = Permission.GOVERNANCE_VOTE
    name: str
    language: Annotated[str, Option("The language that you read.", kind="language", show_default=True)] = "en"
    version: Annotated[int | None, Option("The version that you read. Default: the latest.", limits=(1, None))] = None
