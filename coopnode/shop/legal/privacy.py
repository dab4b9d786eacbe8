"""The facts in a site's privacy notice. They come from the node's settings, so they cannot fall out of date."""

from __future__ import annotations

from functools import reduce
from math import ceil
from urllib.parse import urlsplit

from msgspec import Struct

from coopnode.common.config import NodeConfig
from coopnode.common.i18n import Message
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.limits import RELAY_RETENTION_MS
from coopnode.shop.buyers.guests.retention import ACCOUNT_INACTIVE_DAYS, INACTIVE_DAYS, SESSION_MAX_AGE_MS
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.invoices.settings import load_invoice_settings


class PrivacyFact(Struct, frozen=True):
    """One kind of processing: what is stored or passed on, by whom, and for how long."""

    topic: Message
    description: Message
    needs_account: bool = False


def list_privacy_facts(tx: Transaction, config: NodeConfig) -> list[PrivacyFact]:
    """Return what this site does with visitors' data. Features that are turned off are left out."""
    browsing = Message(
        "Your IP address is held in memory to limit abuse and is not stored. There is no tracking, and your "
        "browser loads nothing from other sites."
    )
    orders = _describe_orders(tx, config) if config.guest_checkouts_per_hour else []
    return [PrivacyFact(Message("Browsing"), browsing), *orders, *_describe_recipients(config)]


def _describe_orders(tx: Transaction, config: NodeConfig) -> list[PrivacyFact]:
    days = config.guest_retention_days
    orders = Message(
        "{name} stores your name, contact details, addresses, orders and messages. They are deleted {days} days after "
        "the order is closed, or after {inactive_days} days without activity. You can delete them earlier on your "
        "order page. To settle with the seller, the items and amounts of an accepted order are kept without your name, "
        "with the postal code or location if tax or delivery depended on it.",
        name=config.name,
        days=days,
        inactive_days=max(days, INACTIVE_DAYS),
    )
    sellers = Message(
        "Each seller receives your details and their own order, and keeps them under their own privacy notice. While a "
        "seller is offline, other members hold an encrypted copy that they cannot read for up to {days} days. If you "
        "pay online, you enter your payment details at the seller's payment provider.",
        days=RELAY_RETENTION_MS // DAY_MS,
    )
    own_sales = Message(
        "If you buy from {name}, they keep the order as a business record, and its invoices for {years} full calendar "
        "years.",
        name=config.name,
        years=load_invoice_settings(tx).retention_years,
    )
    account = Message(
        "If you create an account, {name} stores your email address, contact details, addresses, lists and passkeys, "
        "and keeps your orders until you delete the account or have not signed in for {days} days. A cookie keeps you "
        "signed in for {session_days} days.",
        name=config.name,
        days=ACCOUNT_INACTIVE_DAYS,
        session_days=SESSION_MAX_AGE_MS // DAY_MS,
    )
    has_accounts = config.smtp_server or tx.table(BuyerUserTable).has_any()
    facts = [PrivacyFact(Message("Your account"), account, needs_account=True)]
    facts += build_privacy_fact.run_installed(tx, config)  # a visitor may be the first to use a module
    return [
        PrivacyFact(Message("Orders"), orders),
        *(fact for fact in facts if fact.needs_account and has_accounts),
        PrivacyFact(Message("Sellers"), sellers),
        PrivacyFact(Message("Invoices"), own_sales),
        *(fact for fact in facts if not fact.needs_account),
    ]


def _describe_recipients(config: NodeConfig) -> list[PrivacyFact]:
    facts = []
    if config.smtp_server:
        text = Message("Emails to you are sent through {host}.", host=config.smtp_server.rsplit(":", 1)[0])
        facts.append(PrivacyFact(Message("Email"), text))
    if host := urlsplit(config.geocoder_url).hostname:
        text = Message("Place names that you enter are sent to {host}, without your IP address.", host=host)
        facts.append(PrivacyFact(Message("Place search"), text))
    if host := urlsplit(config.routing_server_url).hostname:
        text = Message("The coordinates of a trip are sent to {host}, without your IP address.", host=host)
        facts.append(PrivacyFact(Message("Route planning"), text))
    if config.replica != ReplicaMode.FULL:
        text = Message(
            "Your search terms, the products that you view and your location to within a kilometer may be sent to "
            "another member's site, without your IP address."
        )
        facts.append(PrivacyFact(Message("Product search"), text))
    if host := urlsplit(config.hosting_url).hostname:
        text = Message("This site runs on another member's server, {host}.", host=host)
        facts.append(PrivacyFact(Message("Hosting"), text))
    return [*facts, *_describe_backups(config)]


def _describe_backups(config: NodeConfig) -> list[PrivacyFact]:
    places: list[Message | str] = []
    if not config.database_url:
        places += [Message("other members of the co-op")] if config.backup_holders else []
        places += [urlsplit(config.backup_s3_url).hostname or ""] if config.backup_s3_url else []
        places += [config.name] if config.backup_directory else []
    days = 30 if places else 0
    if config.schedules_backups:
        days = max(days, ceil(config.backup_interval_hours * config.backup_keep / 24))
    text = Message(
        "Encrypted backups, which only {name} can read, are kept by: {places}. Deleted data remains in them for up to"
        " {days} days.",
        name=config.name,
        places=reduce(
            lambda first, second: Message("{first}, {second}", first=first, second=second), places or [config.name]
        ),
        days=days,
    )
    return [PrivacyFact(Message("Backups"), text)] if days else []


@Hook
def build_privacy_fact(tx: Transaction, config: NodeConfig) -> PrivacyFact:  # type: ignore[empty-body]
    """Tell visitors what the module stores about them, who sees it and for how long."""
