"""The next release: a patched copy of this checkout with one more of everything that a release can add."""

from __future__ import annotations

import shutil
from pathlib import Path

import coopnode
from coopnode.node.catalog.search.index import INDEX_FORMAT
from coopnode.protocol.governance.versions import SUPPORTED_VERSION

NEXT_VERSION = "77.1.0"
NEXT_RULES = SUPPORTED_VERSION + 1
FUTURE_COLLECTION = "later"
"""The name under which the future version publishes discounts, so that this version does not know the record type."""
INSERTIONS = (
    # An effect, which `--set custom_levy=1` proposes.
    (
        "protocol/governance/effects.py",
        '    "resolve": Effect',
        '"levy": EffectDefinition({}, "number", lambda _, __, old: _set_policy_value(old, "fee_bp", 700), '
        f"since={NEXT_RULES}),",
    ),
    (
        "node/governance/proposal_builder.py",
        "        case rpc_schemas.ResolveEffect():",
        '        case rpc_schemas.SetPolicyEffect("custom_levy"): return {"kind": "levy"}',
    ),
    (
        "node/governance/labels.py",
        '        case "grant_vote":',
        '        case "levy": return make_phrase("raises a levy")',
    ),
    # A parameter.
    (
        "protocol/governance/parameters.py",
        '    "branding":',
        f'"stalls": PolicyParameter(1, "market stalls", 1, 9, decision=ORDINARY, since={NEXT_RULES}),',
    ),
    # A field in every listing.
    (
        "protocol/catalog/records.py",
        "    if collection != LISTING:  # which",
        '    if collection == LISTING: value = {**value, "aroma": "nutty"}',
    ),
    # A wire message in every session.
    ("protocol/p2p/session.py", "        return [SessionOpened(", '        self._out.append(encode([99, "news"]))'),
    # A setting.
    (
        "common/config.py",
        "    log_format: str",
        '    motto: str = SettingSection.GENERAL.define("", Message("Motto"), is_live=True)',
    ),
    # A migration of the node.
    (
        "node/storage/migrations.py",
        "def build_migrations(",
        'MIGRATIONS.append(_create_migration("v900_next", "CREATE TABLE notes (text TEXT NOT NULL) STRICT"))',
    ),
)
"""(file, start of a line, the line to insert before it)."""
GREETINGS_MODULE = {
    "__init__.py": """
from coopnode.common.features import Module
from coopnode.common.i18n import Message
MODULE = Module(
    __name__, title=Message("Greetings"), description=Message("Greetings"), messages={"handlers": ["greeting"]}
)
""",
    "handlers.py": """
from coopnode.node.p2p.messaging.send_receive import MessageHandler, load_thread
def handle(box, thread_id):
    row = thread_id, load_thread(box.tx, thread_id).first_message.recipients[0][:20].hex()
    box.tx.connection.execute("INSERT OR IGNORE INTO greetings (id, recipient) VALUES (?, ?)", row)
    box.tx.messages.set_timer(thread_id, "greeting", box.context.env.now_ms() + 60_000)
HANDLERS = {"greeting": MessageHandler(lambda *_: None, handle, lambda _: None, lambda _: True)}
""",
    "migrations/v001_baseline.sql": "CREATE TABLE greetings (id BLOB PRIMARY KEY, recipient TEXT) STRICT;",
}
"""A module with a table, a timer and a kind of direct message."""
SEND_GREETING = """
        if kind == "order" and not message.number and (peer := message.recipients[0][:20]) != context.member_id:
            self.send("greeting", {}, thread_id=self.create_thread_id("greeting", peer), to=[peer + bytes(1)])
"""


def build_next_release(directory: Path, *, sends_greetings: bool = False) -> Path:
    """Write the package into `directory`, and return that. With `sends_greetings`, one accompanies every order."""
    package = shutil.copytree(Path(coopnode.__file__).parent, directory / "coopnode")  # with its bytecode, for speed
    greeting = ("node/p2p/messaging/send_receive.py", "        self._enqueue(message)", SEND_GREETING * sends_greetings)
    for name, old, new in (
        ("__init__.py", coopnode.__version__, NEXT_VERSION),
        ("protocol/governance/versions.py", "SUPPORTED_VERSION = ", "SUPPORTED_VERSION = 1 + "),
        ("node/catalog/search/index.py", f'"{INDEX_FORMAT}"', '"next"'),
        ("protocol/catalog/discounts.py", '"discount"', f'"{FUTURE_COLLECTION}"'),
        ("protocol/catalog/records.py", '"discount"', f'"{FUTURE_COLLECTION}"'),
        *((name, anchor, f"{line}\n{anchor}") for name, anchor, line in (*INSERTIONS, greeting)),
    ):
        source = (package / name).read_text()
        assert old in source, name
        (package / name).write_text(source.replace(old, new))
    (package / "modules/bank/migrations/v900_next.sql").write_text("CREATE TABLE bank_notes (text TEXT) STRICT;")
    (package / "shop/orders/migrations").mkdir(exist_ok=True)
    (package / "shop/orders/migrations/v900_next.sql").write_text("ALTER TABLE orders ADD COLUMN aroma TEXT;")
    (package / "modules/greetings/migrations").mkdir(parents=True)
    for name, source in GREETINGS_MODULE.items():
        (package / "modules/greetings" / name).write_text(source)
    return directory
