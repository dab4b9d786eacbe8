"""The facts in a site's privacy notice. They come from the node's settings, so they cannot fall out of date."""

from __future__ import annotations

from dataclasses import dataclass
from math import ceil
from urllib.parse import urlsplit

from coopnode.common.config import NodeConfig
from coopnode.common.i18n import Message
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.limits import RELAY_RETENTION_MS
from coopnode.sales.cart.guest_retention import ACCOUNT_INACTIVE_DAYS, INACTIVE_DAYS, SESSION_MAX_AGE_MS
from coopnode.sales.customer_accounts import DECLINED_RETENTION_DAYS
from coopnode.sales.invoices.settings import load_invoice_settings
from coopnode.storage import Transaction


@dataclass(frozen=True, slots=True)
class PrivacyFact:
    """One kind of processing: what is stored or passed on, by whom, and for how long."""

    topic: Message
    description: Message


def list_privacy_facts(tx: Transaction, config: NodeConfig) -> list[PrivacyFact]:
    """Return what this site does with visitors' data. Features that are turned off are left out."""
    return [
        PrivacyFact(
            Message("Browsing"),
            Message(
                "Your IP address is held in memory to limit abuse and is not stored. There is no tracking, and your "
                "browser loads nothing from other sites."
            ),
        ),
        *(_describe_orders(tx, config) if config.guest_checkouts_per_hour else ()),
        *_describe_recipients(config),
    ]


def _describe_orders(tx: Transaction, config: NodeConfig) -> list[PrivacyFact]:
    days = config.guest_retention_days
    orders = Message(
        "{name} stores your name, contact details, addresses, orders and messages. They are deleted {days} days after "
        "the order is closed, or after {inactive_days} days without activity. You can delete them earlier on your "
        "order page.",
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
    rooms = Message(
        "What you write in a goal room goes to its participants. This site deletes it {days} days after the room is "
        "closed.",
        days=days,
    )
    account = Message(
        "If you create an account, {name} stores your email address, contact details, addresses, lists and passkeys, "
        "and keeps your orders until you delete the account or have not signed in for {days} days. A cookie keeps you "
        "signed in for {session_days} days.",
        name=config.name,
        days=ACCOUNT_INACTIVE_DAYS,
        session_days=SESSION_MAX_AGE_MS // DAY_MS,
    )
    standing_orders = Message(
        "A standing order stores its products and your address until you end it. While it is active, your account is "
        "not deleted for inactivity."
    )
    company = Message(
        "If you join a company account, your colleagues see your email address, roles, orders and approvals. These "
        "stay in the company's records when you leave, until it closes its account. Such accounts do not expire."
    )
    trade_accounts = Message(
        "An application for a trade account goes, with your billing and contact details, to the sellers that you "
        "select. It is erased {days} days after a seller declines it or closes the account.",
        days=DECLINED_RETENTION_DAYS,
    )
    has_accounts = config.smtp_server or tx.buyer_users.has_any()
    return [
        PrivacyFact(Message("Orders"), orders),
        *(
            [
                PrivacyFact(Message("Your account"), account),
                PrivacyFact(Message("Standing orders"), standing_orders),
                PrivacyFact(Message("Company account"), company),
                PrivacyFact(Message("Trade accounts"), trade_accounts),
            ]
            if has_accounts
            else []
        ),
        PrivacyFact(Message("Sellers"), sellers),
        PrivacyFact(Message("Invoices"), own_sales),
        PrivacyFact(Message("Goal rooms"), rooms),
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
    if config.backup_passphrase and config.backup_interval_hours:
        days = ceil(config.backup_interval_hours * config.backup_keep / 24)
        text = Message("Deleted data remains in encrypted backups for about {days} days.", days=days)
        facts.append(PrivacyFact(Message("Backups"), text))
    return facts
