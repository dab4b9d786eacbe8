"""Operations that only admin pages perform: overviews and settings."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class ShowOverview(RpcRequest[None], tag="dashboard.show_dashboard"):
    """Show a starting page, such as the dashboard, with only the parts that the user may see."""

    permission = Permission.ADMIN_ACCESS


class HideChecklist(RpcRequest[None], tag="onboarding.hide_checklist"):
    """Remove the setup checklist from the dashboard."""

    permission = Permission.SETTINGS_WRITE


class ShowGeneralSettings(RpcRequest[None], tag="settings.show_general"):
    """Show the general settings."""

    permission = Permission.SETTINGS_READ


class SaveGeneralSettings(RpcRequest[None], tag="settings.save_general"):
    """Change the general settings."""

    permission = Permission.SETTINGS_WRITE


class ShowNodeSettings(RpcRequest[None], tag="settings.show"):
    """Show settings that give control of the node."""

    permission = Permission.SECURITY_WRITE


class SaveNodeSettings(RpcRequest[None], tag="settings.save"):
    """Change settings that give control of the node."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Changed email, address, backup or advanced settings")


class ConfirmNodeSettings(RpcRequest[None], tag="settings.confirm"):
    """Keep the network settings that are on trial."""

    permission = Permission.SECURITY_WRITE


class CheckAddress(RpcRequest[None], tag="settings.check_address"):
    """Test whether the public address leads to this node."""

    permission = Permission.SECURITY_WRITE


class DownloadBackup(RpcRequest[None], tag="settings.download_backup"):
    """Download a backup file."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Downloaded a backup")
