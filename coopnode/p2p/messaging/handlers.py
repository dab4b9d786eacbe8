"""Direct message handlers, which features list in their manifests.

Handlers are idempotent: each looks at the whole thread (a conversation, such as one order) and does what its current
state requires, so an extra call after a crash or a duplicate is harmless.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from coopnode.common.features import Manifest, get_index
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging.messages import DirectMessage

if TYPE_CHECKING:
    from coopnode.p2p.messaging.send_receive import MessageBox


@dataclass(frozen=True, slots=True)
class MessageHandler:
    """The callbacks for one kind of direct message."""

    validate: Callable[[DirectMessage, DirectMessage | None], None]
    """Rejects a message that is invalid in its thread. Also receives the thread's first message, if any."""
    handle_thread: Callable[[MessageBox, bytes], None]
    """Acts on a thread in the same transaction. Must not raise because of a message's content."""
    process_pending: Callable[[MessageBox], None]
    """Handles threads left pending because the node could not send when their messages arrived."""
    should_resend: Callable[[DirectMessage], bool]
    """Whether to resend a message of ours whose number was taken by an older one recovered after a restore.

    False for messages that the handler derives from the thread's state.
    """
    admit: Callable[[MessageBox, DirectMessage], None] = lambda _, __: None
    """Rejects a message that cannot be accepted at present; the sender keeps it and retries."""


def get_message_owner(kind: str) -> Manifest:
    """Return the feature that handles a kind of message. Raises ProtocolError if none is installed."""
    if kind not in get_index("messages"):
        raise ProtocolError(RejectionReason.UNKNOWN_KIND, f"unknown message kind '{kind}'")
    return get_index("messages")[kind][0][0]


def load_message_handler(kind: str) -> MessageHandler:
    """Import and return the handler for a kind of message. Raises ProtocolError if none is installed."""
    handler: MessageHandler = get_message_owner(kind).import_file(get_index("messages")[kind][0][1]).HANDLERS[kind]
    return handler
