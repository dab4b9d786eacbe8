"""The list of all kinds of background jobs."""

from __future__ import annotations

from types import ModuleType

from coopnode.common.i18n import Message
from coopnode.common.lazy_imports import lazy_imports
from coopnode.core.jobs import JobKind

with lazy_imports():
    from coopnode.catalog import skipped_records
    from coopnode.core import isolation
    from coopnode.inventory import product_states
    from coopnode.modules.feeds.writeback import jobs as sales_writeback
    from coopnode.modules.standing_orders import scheduler as standing_order_scheduler
    from coopnode.modules.stripe import jobs as stripe_reconciler
    from coopnode.node import http_jobs
    from coopnode.node.notifications import delivery as notifications
    from coopnode.p2p.messaging import send_receive
    from coopnode.p2p.sync import scheduler as sync_scheduler

_JOB_MODULES: dict[str, ModuleType] = {
    **dict.fromkeys(("block", "consensus", "gossip"), isolation),
    **dict.fromkeys(("inbox", "outbox", "thread"), send_receive),
    "record": skipped_records,
    "sync": sync_scheduler,
    "price_change": product_states,
    "standing_order": standing_order_scheduler,
    **dict.fromkeys(("alert", "email", "notification_email", "notification_webhook", "sign_in_email"), notifications),
    "punchout": http_jobs,
    "stock_writeback": sales_writeback,
    "stripe": stripe_reconciler,
    "webhook": http_jobs,
}
"""The modules that have `JOB_KINDS`, by the name of the kind."""


def get_job_kind(name: str) -> JobKind:
    """Return a kind of job, importing only its module. The jobs of an unknown kind can only be discarded."""
    kinds: tuple[JobKind, ...] = _JOB_MODULES[name].JOB_KINDS if name in _JOB_MODULES else ()
    return next((kind for kind in kinds if kind.name == name), JobKind(name, Message(name)))
