"""What this package offers, and in which files."""

from coopnode.common.features import Command, Manifest

MANIFEST = Manifest(
    "coopnode.node.cli",
    providers={
        "live_details": {"peers": "live_view:list_peers", "votes": "live_view:list_open_votes"},
        "completions": {
            "member": "completion:list_members",
            "proposal": "completion:list_proposals",
            "sku": "completion:list_skus",
        },
    },
    commands={
        "init": Command("commands.init:init", "Getting started", "Create a node: data directory, keys and settings."),
        "coop": Command("commands.coop:coop", "Getting started", "Create, join and manage your co-op."),
        "run": Command("commands.run:run", "Getting started", "Run the node until Ctrl-C or `coopnode stop`."),
        "stop": Command("commands.run:stop", "Getting started", "Stop the running node and wait for it to exit."),
        "restart": Command(
            "commands.run:restart", "Getting started", "Restart the node with the current version and settings."
        ),
        "status": Command("commands.status:status", "Getting started", "Show the status of this node."),
        "profile": Command("commands.init:profile", "Getting started", "Manage your public profile."),
        "help": Command("commands.help:show_help", "Getting started", "List commands, or show the help for COMMAND."),
        "stock": Command("commands.inventory:inventory", "Selling", "Manage your products and stock levels."),
        "category": Command(
            "commands.category:category", "Selling", "Map your categories onto the co-op's category tree."
        ),
        "search": Command("commands.search:search", "Buying", "Search all members' catalogs."),
        "vote": Command("commands.vote:vote", "Governance", "Propose, discuss and vote on decisions."),
        "policy": Command(
            "commands.policy:policy", "Governance", "Show the co-op's current policies and decision rules."
        ),
        "minutes": Command("commands.minutes:minutes", "Governance", "Read, print and verify the minutes."),
        "peers": Command("commands.status:peers", "Network", "List the connected peers."),
        "sync": Command("commands.sync:sync", "Network", "Catch up with connected peers and wait until in sync."),
        "config": Command("commands.config:config_group", "Administration", "Show and change this node's settings."),
        "feature": Command(
            "commands.feature:feature", "Administration", "List optional features, and switch them on or off."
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
        "https": Command(
            "commands.https:https", "Administration", "Serve HTTPS with a free certificate that renews itself."
        ),
    },
)
