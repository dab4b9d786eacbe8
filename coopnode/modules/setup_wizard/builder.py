"""Builds a node for the setup wizard.

The node is prepared in the `incoming` directory and moved into place in one step, as a restored backup is. Until then
the data directory has no node, so an interrupted or failed attempt leaves nothing behind that a later one must undo.
"""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, TypeVar

from msgspec.structs import replace

from coopnode.common import config as config_module
from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import PREVIOUS_PREFIX, DataDirectory, fsync_tree
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.common.regions import suggest_time_zone
from coopnode.common.rpc import RpcRequest, get_operation_name
from coopnode.common.setting_definitions import SettingValue
from coopnode.node.governance.members import founding
from coopnode.node.governance.members.keys import get_recovery_sheet, recover_keys
from coopnode.node.governance.members.rpc_schemas import (
    CreateCoop,
    GetRecoverySheet,
    JoinCoop,
    RecoverKeys,
    RecoverySheet,
)
from coopnode.node.p2p import join
from coopnode.node.runtime import registry
from coopnode.node.runtime.backups import files, old_files, own_stores, restore
from coopnode.node.runtime.backups.rendezvous import HolderRendezvous
from coopnode.node.runtime.backups.restore import RestoreOptions
from coopnode.node.runtime.rpc_schemas import ProfileInput, SetProfile
from coopnode.node.runtime.setup.draft import DraftKeys, SetupDraft, load_draft, save_draft
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.storage import StorageError, Transaction, open_database

T = TypeVar("T")


class NodeBuilder:
    """Prepares and installs a node. The caller holds the data directory's lock. Methods block; run them in a thread.

    `passphrase` encrypts new keys and decrypts restored ones.
    """

    def __init__(self, data_dir: DataDirectory, env: Environment, passphrase: str | None = None) -> None:
        """Load or begin the draft. Raises NodeError if the directory has the remains of a node."""
        self.data_dir = data_dir
        self.env = env
        self._passphrase = passphrase
        self._staging = DataDirectory(data_dir.incoming)
        draft = load_draft(data_dir)
        if data_dir.database.exists() or (draft is None and _has_remote_database(data_dir)):
            raise NodeError(
                "{path} has a node's database but not its keys. Restore {name} from a backup, or choose another "
                "directory with --home.",
                path=data_dir.path,
                name=data_dir.keys.name,
            )
        self.draft = draft or SetupDraft(f"setup_{env.random_bytes(6).hex()}", env.random_bytes(20).hex())
        if not self._staging.exists():
            self.draft.sheet = None

    def save_draft(self) -> None:
        """Save the wizard's progress."""
        save_draft(self.data_dir, self.draft)

    def ensure_keys(self) -> DraftKeys:
        """Return the new member's keys, generating and saving them on first use."""
        if self.draft.keys is None:
            keys, seed = keystore.generate_keys(self.env.random_bytes)
            self.draft.keys = DraftKeys(keys, keystore.format_recovery_key(seed))
            self.save_draft()
        return self.draft.keys

    def start_coop(self, request: CreateCoop | JoinCoop) -> None:
        """Prepare a new member that creates a co-op or applies to one. Raises NodeError."""
        shop = self.draft.shop
        assert shop is not None
        settings = {"name": shop.name, "email": shop.email, "currency": shop.currency, "language": shop.language}
        settings["time_zone"] = suggest_time_zone(shop.country)
        with self._prepare_new(settings) as context:
            profile = ProfileInput(name=shop.name, address=shop.address, country=shop.country, email=shop.email)
            _execute(context, SetProfile(profile))
            if isinstance(request, JoinCoop):
                asyncio.run(join.check_invitation(context, request.invitation))
                asyncio.run(founding.join_coop(context, request))
            else:
                _execute(context, request)
            sheet = context.database.read(
                get_recovery_sheet, context, GetRecoverySheet(self.ensure_keys().recovery_key)
            )
        self._set_sheet(sheet)

    def recover(self, invitation: str, member: str, recovery_key: str) -> None:
        """Prepare new keys for an existing member from their recovery sheet. Raises NodeError with the field."""
        with _blame("recovery_key"):
            keystore.parse_recovery_key(recovery_key)
        with self._prepare_new({}) as context:
            with _blame("invitation"):
                names = asyncio.run(join.fetch_chain(context, invitation))
            request = RecoverKeys(invitation, member, self._passphrase, recovery_key)
            try:
                sheet = context.write(recover_keys, context, request, names)
            except NodeError as error:  # a conflict means that the key does not match; the rest is about the name
                raise InvalidInputError(error.message).for_field(
                    "recovery_key" if error.status == 409 else "member"
                ) from error
        config_module.update_settings(self._staging.config, {"name": sheet.name})
        self._set_sheet(RecoverySheet(**{name: getattr(sheet, name) for name in RecoverySheet.__struct_fields__}))

    def restore(self, file: Path, passphrase: str | None) -> None:
        """Prepare the node in a file from release 0.3, with this machine's address. Raises NodeError with the field."""
        if not old_files.is_old_file(file):
            reason = Message("This is not a backup file from release 0.3. Choose “Use your recovery sheet”.")
            raise InvalidInputError(reason).for_field("backup")
        with self._prepare():
            try:
                restore.restore_old_file(file, passphrase, self._staging, self.env)
            except keystore.WrongPassphraseError as error:
                raise InvalidInputError("The passphrase is wrong, or the file is damaged.").for_field(
                    "passphrase"
                ) from error
            except (NodeError, StorageError) as error:
                raise InvalidInputError("This file is not a complete coopnode backup.").for_field("backup") from error
            try:
                keystore.load_keys(self._staging.keys, self._passphrase)
            except keystore.WrongPassphraseError as error:
                reason = Message(
                    "The keys in this backup have their own passphrase, which the node needs at every start. Put it "
                    "in COOPNODE_PASSPHRASE, run `coopnode run` again and repeat this step."
                )
                raise InvalidInputError(reason).for_field("backup") from error
            self._keep_local_settings()

    def restore_from_sheet(self, source: str, options: RestoreOptions, rendezvous: HolderRendezvous) -> int:
        """Prepare the whole shop from its backup, and return its port. Raises NodeError with the field."""
        with _blame("recovery_key"):
            keystore.parse_recovery_key(options.recovery_key)
        if options.previous_key:
            with _blame("previous_key"):
                keystore.parse_recovery_key(options.previous_key)
        with self._prepare(), _blame("source"):
            options = replace(options, key_passphrase=self._passphrase)
            restore.restore_with_sheet(source, options, self._staging, self.env, rendezvous)
            # If the members have found the old port on this machine, the node must go on listening there.
            self._keep_local_settings(keeps_address=not rendezvous.was_dialed_directly)
            if source.startswith("/") and own_stores.is_backup_directory(Path(source)):
                self._update_settings({"backup_directory": source})
            return config_module.load_config(self._staging.config).port

    def _keep_local_settings(self, *, keeps_address: bool = True) -> None:
        local = config_module.load_config(self.data_dir.config)
        # A backup directory on the old machine is an arbitrary path on this one.
        names = ("backup_directory", "host", "port") if keeps_address else ("backup_directory",)
        self._update_settings({name: getattr(local, name) for name in names})

    def install(self, finish: Callable[[Transaction, NodeContext], T], public_url: str = "") -> T:
        """Run `finish` on the prepared node, move the node into the data directory and delete the draft.

        `public_url` is saved unless the node has one.
        """
        if public_url and not config_module.load_config(self._staging.config).public_url:
            self._update_settings({"public_url": public_url})
        with self._open() as context:
            result = context.write(finish, context)
        (self._staging.path / "lock").unlink()  # it would replace the lock that the caller holds
        self.data_dir.config.unlink(missing_ok=True)  # superseded by the prepared one
        self.data_dir.commit_restore(f"{PREVIOUS_PREFIX}{files.format_timestamp(self.env.now_ms())}")
        self.data_dir.setup_draft.unlink(missing_ok=True)
        return result

    def _set_sheet(self, sheet: RecoverySheet) -> None:
        fsync_tree(self._staging.path)
        self.draft.sheet = sheet
        self.save_draft()

    def _update_settings(self, values: Mapping[str, SettingValue]) -> None:
        values = {name: value for name, value in values.items() if not config_module.is_set_by_environment(name)}
        config_module.load_config(self._staging.config, values)
        config_module.update_settings(self._staging.config, values)

    @contextmanager
    def _prepare(self) -> Iterator[None]:
        """Start from an empty staging directory, and remove it if the block fails."""
        shutil.rmtree(self._staging.path, ignore_errors=True)
        self._staging.create()
        try:
            yield
        except BaseException:
            shutil.rmtree(self._staging.path, ignore_errors=True)
            raise

    @contextmanager
    def _prepare_new(self, settings: Mapping[str, SettingValue]) -> Iterator[NodeContext]:
        """Yield a node without a co-op. Settings that were made before the first start are kept."""
        keys = self.ensure_keys().member_keys
        with self._prepare():
            if self.data_dir.config.exists():
                shutil.copy(self.data_dir.config, self._staging.config)
            else:
                config_module.save_config(self._staging.config, NodeConfig())
            self._update_settings(settings)
            keystore.save_keys(self._staging.keys, keys, self._passphrase, self.env.random_bytes)
            with self._open() as context:
                yield context

    @contextmanager
    def _open(self) -> Iterator[NodeContext]:
        context, lock = open_context(self._staging, self.env, self._passphrase)
        with lock, closing(context.database):
            context.consensus.heartbeats.is_node_running = False
            yield context


def _execute(context: NodeContext, request: RpcRequest[Any]) -> None:
    operation = registry.get_operation(get_operation_name(type(request)))
    context.write_offline(operation.run, context, request)


@contextmanager
def _blame(field: str) -> Iterator[None]:
    try:
        yield
    except NodeError as error:
        raise InvalidInputError(error.message).for_field(error.field or field) from error


def _has_remote_database(data_dir: DataDirectory) -> bool:
    """Return whether the configured PostgreSQL database already belongs to a node."""
    url = config_module.load_config(data_dir.config).database_url
    if not url:
        return False
    with closing(open_database(data_dir.database, url)) as database:
        return database.read(lambda tx: tx.meta.get("coop_id")) is not None
