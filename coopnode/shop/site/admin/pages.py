"""Admin pages and forms that are derived from the declarations of operations.

Example::

    page = AdminPage(admin, "/admin/taxes", "admin/taxes.html", ListTaxRates, inputs=SetTaxRate)
    yield page.route(ListTaxRates)
    yield page.action("", SetTaxRate, SAVED)
    yield page.button("/remove", RemoveTaxRate, REMOVED)
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable
from functools import wraps
from typing import Any

from aiohttp import web
from msgspec import Struct
from msgspec.structs import asdict

from coopnode.common.errors import NodeError, ParseError
from coopnode.common.inputs import iter_input_fields
from coopnode.common.rpc import DeclaredOperation, RequestT, RpcRequest
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.request_bodies import MAX_BODY_BYTES
from coopnode.node.storage import Transaction
from coopnode.shop.site.admin.auth import AdminAuth, Form, FormHandler
from coopnode.shop.site.admin.forms import FormErrors, FormValues, parse_form
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import ContextBuilder

PageValues = Json | ContextBuilder | web.Response
"""A template's values, a function that reads them from the page's snapshot, or a redirect to show instead."""


def create_handler(
    admin: AdminAuth,
    request_type: type[RequestT],
    to: str,
    done: str = "",
    parse: Callable[[Form], RequestT] | None = None,
) -> FormHandler:
    """Return a form handler that runs an operation and redirects.

    Args:
        admin: Runs it as the logged-in user.
        request_type: The operation.
        to: The next URL, formatted with the path parameters and `result`.
        done: The key of a flash message.
        parse: Builds the request from the form and the path parameters, where `parse_form` cannot.
    """

    async def submit(request: web.Request, form: Form) -> web.StreamResponse:
        fields = {**form, **request.match_info}
        result = await admin.execute(request, parse(fields) if parse else parse_form(request_type, fields))
        url = to.format(**request.match_info, result=result)
        separator = "&" if "?" in url else "?"
        return see_other(f"{url}{separator}done={done}" if done else url)

    return submit


def operation_route(
    admin: AdminAuth,
    path: str,
    request_type: type[RequestT],
    to: str,
    done: str = "",
    parse: Callable[[Form], RequestT] | None = None,
) -> web.RouteDef:
    """Return the POST route for an operation whose errors get a page of their own. See `create_handler`."""
    return admin.form_route(path, create_handler(admin, request_type, to, done, parse), request_type)


class AdminPage(Struct, frozen=True):
    """A page with forms. Their paths are given as a *suffix* to the page's."""

    admin: AdminAuth
    path: str
    template: str
    load: type[RpcRequest[Any]] | Callable[[web.Request, Form], Awaitable[PageValues]]
    """The query whose result's fields the template shows, or a function of the request and the rejected form."""
    inputs: type[Struct] | None = None
    """The request whose fields the template shows with `forms.input`."""

    def route(self, operation: DeclaredOperation) -> web.RouteDef:
        """Return the GET route, for those who may run *operation*."""
        return self.admin.page_route(self.path, self.render, operation)

    def action(
        self,
        suffix: str,
        request_type: type[RequestT],
        done: str = "",
        parse: Callable[[Form], RequestT] | None = None,
        *,
        to: str = "",
        refill: bool = True,
    ) -> web.RouteDef:
        """Return the POST route that runs an operation and returns to the page. See `create_handler` and `catch`."""
        handler = create_handler(self.admin, request_type, to or self._get_url_format(), done, parse)
        return self.form(suffix, handler, request_type, refill=refill)

    def button(self, suffix: str, request_type: type[RpcRequest[Any]], done: str = "") -> web.RouteDef:
        """Like `action`, for a form without anything to correct, whose errors get a page of their own."""
        return operation_route(self.admin, self.path + suffix, request_type, self._get_url_format(), done)

    def form(
        self,
        suffix: str,
        handler: FormHandler,
        operation: DeclaredOperation,
        *,
        refill: bool = True,
        max_bytes: int = MAX_BODY_BYTES,
    ) -> web.RouteDef:
        """Return the POST route for a hand-written handler. See `catch`."""
        return self.admin.form_route(
            self.path + suffix, self.catch(handler, refill=refill), operation, max_bytes=max_bytes
        )

    def catch(self, handler: FormHandler, *, refill: bool = True) -> FormHandler:
        """Wrap a handler to show its error on this page. Turn off *refill* if its fields would fill another form."""

        @wraps(handler)
        async def submit(request: web.Request, form: Form) -> web.StreamResponse:
            try:
                return await handler(request, form)
            except (NodeError, ParseError) as error:
                errors = FormErrors.of(error)
            return await self.render(
                request, form if refill else {}, errors if refill else FormErrors({"": errors[""]})
            )

        return submit

    async def render(
        self, request: web.Request, form: Form | None = None, errors: FormErrors | None = None, **extra: object
    ) -> web.Response:
        """Render the page, with status 400 if there are errors. The template also gets `form`, `errors` and *extra*."""
        if isinstance(self.load, type):
            loaded: PageValues = asdict(await self.admin.execute(request, self.load()))
        else:
            loaded = await self.load(request, form or {})
        if isinstance(loaded, web.Response):
            return loaded

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            values = (loaded(tx, catalog) if callable(loaded) else loaded) | extra
            if self.inputs:
                values["input_fields"] = {field.form_name: field for field in iter_input_fields(self.inputs)}
            return values | {"form": FormValues(values.get("form", form or {})), "errors": errors or {}}

        return await self.admin.render_page(request, self.template, build, status=400 if errors else 200)

    def _get_url_format(self) -> str:
        return re.sub(r":[^}]*}", "}", self.path)
