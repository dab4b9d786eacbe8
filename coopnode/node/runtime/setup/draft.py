"""The setup wizard's progress, kept in one file that only the node's account can read until setup is finished."""

from __future__ import annotations

from typing import Literal

import msgspec

from coopnode.common.data_dir import DataDirectory, write_durably
from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import RecoverySheet
from coopnode.node.state.keystore import MemberKeys

SetupStep = Literal["account", "shop", "coop", "recovery-sheet"]


class OwnerAccount(msgspec.Struct, frozen=True):
    """The first user. The password itself is never stored."""

    username: str
    password_hash: str


class ShopDetails(msgspec.Struct, frozen=True):
    """What goes into the profile and the settings."""

    name: str
    email: str
    address: str
    country: str
    currency: str
    language: str


class DraftKeys(msgspec.Struct, frozen=True):
    """New keys. They outlive a failed attempt to join, which may have been admitted although the answer was lost."""

    member_keys: MemberKeys
    recovery_key: str


class SetupDraft(msgspec.Struct):
    """Everything that the wizard has been told and has prepared."""

    cookie_name: str
    """Differs between nodes, because browsers share cookies between the ports of a host."""
    link_token: str
    """Works once, and is then replaced."""
    session_hash: str = ""
    """Identifies the one browser that may continue."""
    urls: list[str] = []
    """Where the wizard is served."""
    owner: OwnerAccount | None = None
    shop: ShopDetails | None = None
    keys: DraftKeys | None = None
    sheet: RecoverySheet | None = None
    """Set once the node is prepared and only the recovery sheet remains to be saved."""

    @property
    def next_step(self) -> SetupStep:
        """The first step that is not done."""
        if self.sheet is not None:
            return "recovery-sheet"
        if self.owner is None:
            return "account"
        if self.shop is None:
            return "shop"
        return "coop"

    @property
    def links(self) -> list[str]:
        """The unused setup link, at each of the wizard's addresses."""
        return [f"{url}/setup/link/{self.link_token}" for url in self.urls]


def load_draft(data_dir: DataDirectory) -> SetupDraft | None:
    """Return the saved progress, or None if setup has not begun. Raises NodeError if the file is damaged."""
    try:
        return msgspec.json.decode(data_dir.setup_draft.read_bytes(), type=SetupDraft)
    except FileNotFoundError:
        return None
    except msgspec.DecodeError as error:
        raise NodeError("{path} is damaged. Delete it to start the setup again.", path=data_dir.setup_draft) from error


def save_draft(data_dir: DataDirectory, draft: SetupDraft) -> None:
    """Save the progress durably."""
    write_durably(data_dir.setup_draft, msgspec.json.encode(draft))
