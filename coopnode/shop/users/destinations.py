"""The accounts and credentials of the admin's users, which a recovery pauses; see `node.state.destinations`.

Login links keep working. A recovery deletes them, so a valid one comes from the terminal, the host or a later session.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from msgspec.structs import replace

from coopnode.common.i18n import Message
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction
from coopnode.shop.users import users
from coopnode.shop.users.rpc_schemas import RemoveUser
from coopnode.shop.users.tables.users import PasskeyRow, UserRow, UserTable


def get_password_key(user: UserRow) -> DestinationKey:
    """Return the key of a user's password. Their one-time and recovery codes work only together with it."""
    return DestinationKey(f"password {user.user_id}", user.password_hash)


def get_passkey_key(passkey: PasskeyRow) -> DestinationKey:
    """Return the key of a passkey."""
    return DestinationKey(f"passkey {passkey.user_id}", passkey.public_key.hex())


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield each account, password and passkey. Removing a credential keeps its user, who then needs a login link."""
    accounts = tx.table(UserTable).list_all()
    for user in accounts:
        if len(accounts) > 1:  # A sole owner cannot be removed.
            key = DestinationKey(f"user {user.user_id}", user.role)
            label = Message("Account of {name}", name=user.username)
            yield Destination(key, label, user.role, partial(_remove_account, user.user_id))
        label = Message("Password of {name}", name=user.username)
        yield Destination(get_password_key(user), label, user.role, partial(_remove_password, user.user_id))
        for passkey in tx.table(UserTable).list_passkeys(user.user_id):
            label = Message("Passkey of {name}", name=user.username)
            detail = f"{user.role}, {passkey.label}"
            yield Destination(get_passkey_key(passkey), label, detail, partial(_remove_passkey, passkey))


def _remove_account(user_id: int, tx: Transaction, context: NodeContext) -> None:
    if user := tx.table(UserTable).get(user_id):
        users.remove_user(tx, context, RemoveUser(user.username))


def _remove_password(user_id: int, tx: Transaction, _context: NodeContext) -> None:
    if user := tx.table(UserTable).get(user_id):
        tx.table(UserTable).update(replace(user, password_hash="", totp_secret=b"", recovery_codes=""))


def _remove_passkey(passkey: PasskeyRow, tx: Transaction, _context: NodeContext) -> None:
    tx.table(UserTable).delete_passkey(passkey.user_id, passkey.credential_id)
