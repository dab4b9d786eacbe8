"""The commands of this package."""

from coopnode.common.features import Command, Manifest

MANIFEST = Manifest(
    "coopnode.cli",
    commands={
        "init": Command("commands.init:init", "Getting started", "Create a node: data directory, keys and settings."),
        "coop": Command("commands.coop:coop", "Getting started", "Create, join and manage your co-op."),
        "run": Command("commands.run:run", "Getting started", "Run the node until Ctrl-C or `coopnode stop`."),
        "stop": Command("commands.run:stop", "Getting started", "Stop the running node and wait for it to exit."),
        "restart": Command(
            "commands.run:restart", "Getting started", "Restart the node with the current version and settings."
        ),
        "login": Command("commands.login:login", "Getting started", "Print a one-time login link for your dashboard."),
        "status": Command("commands.status:status", "Getting started", "Show the status of this node."),
        "profile": Command("commands.init:profile", "Getting started", "Manage your public profile."),
        "help": Command("commands.help:show_help", "Getting started", "List commands, or show the help for COMMAND."),
        "stock": Command("commands.inventory:inventory", "Selling", "Manage your products and stock levels."),
        "category": Command(
            "commands.category:category", "Selling", "Map your categories onto the co-op's category tree."
        ),
        "order": Command("commands.order:order", "Selling", "Manage your sales and purchases."),
        "shipping": Command("commands.shipping:shipping", "Selling", "Manage shipping methods and rates."),
        "payment": Command("commands.payment:payment", "Selling", "Manage payment methods and refund card payments."),
        "tax": Command("commands.tax:tax", "Selling", "Manage tax rates by destination."),
        "legal": Command(
            "commands.legal:legal", "Selling", "Manage your imprint, terms, privacy notice and withdrawal policy."
        ),
        "guest": Command(
            "commands.guest:guest", "Selling", "Limit unpaid orders, block buyers, or erase a guest's data."
        ),
        "delivery-days": Command(
            "commands.delivery_days:delivery_days",
            "Selling",
            "Offer delivery or pickup on fixed days, with cut-off times and capacity.",
        ),
        "discount": Command("commands.discount:discount", "Selling", "Manage discount codes and member discounts."),
        "invoice": Command("commands.invoice:invoice", "Selling", "Manage your invoice settings and payment details."),
        "search": Command("commands.search:search", "Buying", "Search all members' catalogs."),
        "vote": Command("commands.vote:vote", "Governance", "Propose, discuss and vote on decisions."),
        "policy": Command(
            "commands.policy:policy", "Governance", "Show the co-op's current policies and decision rules."
        ),
        "moderation": Command(
            "commands.moderation:moderation", "Governance", "Handle buyers' reports, and hide listings or members."
        ),
        "minutes": Command("commands.minutes:minutes", "Governance", "Read, print and verify the minutes."),
        "treasury": Command(
            "commands.treasury:treasury", "Governance", "View the co-op's fees, contributions and spending."
        ),
        "peers": Command("commands.status:peers", "Network", "List the connected peers."),
        "sync": Command("commands.sync:sync", "Network", "Catch up with connected peers and wait until in sync."),
        "outbox": Command(
            "commands.order:show_outbox", "Network", "Show undelivered messages, which are being retried."
        ),
        "config": Command("commands.config:config_group", "Administration", "Show and change this node's settings."),
        "feature": Command(
            "commands.feature:feature", "Administration", "List optional features, and switch them on or off."
        ),
        "user": Command("commands.user:user", "Administration", "Manage who can log in, and read the audit log."),
        "webhook": Command(
            "commands.webhook:webhook", "Administration", "Send orders and notifications to other systems."
        ),
        "job": Command("commands.job:job", "Administration", "Retry or discard background jobs that have failed."),
        "doctor": Command(
            "commands.doctor:doctor", "Administration", "Check this node for problems and suggest fixes."
        ),
        "recover": Command(
            "commands.recover:recover", "Administration", "Find out what has happened to this node, and repair it."
        ),
        "backup": Command(
            "commands.backup:backup", "Administration", "Back up this node to a single file, even while it runs."
        ),
        "restore": Command("commands.backup:restore", "Administration", "Restore a backup into a data directory."),
        "key": Command("commands.key:key", "Administration", "Rotate, encrypt and inspect this member's keys."),
        "notify": Command("commands.notify:notify", "Administration", "Send a test email."),
    },
    providers={
        "stock_command": {
            "export": "commands.inventory_import:export_inventory",
            "import": "commands.inventory_import:import_inventory",
            "undo": "commands.inventory_import:undo_import",
        }
    },
)
