"""An account's settings: contact details, passkeys, export and deletion."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import msgspec
from aiohttp import web
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.safe_text import sanitize_text
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.headers import download_response
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import personal_data
from coopnode.shop.buyers.guests.retention import ACCOUNT_INACTIVE_DAYS
from coopnode.shop.buyers.pages.session import ACCOUNT_PATH, BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.flash import ACCOUNT_SAVED, flash
from coopnode.shop.site.redirects import see_other
from coopnode.shop.users import admin_sessions, passkeys
from coopnode.shop.users.admin.account import describe_user_agent

PATH = f"{ACCOUNT_PATH}/settings"
MAX_NAME_CHARS = 100
MAX_PHONE_CHARS = 40
MAX_PASSKEYS = 10
_DELETED = flash("deleted", "Your account has been deleted.", for_buyers=True)


def create_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the settings page."""
    node = auth.node

    async def show_settings(
        request: web.Request, session: BuyerSession, error: NodeError | None = None
    ) -> web.Response:
        """Show the settings."""

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            return {
                "passkeys": tx.table(BuyerUserTable).list_passkeys(session.user.user_id),
                "challenge": passkeys.create_challenge(node.context, _get_purpose(session)).hex(),
                "user_handle": passkeys.get_user_handle(node.context, session.user.user_id).hex(),
                "is_fresh": session.is_fresh,
                "inactive_days": ACCOUNT_INACTIVE_DAYS,
            }

        return await auth.render(request, session, "settings", build, error=error)

    async def save_contact(_request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Save the name and phone number that prefill the checkout."""
        name, phone = (sanitize_text(form.get(field, "").strip()) for field in ("name", "phone"))

        def save(tx: Transaction) -> None:
            if user := tx.table(BuyerUserTable).get(session.user.user_id):
                tx.table(BuyerUserTable).save(replace(user, name=name[:MAX_NAME_CHARS], phone=phone[:MAX_PHONE_CHARS]))

        await node.write(save)
        return see_other(PATH, done=ACCOUNT_SAVED)

    async def add_passkey(request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Add the passkey that the browser has created."""

        def save(tx: Transaction) -> None:
            if tx.table(BuyerUserTable).get_passkey(passkey.credential_id) is not None:
                raise InvalidInputError("This passkey has already been added.")
            if len(tx.table(BuyerUserTable).list_passkeys(passkey.user_id)) >= MAX_PASSKEYS:
                raise InvalidInputError("You can add up to {limit} passkeys. Remove one first.", limit=MAX_PASSKEYS)
            tx.table(BuyerUserTable).save_passkey(passkey)

        try:
            passkey = await asyncio.to_thread(
                passkeys.verify_registration,
                node.context,
                session.user.user_id,
                form.get("passkey", ""),
                purpose=_get_purpose(session),
                origin=request.headers.get("Origin", ""),
                label=describe_user_agent(request.headers.get("User-Agent", "")),
            )
            await node.write(save)
        except InvalidInputError as error:
            return await show_settings(request, session, error)
        return see_other(PATH, done=ACCOUNT_SAVED)

    async def remove_passkey(_request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Remove one of the buyer's passkeys."""

        def remove(tx: Transaction) -> None:
            for passkey in tx.table(BuyerUserTable).list_passkeys(session.user.user_id):
                if passkey.credential_id.hex() == form.get("id"):
                    tx.table(BuyerUserTable).delete_passkey(passkey.user_id, passkey.credential_id)

        await node.write(remove)
        return see_other(PATH, done=ACCOUNT_SAVED)

    async def export_account(_request: web.Request, session: BuyerSession) -> web.Response:
        """Download the buyer's data as JSON."""
        export = await node.read(personal_data.export_account, node.context, session.user)
        body = msgspec.json.format(msgspec.json.encode(export))
        return download_response(body, "account.json", "application/json")

    async def delete_account(request: web.Request, session: BuyerSession, _form: Form) -> web.Response:
        """Delete the account. Its open orders go back to this browser's list."""
        user_id = session.user.user_id
        try:
            open_tokens = await node.run_action(lambda tx: personal_data.delete_account(tx, node.context, user_id))
        except InvalidInputError as error:
            return await show_settings(request, session, error)
        response = see_other(ACCOUNT_PATH, done=_DELETED)
        auth.save_session_token(request, response, "")
        auth.save_browser_checkouts(request, response, [*open_tokens, *auth.load_browser_checkouts(request)])
        return response

    yield auth.page_route(PATH, show_settings)
    yield auth.form_route(PATH, save_contact, page=PATH)
    yield auth.form_route(f"{ACCOUNT_PATH}/passkeys", add_passkey, page=PATH, fresh=True)
    yield auth.form_route(f"{ACCOUNT_PATH}/passkeys/remove", remove_passkey, page=PATH, fresh=True)
    yield auth.page_route(f"{ACCOUNT_PATH}/export", export_account)
    yield auth.form_route(f"{ACCOUNT_PATH}/delete", delete_account, page=PATH, fresh=True)


def _get_purpose(session: BuyerSession) -> str:
    return f"buyer registration {admin_sessions.get_csrf_token(session.token)}"
