"""The registry of direct message handlers.

Handlers are idempotent: each looks at the whole thread (a conversation, such as one order) and does what its current
state requires, so an extra call after a crash or a duplicate is harmless.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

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


class HandlerRegistry:
    """The handlers of all features, which are imported when the node first has a message to handle."""

    def __init__(self) -> None:
        self.loader: Callable[[], dict[str, MessageHandler]] | None = None
        """Imports the features. Set by `node.registry`, because they are in higher layers."""
        self._handlers: dict[str, MessageHandler] | None = None

    @property
    def is_loaded(self) -> bool:
        """Whether the features have been imported."""
        return self._handlers is not None

    def load(self) -> dict[str, MessageHandler]:
        """Return the handlers by message kind."""
        if self._handlers is None and self.loader is not None:
            self._handlers = self.loader()
        return self._handlers or {}


MESSAGE_HANDLERS = HandlerRegistry()
