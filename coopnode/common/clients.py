"""The network client on whose behalf the current code runs."""

from __future__ import annotations

from contextvars import ContextVar

current_client: ContextVar[str] = ContextVar("client", default="")
"""The rate limit key of the HTTP request being handled; "" for this machine and for background work."""
