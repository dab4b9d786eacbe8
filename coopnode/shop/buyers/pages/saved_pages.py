"""The pages for an account's addresses."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import msgspec
from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.regions import list_countries
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.api.catalog import parse_int_param
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import saved_details
from coopnode.shop.buyers.pages.session import ACCOUNT_PATH, BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.buyers.tables.buyer_accounts import BuyerAccountTable
from coopnode.shop.orders import addresses
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.flash import ACCOUNT_SAVED
from coopnode.shop.site.redirects import see_other

ADDRESSES_PATH = f"{ACCOUNT_PATH}/addresses"
_MAX_ID = 10**9


class AddressBook(msgspec.Struct, frozen=True):
    """The addresses that a page edits."""

    account_id: int
    name: str
    """Suggested for a new address."""
    values: Json
    """Further values for the template."""


def _open_own_book(_tx: Transaction, session: BuyerSession) -> AddressBook:
    return AddressBook(session.user.account_id, session.user.name, {})


def create_address_routes(
    auth: BuyerAuth,
    path: str = ADDRESSES_PATH,
    template: str = "addresses",
    open_book: Callable[[Transaction, BuyerSession], AddressBook] = _open_own_book,
) -> Iterator[web.RouteDef]:
    """Return the routes of an address book. *open_book* raises NodeError if the user may not edit it."""

    async def show_addresses(
        request: web.Request, session: BuyerSession, form: Form | None = None, error: NodeError | None = None
    ) -> web.Response:
        """List the addresses, with a form for a new one or for the one with the URL's `id`."""
        address_id = _get_id(request)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            book = open_book(tx, session)
            saved = saved_details.list_addresses(tx, book.account_id)
            return {
                **book.values,
                "page_path": path,
                "addresses": saved,
                "edited_id": address_id if address_id in saved else 0,
                "form": form or to_address_fields(saved.get(address_id, PostalAddress(name=book.name))),
                "get_address_rules": addresses.get_address_rules,
                "countries": list_countries(addresses.list_country_codes()),
            }

        return await auth.render(request, session, template, build, error=error)

    async def save_address(request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Add an address, or replace the one with the URL's `id`."""

        def save(tx: Transaction) -> None:
            account_id = open_book(tx, session).account_id
            address = parse_address(form)
            saved_details.save_address(tx, account_id, address, _get_id(request), is_default="is_default" in form)

        try:
            await auth.node.write(save)
        except InvalidInputError as error:
            return await show_addresses(request, session, form, error)
        return see_other(path, done=ACCOUNT_SAVED)

    async def delete_address(request: web.Request, session: BuyerSession, _form: Form) -> web.Response:
        """Delete the address with the URL's `id`."""
        address_id = _get_id(request)
        await auth.node.write(
            lambda tx: tx.table(BuyerAccountTable).delete_address(open_book(tx, session).account_id, address_id)
        )
        return see_other(path)

    yield auth.page_route(path, show_addresses)
    yield auth.form_route(path, save_address, page=path)
    yield auth.form_route(f"{path}/delete", delete_address, page=path)


def get_checkout_defaults(tx: Transaction, session: BuyerSession, request: web.Request) -> dict[str, str]:
    """Return the checkout's initial values, with the address that has the URL's `id` or else the default one."""
    user = session.user
    saved = saved_details.list_addresses(tx, session.buying_account_id)
    defaults = {"name": user.name, "email": user.email, "phone": user.phone}
    if address := saved.get(_get_id(request)) or next(iter(saved.values()), None):
        defaults |= to_address_fields(address) | {"name": address.name}
    return defaults


def to_address_fields(address: PostalAddress, kind: str = "shipping") -> dict[str, str]:
    """Return the form fields that `parse_address` reads."""
    return {f"{kind}_{name}": value for name, value in msgspec.structs.asdict(address).items()}


def parse_address(form: Form, kind: str = "shipping") -> PostalAddress:
    """Return the address in a form's fields `KIND_street` and so on. Raises InvalidInputError."""
    fields = {
        name: form.get(f"{kind}_{name}", "").replace("\r\n", "\n").strip() for name in PostalAddress.__struct_fields__
    }
    fields["region"] = fields["region"].upper()
    try:
        return msgspec.convert({name: value for name, value in fields.items() if value}, PostalAddress)
    except msgspec.ValidationError as error:
        raise InvalidInputError("Invalid input: {detail}.", detail=str(error)) from error


def _get_id(request: web.Request) -> int:
    return parse_int_param(request, "id", 0, 0, _MAX_ID)
