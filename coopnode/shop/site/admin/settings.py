"""Admin pages for the node's settings, generated from their definitions, with the tests and actions beside them."""

from __future__ import annotations

import asyncio
import tempfile
from collections.abc import Iterator
from urllib.parse import urlsplit

from aiohttp import hdrs, web
from msgspec import Struct

from coopnode.common.config import HTTPS_AUTO, SETTINGS, NodeConfig, update_setting
from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json
from coopnode.common.setting_changes import format_setting, parse_setting
from coopnode.common.setting_definitions import SettingSection, SettingValue
from coopnode.node.runtime.backups import files, holder
from coopnode.node.runtime.backups.status import build_backup_report
from coopnode.node.runtime.connectivity import report as connectivity
from coopnode.node.runtime.connectivity.address_test import run_address_test
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.runtime.rpc_schemas import CopyShop, ExportHeldBackup, RestartNode, VerifyRecoverySheet
from coopnode.node.runtime.settings import TRIAL_MINUTES
from coopnode.node.server.shutdown import SHUTDOWN_KEY
from coopnode.shop.notifications.channels import send_test_notification
from coopnode.shop.notifications.rpc_schemas import SendTestNotification
from coopnode.shop.site import web_operations
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.admin.onboarding import get_node_notices
from coopnode.shop.site.admin.profile import update_profile
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/settings"
_SETTINGS_SAVED = flash("settings_saved", "Settings saved.")
_BACKUP_CREATED = flash("backup_created", "Backup created.")
_SHEET_TESTED = flash("sheet_tested", "Your recovery sheet works: the trial restore brought back the whole shop.")


class SettingsPage(Struct, frozen=True):
    """One page of settings. Its template is `admin/settings/NAME.html`."""

    admin: AdminAuth
    name: str
    sections: tuple[SettingSection, ...]

    @property
    def path(self) -> str:
        """The page's URL."""
        return f"{PATH}/{self.name}"

    def list_names(self) -> list[str]:
        """Return the names of the page's settings."""
        return [name for name, setting in SETTINGS.items() if setting.section in self.sections]

    async def show(self, request: web.Request) -> web.StreamResponse:
        """Show a page of settings."""
        return await self.render(request)

    async def save(self, request: web.Request, form: Form) -> web.StreamResponse:
        """Save a page of settings, all or none."""
        settings = self.admin.node.settings
        errors = FormErrors()
        terms_url = ""
        values: dict[str, SettingValue] = {}
        for name in self.list_names():
            with errors.catch(name):
                if (text := _read_field(form, name)) is not None:
                    values[name] = parse_setting(name, text)
        if values.get("https") == HTTPS_AUTO != settings.load_saved().https and not settings.get_lock_reason("https"):
            with errors.catch("https"):
                terms_url = await self._fetch_terms_url()
                self._accept_terms(terms_url, form)
        if not errors:
            with errors.catch():
                old_name = settings.load_saved().name
                settings.save(values)
                if (new_name := settings.load_saved().name) != old_name:
                    await update_profile(self.admin, request, name=new_name)
                    # beside the profile's entry
                    await self.admin.record_action(request, "settings.save_general", self.path)
        if errors:
            return await self.render(request, form, errors, terms_url=terms_url)
        return see_other(self.path, done=_SETTINGS_SAVED)

    async def render(
        self, request: web.Request, form: Form | None = None, errors: FormErrors | None = None, **extra: object
    ) -> web.StreamResponse:
        """Render the page with the saved values, or with those of a rejected form."""
        node = self.admin.node
        names = self.list_names()
        saved = node.settings.load_saved()
        values = {name: format_setting(name, getattr(saved, name)) for name in names}
        for name in names:
            if form is not None and not SETTINGS[name].is_secret and (text := _read_field(form, name)) is not None:
                values[name] = text
        errors = errors or FormErrors()
        if stray := [name for name in errors if name not in (*names, "")]:  # conflicts with a setting on another page
            errors[""] = errors[stray[0]]
        page: Json = {
            "path": self.path,
            "definitions": {name: SETTINGS[name] for name in names},
            "form": values,
            "errors": errors,
            "locks": {name: node.settings.get_lock_reason(name) for name in names},
            "stored_secrets": [name for name in names if SETTINGS[name].is_secret and getattr(saved, name)],
            "notices": get_node_notices(node),
            **await self._load_status(),
            **extra,
        }
        template = f"admin/settings/{self.name}.html"
        return await self.admin.render_page(request, template, page, status=400 if errors else 200)

    async def _load_status(self) -> Json:
        node = self.admin.node
        if SettingSection.ADDRESS in self.sections:
            return {"connectivity": await connectivity.get_report(node)}
        if SettingSection.BACKUPS in self.sections:
            return {
                "backup": await node.read(build_backup_report, node.context.data_dir, node.context.env.now_ms()),
                "backups": await asyncio.to_thread(node.backups.list_backups),
                "held_backups": await node.read(holder.list_held, node.context),
                "next_backup_ms": await asyncio.to_thread(node.backups.get_next_due_ms),
            }
        return {}

    async def _fetch_terms_url(self) -> str:
        from coopnode.node.runtime.https.manager import CertificateManager

        context = self.admin.node.context
        return await asyncio.to_thread(CertificateManager.fetch_terms_url, context.config, context.env)

    def _accept_terms(self, terms_url: str, form: Form) -> None:
        node = self.admin.node
        if terms_url not in ("", node.settings.load_saved().acme_accepted_terms):
            if form.get("accepted_terms") != terms_url:
                raise InvalidInputError("To use automatic HTTPS, accept the certificate authority's terms below.")
            update_setting(node.context.data_dir.config, "acme_accepted_terms", terms_url)


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the settings routes. Everything but the general settings can give control of the node."""
    general = SettingsPage(admin, "general", (SettingSection.GENERAL,))
    email = SettingsPage(admin, "email", (SettingSection.EMAIL,))
    address = SettingsPage(admin, "address", (SettingSection.ADDRESS,))
    backups = SettingsPage(admin, "backups", (SettingSection.BACKUPS,))
    advanced = SettingsPage(
        admin, "advanced", (SettingSection.NETWORK, SettingSection.STORAGE, SettingSection.MAPS, SettingSection.SYSTEM)
    )

    async def send_test_email(request: web.Request, _form: Form) -> web.StreamResponse:
        """Send a test message with the saved settings."""
        results = [result for result in await send_test_notification(admin.node) if result.channel == "email"]
        return await email.render(request, test_results=results)

    async def check_address(request: web.Request, _form: Form) -> web.StreamResponse:
        """Test whether the public address leads to this node."""
        return await address.render(request, test_result=await run_address_test(admin.node))

    async def show_overview(request: web.Request) -> web.StreamResponse:
        """Link to the settings pages that the user may open."""
        return await admin.render_page(request, "admin/settings/overview.html", {})

    yield admin.page_route(PATH, show_overview, web_operations.ShowOverview)
    yield admin.page_route(general.path, general.show, web_operations.ShowGeneralSettings)
    yield admin.form_route(general.path, general.save, web_operations.SaveGeneralSettings)
    for page in (email, address, backups, advanced):
        yield admin.page_route(page.path, page.show, web_operations.ShowNodeSettings)
        yield admin.form_route(page.path, page.save, web_operations.SaveNodeSettings)
    yield admin.form_route(f"{email.path}/test", send_test_email, SendTestNotification)
    yield admin.form_route(f"{address.path}/test", check_address, web_operations.CheckAddress)
    yield from _create_backup_routes(admin, backups)
    yield from _create_restart_routes(admin)


def _create_backup_routes(admin: AdminAuth, page: SettingsPage) -> Iterator[web.RouteDef]:
    path = page.path

    async def test_sheet(request: web.Request, form: Form) -> web.StreamResponse:
        """Try a restore with the recovery sheet."""
        errors = FormErrors()
        with errors.catch("recovery_key"):
            await admin.execute(request, VerifyRecoverySheet(form.get("recovery_key", "")))
        return await page.render(request, None, errors) if errors else see_other(path, done=_SHEET_TESTED)

    async def back_up(_request: web.Request, _form: Form) -> web.StreamResponse:
        """Create a backup now, which can delete the oldest one. The page shows why if it fails."""
        await admin.node.backups.back_up()
        return see_other(path) if admin.node.backups.failure else see_other(path, done=_BACKUP_CREATED)

    async def download_backup(request: web.Request, form: Form) -> web.StreamResponse:
        """Download a backup file."""
        file = (await asyncio.to_thread(admin.node.backups.get_backup, form.get("name", ""))).path
        disposition = f'attachment; filename="{file.name}"'
        return web.FileResponse(
            file, headers={hdrs.CONTENT_TYPE: "application/octet-stream", hdrs.CONTENT_DISPOSITION: disposition}
        )

    async def export_held_backup(request: web.Request, form: Form) -> web.StreamResponse:
        """Download another member's backup, which only their recovery sheet opens."""
        held = await admin.execute(request, ExportHeldBackup(form.get("member", "")))
        data_dir = admin.node.context.data_dir
        directory = holder.get_directory(data_dir, bytes.fromhex(held.member)).path
        file = tempfile.TemporaryFile(dir=data_dir.path)  # noqa: SIM115  # the response closes it
        await asyncio.to_thread(files.write_zip, directory, file)
        file.seek(0)
        disposition = f'attachment; filename="backup-{held.member[:8]}.zip"'
        return web.Response(body=file, content_type="application/zip", headers={hdrs.CONTENT_DISPOSITION: disposition})

    yield admin.form_route(f"{path}/test", test_sheet, VerifyRecoverySheet)
    yield admin.form_route(f"{path}/export", export_held_backup, ExportHeldBackup)
    yield admin.form_route(f"{path}/create", back_up, CopyShop)
    yield admin.form_route(f"{path}/download", download_backup, web_operations.DownloadBackup)


def _create_restart_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    node = admin.node

    async def restart(request: web.Request, _form: Form) -> web.StreamResponse:
        """Restart the node to apply the saved settings."""
        saved = node.settings.load_saved()  # an invalid file is reported while the node is still running
        page = {
            "next_url": _get_url_after_restart(request, node, saved),
            "public_url": saved.public_url,
            "trial_minutes": TRIAL_MINUTES if node.context.data_dir.settings_trial.exists() else 0,
        }
        response = await admin.render_page(request, "admin/settings/restarting.html", page)
        if shutdown := request.app.get(SHUTDOWN_KEY):
            shutdown.restart()
        return response

    async def confirm(_request: web.Request, _form: Form) -> web.StreamResponse:
        """Keep the network settings that are on trial. That the request arrives shows that they work."""
        node.settings.confirm()
        return see_other("/admin", done=_SETTINGS_SAVED)

    yield admin.form_route(f"{PATH}/restart", restart, RestartNode)
    yield admin.form_route(f"{PATH}/confirm", confirm, web_operations.ConfirmNodeSettings)


def _read_field(form: Form, name: str) -> str | None:
    """Return the text entered for a setting, or None to keep its value."""
    if SETTINGS[name].is_secret:  # never sent to the browser, so an empty field cannot mean an empty value
        return form.get(name) or ("" if form.get(f"clear_{name}") else None)
    if name in form and isinstance(SETTINGS[name].default, bool):  # a hidden "false" precedes the checkbox
        return form[name].rpartition("\n")[2]
    return form.get(name)


def _get_url_after_restart(request: web.Request, node: NodeRuntime, saved: NodeConfig) -> str:
    """Return where this browser will find the dashboard."""
    running = node.context.config
    port = urlsplit(node.url).port
    if running.public_url != saved.public_url != "" and request.host == urlsplit(running.public_url).netloc:
        return f"{saved.public_url}/admin"
    if saved.port not in (0, port) and request.url.port == port:
        return str(request.url.origin().with_port(saved.port) / "admin")
    return "/admin"
