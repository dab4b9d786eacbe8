"""Store data in PostgreSQL and serve pages from several processes or machines."""

from coopnode.common.features import Command, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Large nodes"),
    description=Message("Store data in PostgreSQL and serve pages from several processes or machines."),
    is_opt_in=True,
    commands={
        "db": Command("cli:db", "Administration", "Move the database between SQLite and PostgreSQL."),
        "worker": Command(
            "workers.cli:worker", "Administration", "Run an extra web server for a busy node that uses PostgreSQL."
        ),
    },
    is_configured=lambda config, _data_dir: bool(config.workers or config.database_url),
    providers={
        "service": {"hub": "workers.service:WorkerPool"},
        "storage_engine": {"postgresql": "postgres.database:ENGINE"},
    },
)
