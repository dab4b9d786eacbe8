"""Changes to the settings of a running node.

Live settings apply at once and the others after a restart. A change in the browser that could lock the owner out is on
trial: it is reverted if the node cannot start with it, or if nobody confirms it soon after the restart.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import socket
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace

import msgspec

from coopnode.common import config as config_module
from coopnode.common.config import SETTINGS, NodeConfig
from coopnode.common.data_dir import DataDirectory, write_durably
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.setting_changes import validate_changes
from coopnode.common.setting_definitions import SettingEditor, SettingValue
from coopnode.common.smtp_server import parse_smtp_server
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destination_settings import apply_config

log = logging.getLogger(__name__)
TRIAL_MINUTES = 10
MIN_REQUESTS_PER_MINUTE = 60
"""A lower limit would not let a browser load the page on which it can be raised."""


class SettingsTrial(msgspec.Struct):
    """The values of all settings that can lock the owner out, before and after an unconfirmed change."""

    previous: dict[str, SettingValue]
    tried: dict[str, SettingValue]


class SettingsService:
    """Saves and applies settings. Use it on the event loop."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._listeners: set[asyncio.Event] = set()
        self.overridden: frozenset[str] = frozenset()
        """The settings that were given as options of `coopnode run`."""
        self.trial_ends_at_ms: int | None = None
        """When the settings that this process started with are reverted, unless they are confirmed."""

    def load_saved(self) -> NodeConfig:
        """Return the settings that a restart would use. Raises NodeError if the file is invalid."""
        return self._apply_overrides(config_module.load_config(self._context.data_dir.config))

    def list_pending(self) -> list[str]:
        """Return the names of the settings that wait for a restart. Raises NodeError if the file is invalid."""
        saved = self.load_saved()
        changed = (name for name in SETTINGS if getattr(saved, name) != getattr(self._context.config, name))
        return [name for name in changed if name not in self._context.paused_settings]

    def get_lock_reason(self, name: str) -> Message | None:
        """Return why a setting cannot be changed in the browser, or None if it can."""
        editor = SETTINGS[name].editor
        if self._context.config.hosting_url and editor is not SettingEditor.TENANT:
            return Message("Your host manages this setting.")
        if config_module.is_set_by_environment(name):
            variable = config_module.ENV_PREFIX + name.upper()
            return Message("This is set by {variable}. Change it there.", variable=variable)
        if name in self.overridden:
            return Message("This is set by an option of `coopnode run`.")
        if editor is SettingEditor.TERMINAL:
            return Message("For security, only `coopnode config set` can change this.")
        return None

    def save(self, values: Mapping[str, SettingValue]) -> None:
        """Save values entered in the browser, all or none, and apply the live ones. Raises InvalidInputError."""
        context = self._context
        saved = self.load_saved()
        changes = {name: value for name, value in values.items() if value != getattr(saved, name)}
        for name in changes:
            if reason := self.get_lock_reason(name):
                raise InvalidInputError(reason).for_field(name)
        if not changes:
            return
        config = self._apply_overrides(validate_changes(context.data_dir.config, changes))
        if "name" in changes:
            context.database.read(context.check_name, config.name)
        if "smtp_server" in changes:
            _check_smtp_server(config, has_new_password="smtp_password" in values)
        _check_access(context.config, config, changes)
        if any(SETTINGS[name].can_lock_out for name in changes):
            trial = _load_trial(context.data_dir)
            self._save_trial(self._get_access_settings(context.config) if trial is None else trial.previous, config)
        config_module.update_settings(context.data_dir.config, changes)
        self.reload()

    def reload(self) -> None:
        """Apply the live settings from the file. Raises NodeError if it is invalid."""
        saved = self.load_saved()
        live = {name: getattr(saved, name) for name, setting in SETTINGS.items() if setting.is_live}
        previous = self._context.config
        self._context.database.read(apply_config, self._context, replace(previous, **live))
        if self._context.config != previous:
            self.notify_listeners()

    def notify_listeners(self) -> None:
        """Restart the work that `rerun_on_change` runs."""
        for listener in self._listeners:
            listener.set()

    async def rerun_on_change(self, work: Callable[[], Awaitable[None]]) -> None:
        """Run `work`, and cancel it and start it again whenever a live setting changes. Never returns."""
        changed = asyncio.Event()
        self._listeners.add(changed)
        while True:
            task = asyncio.ensure_future(work())
            try:
                await changed.wait()
                changed.clear()
            finally:
                task.cancel()
                await asyncio.wait([task])

    async def run_trial(self, restart: Callable[[], None], sleep: Callable[[float], Awaitable[object]]) -> None:
        """If the node started with unconfirmed settings, wait for the confirmation, or else revert and restart."""
        if _load_trial(self._context.data_dir) is None:
            return
        self.trial_ends_at_ms = self._context.env.now_ms() + TRIAL_MINUTES * 60_000
        await sleep(TRIAL_MINUTES * 60)
        if self.trial_ends_at_ms is not None and revert_trial(self._context.data_dir):
            restart()
        self.trial_ends_at_ms = None

    def confirm(self) -> None:
        """Keep the settings that are in effect. Changes that still wait for a restart stay on trial."""
        if self.trial_ends_at_ms is not None:
            self._save_trial(self._get_access_settings(self._context.config), self.load_saved())
            self.trial_ends_at_ms = None

    def _save_trial(self, previous: dict[str, SettingValue], config: NodeConfig) -> None:
        trial = SettingsTrial(previous, self._get_access_settings(config))
        path = self._context.data_dir.settings_trial
        if trial.previous == trial.tried:
            path.unlink(missing_ok=True)
        else:
            write_durably(path, msgspec.json.encode(trial))

    def _get_access_settings(self, config: NodeConfig) -> dict[str, SettingValue]:
        names = (name for name, setting in SETTINGS.items() if setting.can_lock_out)
        return {name: getattr(config, name) for name in names if self.get_lock_reason(name) is None}

    def _apply_overrides(self, config: NodeConfig) -> NodeConfig:
        return replace(config, **{name: getattr(self._context.config, name) for name in self.overridden})


def revert_trial(data_dir: DataDirectory) -> bool:
    """Restore the settings from before an unconfirmed change; return whether there was one."""
    trial = _load_trial(data_dir)
    if trial is not None:
        changed = {name: value for name, value in trial.previous.items() if value != trial.tried.get(name)}
        config_module.update_settings(data_dir.config, changed)
        log.warning("Restored the previous value of: %s. The change was not confirmed.", ", ".join(changed))
    data_dir.settings_trial.unlink(missing_ok=True)
    return trial is not None


def _load_trial(data_dir: DataDirectory) -> SettingsTrial | None:
    """Return the unconfirmed change. There is none if someone with access to the machine has edited it since."""
    try:
        trial = msgspec.json.decode(data_dir.settings_trial.read_bytes(), type=SettingsTrial)
    except (FileNotFoundError, msgspec.DecodeError):
        return None
    saved = config_module.load_config(data_dir.config)
    return trial if all(getattr(saved, name, None) == value for name, value in trial.tried.items()) else None


def _check_smtp_server(config: NodeConfig, *, has_new_password: bool) -> None:
    if not config.smtp_server:
        return
    if config.smtp_password and not has_new_password:  # or the stored password could be sent to anyone's server
        raise InvalidInputError("Enter the password again, because the server has changed.").for_field("smtp_password")
    if config.hosting_url and parse_smtp_server(config).is_local:
        raise InvalidInputError("A hosted shop must use a mail server on the internet.").for_field("smtp_server")


def _check_access(running: NodeConfig, config: NodeConfig, changes: Mapping[str, SettingValue]) -> None:
    """Raise InvalidInputError for a change that is certain to lock the owner out."""
    if "requests_per_minute" in changes and 0 < config.requests_per_minute < MIN_REQUESTS_PER_MINUTE:
        reason = Message(
            "Enter 0 or at least {minimum}, or you could not open this page.", minimum=MIN_REQUESTS_PER_MINUTE
        )
        raise InvalidInputError(reason).for_field("requests_per_minute")
    if "public_url" in changes and config.hosting_url:
        raise InvalidInputError("Enter the address without a path, such as https://shop.example.").for_field(
            "public_url"
        )
    if changes.keys().isdisjoint(("host", "port")):
        return
    try:
        host = "127.0.0.1" if config.host == "localhost" else config.host
        family = socket.getaddrinfo(host, None, flags=socket.AI_NUMERICHOST)[0][0]
        socket.create_server((config.host, 0 if config.port == running.port else config.port), family=family).close()
    except (OSError, ValueError) as error:
        if getattr(error, "errno", None) in (errno.EADDRINUSE, errno.EACCES):
            reason = Message("Port {port} is in use or not permitted. Choose another one.", port=config.port)
            raise InvalidInputError(reason).for_field("port") from error
        raise InvalidInputError("{host} is not an IP address of this machine.", host=config.host).for_field(
            "host"
        ) from error
