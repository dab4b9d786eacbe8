"""Admin pages for the shop's public profile."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import groupby

import msgspec
from aiohttp import web

from coopnode.common.errors import InvalidInputError, NameInUseError
from coopnode.common.schemas import Json
from coopnode.common.text import fold_name
from coopnode.node.catalog import opening_hours
from coopnode.node.catalog.geocoding import DEGREE_E7, parse_coordinates
from coopnode.node.catalog.opening_hours import DAYS
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import CoordinatesSchema
from coopnode.node.runtime.rpc_schemas import GetProfile, ProfileInput, RemoveShopPage, SetProfile, SetShopPage
from coopnode.node.state import own_records
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import PAGE
from coopnode.shop.products.admin.images import MAX_UPLOAD_BYTES, ImageUploader
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.colors import DEFAULT_ACCENT
from coopnode.shop.site.flash import REMOVED, SAVED
from coopnode.shop.site.identity import ShopPage, decode_pages
from coopnode.shop.site.redirects import see_other

_DAY = f"({'|'.join(DAYS)})"
_TIME = r"((?:[01]\d|2[0-3]):\d\d)"
_WEEKLY_RULE = re.compile(rf"{_DAY}(?:-{_DAY})? {_TIME}-{_TIME}(?:, ?{_TIME}-{_TIME})?")
TEXT_FIELDS = ("text", "address", "country", "phone", "email", "url", "opening_hours")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the profile routes."""
    uploader = ImageUploader(admin.node)

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the profile form."""

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            member = catalog.get_member(admin.node.context.member_id, include_hidden=True)
            values = form or _to_form_values(member["profile"])
            return {
                "profile": {name: values.get(name, "") for name in (*TEXT_FIELDS, "languages", "place")},
                "form": values,
                "logo": member["profile"].get("logo"),
                "cover": member["profile"].get("cover"),
                "default_color": DEFAULT_ACCENT,
                "shop_name": admin.node.settings.load_saved().name,
            }

        return build

    async def save_profile(request: web.Request, form: Form) -> web.StreamResponse:
        """Save the shop's profile."""
        profile = _parse_form(form, admin.node.settings.load_saved().name)
        current = await admin.execute(request, GetProfile())
        profile.logo = await choose_image(request, "file", None if "remove_logo" in form else current.logo)
        profile.cover = await choose_image(request, "cover", None if "remove_cover" in form else current.cover)
        # A color input always has a value, so only a changed one is a choice.
        is_color_changed = form.get("color") != form.get("original-color")
        profile.color = (form.get("color") if is_color_changed else current.color) or None
        await admin.execute(request, SetProfile(profile))
        return see_other(f"/members/{admin.node.context.member_id.hex()}")

    async def choose_image(request: web.Request, field: str, current: str | None) -> str | None:
        digest = await uploader.store_form_file(request, field)
        return digest.hex() if digest else current

    async def list_pages() -> list[ShopPage]:
        records = await admin.node.read(own_records.get_own_records, admin.node.context, PAGE)
        return decode_pages(admin.node.context.member_id, records.items())

    async def load_pages(_request: web.Request, _form: Form) -> PageValues:
        """Show the shop's own pages, including unpublished changes."""
        return {"pages": await list_pages()}

    async def save_page(request: web.Request, form: Form) -> web.StreamResponse:
        """Add a page, or change the one given as `page`."""
        if not form.get("page"):
            for other in await list_pages():
                if fold_name(other.name) == fold_name(form.get("name", "")):
                    raise NameInUseError(other.name)
        await admin.execute(request, parse_form(SetShopPage, form))
        return see_other("/admin/pages", done=SAVED)

    pages = AdminPage(admin, "/admin/pages", "admin/shop_pages.html", load_pages)
    yield pages.route(GetProfile)
    yield pages.form("", save_page, SetShopPage)
    yield pages.button("/remove", RemoveShopPage, REMOVED)
    page = AdminPage(admin, "/admin/profile", "admin/profile.html", load)
    yield page.route(GetProfile)
    yield page.form("", save_profile, SetProfile, max_bytes=2 * MAX_UPLOAD_BYTES)


async def update_profile(admin: AdminAuth, request: web.Request, **changes: object) -> None:
    """Change some fields of the published profile. Raises NodeError."""
    profile = msgspec.to_builtins(await admin.execute(request, GetProfile()))
    fields = {field: value for field, value in profile.items() if value}
    changes = {"name": fields.get("name", admin.node.context.config.name)} | msgspec.to_builtins(changes)
    if fields | changes != fields:
        if fields.get("opening_hours"):
            fields["opening_hours"] = opening_hours.format_opening_hours(fields["opening_hours"])
        await admin.execute(request, SetProfile(msgspec.convert(fields | changes, ProfileInput)))


def _to_form_values(profile: Json) -> Json:
    values = {field: profile[field] for field in TEXT_FIELDS if field in profile}
    if "opening_hours" in values:
        values |= _split_hours(values["opening_hours"])
    values["languages"] = " ".join(profile.get("languages", ()))
    if "place" in profile:
        values["place"] = ", ".join(f"{profile['place'][field] / DEGREE_E7:.5f}" for field in ("lat_e7", "lon_e7"))
    return values


def _split_hours(hours: str) -> dict[str, str]:
    """Return each day's times as the fields `hours{day}_{0 to 3}`, and the rules that do not fit them as text."""
    fields: dict[str, str] = {}
    rules = [rule.strip() for rule in hours.split(";")]
    while rules and (match := _WEEKLY_RULE.fullmatch(rules[0])):
        first, last, *times = match.groups("")
        if not (days := range(DAYS.index(first), DAYS.index(last or first) + 1)):
            break
        fields |= {f"hours{day}_{index}": time for day in days for index, time in enumerate(times)}
        del rules[0]
    return fields | {"opening_hours": "; ".join(map(opening_hours.format_opening_hours, rules))}


def _join_hours(form: Form) -> str:
    """Reverse `_split_hours`. Raises InvalidInputError."""
    rules = []
    for times, group in groupby(range(7), lambda day: [form.get(f"hours{day}_{index}", "") for index in range(4)]):
        days = list(group)
        periods = [period for period in (times[:2], times[2:]) if any(period)]
        if not all(map(all, periods)):
            raise InvalidInputError("Enter both when you open and when you close.").for_field(f"hours{days[0]}_0")
        if periods:
            names = dict.fromkeys((DAYS[days[0]], DAYS[days[-1]]))
            rules.append(f"{'-'.join(names)} {','.join(map('-'.join, periods))}")
    return "; ".join(filter(None, (*rules, form.get("opening_hours", "").strip())))


def _parse_form(form: Form, shop_name: str) -> ProfileInput:
    """Parse the profile form. Raises InvalidInputError."""
    form = {**form, "opening_hours": _join_hours(form)}
    texts = {name: text for name in TEXT_FIELDS if (text := form.get(name, "").strip().replace("\r\n", "\n"))}
    languages = form.get("languages", "").replace(",", " ").split()
    return ProfileInput(name=shop_name, languages=languages or None, place=parse_place(form), **texts)


def parse_place(form: Form) -> CoordinatesSchema | None:
    """Parse the field `place`, which may be empty. Raises InvalidInputError."""
    if not (text := form.get("place", "").strip()):
        return None
    if (point := parse_coordinates(text)) is None:
        raise InvalidInputError("Enter the location as coordinates, such as 47.05123, 8.30590.").for_field("place")
    return CoordinatesSchema(lat_e7=point[0], lon_e7=point[1])
