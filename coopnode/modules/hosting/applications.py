"""Applications to be hosted, from visitors who hold one of this member's invitations.

An invitation only allows asking. The host's approval reserves a directory, whose setup draft names the application.
How far the setup has come is read from there, so a restore cannot repeat it.
"""

from __future__ import annotations

from contextlib import suppress

import msgspec

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import _, use_locale
from coopnode.modules.hosting import MODULE
from coopnode.modules.hosting.tenants import TenantRegistry
from coopnode.node.governance.members.founding import list_invitations
from coopnode.node.governance.members.rpc_schemas import ListInvitations
from coopnode.node.p2p.join import decode_invitation
from coopnode.node.runtime.setup.draft import SetupDraft, load_draft, save_draft
from coopnode.node.state.context import NodeContext
from coopnode.node.state.invitation_secrets import load_secrets
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance.invitation import format_invitation, parse_invitation
from coopnode.shop.buyers.guests import emails
from coopnode.shop.notifications.builders import describe_sender
from coopnode.shop.notifications.channels import OutgoingNotification, publish_webhook

META_KEY = "hosting_applications"
CODE_CHARS = 8
MAX_PENDING = 20
MAX_AGE_MS = 30 * DAY_MS
MAX_EXTRA_PER_INVITATION = 2
"""Applications beyond an invitation's uses, for people who have lost their private link."""


class HostingApplication(msgspec.Struct):
    """Stored under the hash of the token in the applicant's private link."""

    name: str
    email: str
    invitation: str
    """The code. It is stored without its addresses and its secret."""
    created_at_ms: int
    status: str = "pending"
    """Or "approved", "declined" or "done"."""
    tenant_name: str = ""

    @property
    def is_open(self) -> bool:
        """Whether it can still become a shop."""
        return self.status in ("pending", "approved")

    @property
    def expires_at_ms(self) -> int:
        """When it is deleted. An open one is of no use once its invitation has expired."""
        end_ms = self.created_at_ms + MAX_AGE_MS
        return min(end_ms, parse_invitation(self.invitation).statement.fields["until_ms"]) if self.is_open else end_ms


def load_all(tx: Transaction) -> dict[str, HostingApplication]:
    """Return the applications by ID."""
    return msgspec.json.decode(tx.meta.get(META_KEY) or b"{}", type=dict[str, HostingApplication])


def require(tx: Transaction, application_id: str) -> HostingApplication:
    """Return an application. Raises NotFoundError."""
    if application := load_all(tx).get(application_id):
        return application
    raise NotFoundError("This request no longer exists. Open the invitation link to ask again.")


def save(tx: Transaction, application_id: str, application: HostingApplication) -> None:
    """Store an application and enable the module."""
    tx.meta.set(META_KEY, msgspec.json.encode(load_all(tx) | {application_id: application}))
    tx.modules.enable(MODULE)


def count_pending(tx: Transaction) -> int:
    """Return how many applications await the host's decision."""
    return sum(application.status == "pending" for application in load_all(tx).values())


def add(tx: Transaction, context: NodeContext, application_id: str, application: HostingApplication, url: str) -> None:
    """Store an application and notify the host, whose site is at *url*, unless its ID is known. Raises NodeError."""
    if application_id in (stored := load_all(tx)):
        return
    if context.config.hosting_url:
        raise InvalidInputError("A hosted shop cannot host other shops.")
    invitation = None
    with suppress(NodeError):  # the addresses in a code are not signed, so they are the visitor's choice
        code = msgspec.structs.replace(decode_invitation(application.invitation), endpoints=())
        invitations = list_invitations(tx, context, ListInvitations([])).invitations
        invitation = next((entry for entry in invitations if entry.invitation == format_invitation(code)), None)
        application.invitation = format_invitation(msgspec.structs.replace(code, secret=b""))
    if invitation is None or invitation.is_revoked or invitation.used >= invitation.uses:
        error = InvalidInputError("This invitation is not valid here. Copy the whole link again, or ask for a new one.")
        raise error.for_field("invitation")
    count = sum(other.invitation == application.invitation for other in stored.values())
    if count >= invitation.uses + MAX_EXTRA_PER_INVITATION or count_pending(tx) >= MAX_PENDING:
        raise InvalidInputError("There are too many requests. Contact the member who invited you.")
    context.get_trading_names(tx).check_name(application.name, b"")
    save(tx, application_id, application)
    _notify_host(tx, context, f"{application_id}.hosting", context.config.public_url.rstrip("/") or url)


def build_invitation(tx: Transaction, context: NodeContext, text: str, urls: tuple[str, ...]) -> str:
    """Return the complete code for an application's invitation, leading to *urls*."""
    code = parse_invitation(text)
    secret = load_secrets(tx, context.keys).get(code.statement.fields["nonce"], b"")
    return format_invitation(msgspec.structs.replace(code, endpoints=urls, secret=secret))


def _notify_host(tx: Transaction, context: NodeContext, key: str, url: str) -> None:
    with use_locale(context.config.language):  # the shop's name is a stranger's text, so it is left out
        subject = _("Someone with your invitation asks you to host their shop.")
        text = f"{subject}\n\n{_('View details in your dashboard:')} {url}/admin/hosting"
    emails.queue_email(tx, context, emails.QueuedEmail(None, context.config.language, subject, text), key=key)
    body = {"id": key, "kind": "hosting_request", "text": text, **describe_sender(context)}
    publish_webhook(tx, context, OutgoingNotification(key, body, subject))


def decide(tx: Transaction, context: NodeContext, code: str, tenant_name: str | None) -> None:
    """Approve a pending application or, without a name, decline one that is not set up yet. Raises NodeError."""
    matches = [key for key in load_all(tx) if code in (key, key[:CODE_CHARS])]
    if len(matches) != 1:  # an applicant chooses their token, and so can imitate another's code
        raise NotFoundError("No request, or more than one, has this code.")
    application_id = matches[0]
    application = require(tx, application_id)
    registry = TenantRegistry(context.data_dir)
    if tenant_name is None:
        if application.status == "done" or not _release_name(registry, application_id, application):
            raise InvalidInputError("This shop has already applied to the co-op. You can stop it once it runs.")
        application.status = "declined"
        application.tenant_name = ""
    elif application.status == "pending":
        reserve_name(registry, application_id, tenant_name)
        application.status = "approved"
        application.tenant_name = tenant_name
    elif not tenant_name or tenant_name != application.tenant_name:
        raise InvalidInputError("This request has already been answered.")
    save(tx, application_id, application)


def reserve_name(registry: TenantRegistry, application_id: str, name: str) -> SetupDraft:
    """Return the application's draft, creating it if necessary. Raises InvalidInputError if the name is taken."""
    data_dir = registry.get_data_dir(name)
    if (draft := _find_draft(registry, application_id, name)) is None:
        registry.check_name_available(name)
        data_dir.create()
        save_draft(data_dir, draft := SetupDraft("", "", application_id))
    return draft


def expire(tx: Transaction, context: NodeContext) -> None:
    """Delete old applications, except those whose unfinished setup holds a member's only keys."""
    stored = load_all(tx)
    registry = TenantRegistry(context.data_dir)
    for key, application in list(stored.items()):
        if application.expires_at_ms < context.env.now_ms() and _release_name(registry, key, application):
            del stored[key]
            tx.meta.set(META_KEY, msgspec.json.encode(stored))


def _find_draft(registry: TenantRegistry, application_id: str, name: str) -> SetupDraft | None:
    draft = load_draft(registry.get_data_dir(name)) if name.replace("-", "").isalnum() and len(name) <= 40 else None
    return draft if draft and draft.session_hash == application_id else None


def _release_name(registry: TenantRegistry, application_id: str, application: HostingApplication) -> bool:
    if draft := _find_draft(registry, application_id, application.tenant_name):
        if draft.sheet:
            return False
        registry.delete(application.tenant_name)
    return True
