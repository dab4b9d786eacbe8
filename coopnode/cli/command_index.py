"""The top-level commands by topic.

A command's module is imported on first use, so `coopnode --help` imports none of them and a command imports only its
own. To add a top-level command, add an entry to `TOPICS`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from importlib import import_module
from inspect import cleandoc
from typing import NamedTuple

import click


class CommandEntry(NamedTuple):
    """What is known about a command without importing it."""

    target: str
    """`module:attribute`, relative to `coopnode.cli.commands`."""
    summary: str
    """The first paragraph of the command's docstring. A test checks that they match."""


TOPICS = {
    "Getting started": {
        "init": CommandEntry("init:init", "Create a node: data directory, keys and settings."),
        "coop": CommandEntry("coop:coop", "Create, join and manage your co-op."),
        "run": CommandEntry("run:run", "Run the node until Ctrl-C or `coopnode stop`."),
        "stop": CommandEntry("run:stop", "Stop the running node and wait for it to exit."),
        "restart": CommandEntry("run:restart", "Restart the node with the current version and settings."),
        "login": CommandEntry("login:login", "Print a one-time login link for your dashboard."),
        "status": CommandEntry("status:status", "Show the status of this node."),
        "profile": CommandEntry("init:profile", "Manage your public profile."),
        "demo": CommandEntry("demo:demo", "Run a demo co-op of five shops on this machine."),
        "help": CommandEntry("help:show_help", "List commands, or show the help for COMMAND."),
    },
    "Selling": {
        "stock": CommandEntry("inventory:inventory", "Manage your products and stock levels."),
        "category": CommandEntry("category:category", "Map your categories onto the co-op's category tree."),
        "feed": CommandEntry("feed:feed", "Sync your products from a file, URL or web shop."),
        "order": CommandEntry("order:order", "Manage your sales and purchases."),
        "customer": CommandEntry("customer:customer", "Manage business customers: terms, credit and balances."),
        "shipping": CommandEntry("shipping:shipping", "Manage shipping methods and rates."),
        "payment": CommandEntry("payment:payment", "Manage payment methods and refund card payments."),
        "bank": CommandEntry("bank:bank", "Match bank statements with orders, and create transfer files."),
        "tax": CommandEntry("tax:tax", "Manage tax rates by destination."),
        "legal": CommandEntry("legal:legal", "Manage your imprint, terms, privacy notice and withdrawal policy."),
        "guest": CommandEntry("guest:guest", "Limit unpaid orders, block buyers, or erase a guest's data."),
        "delivery-days": CommandEntry(
            "delivery_days:delivery_days", "Offer delivery or pickup on fixed days, with cut-off times and capacity."
        ),
        "pickup-route": CommandEntry(
            "pickup_route:pickup_route", "Collect a buyer's orders from several sellers and deliver them."
        ),
        "discount": CommandEntry("discount:discount", "Manage member discounts, which guests never see."),
        "price-list": CommandEntry("price_list:price_list", "Manage confidential contract prices."),
        "invoice": CommandEntry("invoice:invoice", "Manage your invoice settings and payment details."),
        "storefront": CommandEntry(
            "storefront:storefront", "Curate storefronts and earn commission on others' products."
        ),
    },
    "Buying": {
        "search": CommandEntry("search:search", "Search all members' catalogs."),
        "supplier": CommandEntry("customer:supplier", "Apply for trade accounts and see what you owe."),
        "shopping-list": CommandEntry("shopping:shopping_list", "Match a shopping list to sellers and plan a route."),
        "reorder": CommandEntry("reorder:reorder", "Track low stock as a private shopping list."),
        "standing-order": CommandEntry("standing_order:standing_order", "Repeat a purchase every few weeks."),
        "group-buy": CommandEntry("group_buy:group_buy", "Split a bulk purchase with other members (group buy)."),
        "rfq": CommandEntry("rfq:rfq", "Post and respond to requests for quotation."),
        "room": CommandEntry("room:room", "Plan a project with sellers and experts in a goal room."),
        "testimonial": CommandEntry("testimonial:testimonial_group", "Publish or hide testimonials from your buyers."),
    },
    "Governance": {
        "vote": CommandEntry("vote:vote", "Propose, discuss and vote on decisions."),
        "policy": CommandEntry("policy:policy", "Show the co-op's current policies and decision rules."),
        "moderation": CommandEntry("moderation:moderation", "Handle buyers' reports, and hide listings or members."),
        "minutes": CommandEntry("minutes:minutes", "Read, print and verify the minutes."),
        "treasury": CommandEntry("treasury:treasury", "View the co-op's fees, contributions and spending."),
        "direct-debit": CommandEntry(
            "direct_debit:direct_debit", "Pay or collect monthly statements by SEPA direct debit."
        ),
        "guide": CommandEntry("guide:guide", "Read co-op guides, or write them as an elected editor."),
        "brand": CommandEntry("brand:brand", "List the co-op's shared brands, or manage them if elected to."),
        "verify": CommandEntry("verify:verify", "Verify a proof without trusting the node that sent it."),
    },
    "Network": {
        "peers": CommandEntry("status:peers", "List the connected peers."),
        "sync": CommandEntry("sync:sync", "Catch up with connected peers and wait until in sync."),
        "outbox": CommandEntry("order:show_outbox", "Show undelivered messages, which are being retried."),
        "publish": CommandEntry("status:publish", "Publish pending changes without waiting for peers."),
        "takeover": CommandEntry("status:takeover", "Resume publishing here after two nodes used your keys."),
        "simulate": CommandEntry("simulate:simulate", "Simulate a co-op in virtual time using the real protocol."),
    },
    "Administration": {
        "config": CommandEntry("config:config_group", "Show and change this node's settings."),
        "user": CommandEntry("user:user", "Manage who can log in, and read the audit log."),
        "token": CommandEntry("token:token", "Manage tokens for the admin API."),
        "webhook": CommandEntry("webhook:webhook", "Send orders and notifications to other systems."),
        "job": CommandEntry("job:job", "Retry or discard background jobs that have failed."),
        "doctor": CommandEntry("doctor:doctor", "Check this node for problems and suggest fixes."),
        "https": CommandEntry("https:https", "Serve HTTPS with a free certificate that renews itself."),
        "service": CommandEntry("service:service", "Run this node as a systemd service."),
        "backup": CommandEntry("backup:backup", "Back up this node to a single file, even while it runs."),
        "restore": CommandEntry("backup:restore", "Restore a backup into a data directory."),
        "key": CommandEntry("key:key", "Rotate, encrypt and inspect this member's keys."),
        "notify": CommandEntry("status:notify", "Send a test email."),
        "place": CommandEntry("place:place", "Manage the towns and postal codes that buyers can enter."),
        "host": CommandEntry("host:host", "Host sellers who do not run their own node."),
        "db": CommandEntry("db:db", "Move the database between SQLite and PostgreSQL."),
        "worker": CommandEntry("worker:worker", "Run an extra web server for a busy node that uses PostgreSQL."),
    },
}
ENTRIES = {name: entry for entries in TOPICS.values() for name, entry in entries.items()}
EVERYDAY_COMMANDS = {
    "Daily work": ("stock", "order", "vote", "search", "treasury", "login"),
    "Setting up": ("init", "coop", "profile", "shipping", "payment", "demo"),
    "Running the node": ("run", "stop", "status", "config", "backup", "doctor"),
}
"""What `coopnode --help` lists. `coopnode help --all` lists `TOPICS`."""


class LazyCommands(Mapping[str, click.Command]):
    """Maps names to top-level commands, importing each on access."""

    def __getitem__(self, name: str) -> click.Command:
        module, _, attribute = ENTRIES[name].target.partition(":")
        command: click.Command = getattr(import_module(f"coopnode.cli.commands.{module}"), attribute)
        _set_short_help(command)
        return command

    def __iter__(self) -> Iterator[str]:
        return iter(ENTRIES)

    def __len__(self) -> int:
        return len(ENTRIES)


def _set_short_help(command: click.Command) -> None:
    # Click truncates a summary that it derives itself, but wraps an explicit one.
    command.short_help = " ".join(cleandoc(command.help or "").partition("\n\n")[0].split())
    if isinstance(command, click.Group):
        for subcommand in command.commands.values():
            _set_short_help(subcommand)
