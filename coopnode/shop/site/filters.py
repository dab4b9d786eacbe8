"""Template filters: localized numbers, times, prices and stock, and sanitizing of user text.

User text can contain bidirectional overrides or control characters. `sanitize_text` removes them and `<bdi>` isolates
the rest from the surrounding page. `translate_html` does both for every interpolated value.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from datetime import datetime
from decimal import Decimal
from functools import lru_cache
from typing import Any, cast
from unicodedata import bidirectional
from urllib.parse import urlsplit

from markupsafe import Markup, escape

from coopnode.common import i18n, image_processing, regions, units
from coopnode.common.features import find_parameter_owner
from coopnode.common.i18n import format_day
from coopnode.common.measures import GRAMS_PER_OUNCE, GRAMS_PER_POUND, METERS_PER_MILE
from coopnode.common.money import format_amount, format_base_price, format_money, format_number
from coopnode.common.schemas import Json
from coopnode.common.unit_names import format_with_unit
from coopnode.common.units import BaseUnit
from coopnode.node.catalog import opening_hours, unit_prices, variants
from coopnode.node.catalog.listing_links import get_image_path, get_listing_path
from coopnode.node.catalog.listing_views import ListingView, PriceView, require_price
from coopnode.node.catalog.schemas import ListingPriceSchema, PriceSchema, UnitPriceSchema
from coopnode.node.governance import labels as governance_labels
from coopnode.node.governance.procedure.schedule import format_moment
from coopnode.node.governance.schemas import PolicyParameterSchema
from coopnode.protocol.decimals import ExactNumber, Quantity
from coopnode.protocol.governance import charter, state
from coopnode.protocol.governance.parameters import CRITERION_PREFIX, PolicyValue
from coopnode.protocol.orders.bodies import QuoteLine, select_fields
from coopnode.protocol.orders.totals import compute_total
from coopnode.shop.orders import descriptions as order_descriptions
from coopnode.shop.shipping.delivered_price import estimate_delivered_price
from coopnode.shop.site import charts

_ = i18n._
ngettext = i18n.ngettext
count = i18n.format_integer

# Control characters except tab and line feed, bidi embeddings, overrides and isolates, and the BOM. Directional marks
# (U+200E, U+200F, U+061C) and the joiners used in emoji and Persian are kept.
_UNSAFE_CHARS = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ufeff\ufff9-\ufffb\ud800-\udfff]")
_LINE_ENDS = re.compile("\r\n?|[\u0085\u2028\u2029]")
_to_markup = lru_cache(maxsize=1_024)(Markup)
MINUTE = 60
HOUR = 3_600
DAY = 86_400


def sanitize_text(text: str) -> str:
    """Remove control and bidirectional override characters from user text, and normalize line endings."""
    if text.isprintable():  # the common case, and much faster to check
        return text
    return _UNSAFE_CHARS.sub("", _LINE_ENDS.sub("\n", text))


def escape_unsafe_json(json: str) -> str:
    """Replace control and bidirectional override characters in JSON text with equivalent Unicode escapes."""
    return _UNSAFE_CHARS.sub(lambda match: f"\\u{ord(match[0]):04x}", json)


def sanitize_output(value: Any) -> Any:
    """Jinja `finalize` hook that sanitizes every string except Markup."""
    return sanitize_text(value) if isinstance(value, str) and not isinstance(value, Markup) else value


def translate_html(text: str, /, **values: Any) -> Markup:
    """Translate a message, sanitizing and bidi-isolating the interpolated values."""
    if not values:
        return _to_markup(_(text))
    return Markup(_(text, **{name: _format_value(value) for name, value in values.items()}))  # noqa: S704


def translate_html_plural(singular: str, plural: str, number: int, /, **values: Any) -> Markup:
    """Plural form of `translate_html`."""
    formatted = {name: _format_value(value) for name, value in values.items()}
    return Markup(ngettext(singular, plural, number, **formatted))  # noqa: S704


def _format_value(value: Any) -> str:
    if isinstance(value, int):
        return count(value)
    if isinstance(value, Decimal):
        return format_number(value)
    if isinstance(value, Markup):
        return value
    text = sanitize_text(str(value))
    if text.isascii():  # ASCII cannot change the text direction
        return escape(text)
    return Markup("<bdi>{}</bdi>").format(text)


def render_link(path: str, text: Any) -> Markup:
    """Return a link to a local path."""
    return Markup('<a href="{}">{}</a>').format(path, _format_value(text))


def format_age(age_s: int) -> str:
    """Format an age: "just now", "4 min ago", "3 h ago", "12 days ago"."""
    if age_s < MINUTE:
        return _("just now")
    if age_s < HOUR:
        return _("{number} min ago", number=age_s // MINUTE)
    if age_s < 2 * DAY:
        return _("{number} h ago", number=age_s // HOUR)
    return _("{number} days ago", number=count(age_s // DAY))


def format_price(price: PriceSchema | UnitPriceSchema | PriceView) -> str:
    """Format an amount of money, or a unit price with its base quantity."""
    if isinstance(price, UnitPriceSchema | ListingPriceSchema):
        return format_base_price(price.minor, price.currency, price.base_quantity)
    if isinstance(price, PriceSchema):
        return format_money(price.minor, price.currency)
    return format_base_price(price["minor"], price["currency"], price.get("base_quantity", 1))


def get_crossed_out_price(listing: ListingView) -> PriceView | None:
    """Return the price without the customer's own discount or before a sale, or None if there is no such price."""
    if "list_price" in listing:
        return listing["list_price"]
    price = listing["price"]
    regular_minor = listing.get("regular_price_minor", 0)
    return price | {"minor": regular_minor} if price and regular_minor > price["minor"] else None


def get_gross_price_minor(listing: ListingView, quantity: int = 1) -> int:
    """Return the price of *quantity* units of sale, adding tax if the listed price excludes it."""
    fields = select_fields(cast("QuoteLine", listing), "base_quantity", "tax_bp", "tax_category", "tax_included")
    line = fields | {"unit_price_minor": require_price(listing)["minor"]}
    return compute_total([(line, quantity)]).total_minor


def is_plus_tax(listing: ListingView) -> bool:
    """Return whether tax may come on top of a listed price. The rate of a tax class depends on the buyer's address."""
    is_tax_free = "tax_category" in listing or (listing.get("tax_bp") == 0 and "tax_class" not in listing)
    return not (listing.get("tax_included", True) or is_tax_free)


def format_deposit(listing: ListingView, quantity: Quantity = 1) -> str:
    """Return the note on the deposit that belongs beside the price of *quantity* units, or "" if there is none."""
    price = listing["price"]
    deposit_minor = int(listing.get("deposit_minor", 0) * quantity)
    if not (price and deposit_minor):
        return ""
    return _("plus {price} refundable deposit", price=format_money(deposit_minor, price["currency"]))


def format_unit_price(listing: ListingView) -> str:
    """Format the price per kilogram, pound, piece or the like, or "" if it is unknown or equals the price."""
    content = unit_prices.get_comparison_amount(listing, is_us=i18n.get_country() == "US")
    price = listing["price"]
    if content is None or not price or _is_single_pair(listing):
        return ""
    amount, symbol = content
    amount *= listing.get("base_quantity", 1)
    if amount in (0, 1):
        return ""
    milli = price["minor"] * 1_000 // amount
    # Below ten cents, more decimals keep prices apart. A larger basis would differ from that of the next product.
    text = format_base_price(Decimal(milli) / 1_000 if milli < 10_000 else (milli + 500) // 1_000, price["currency"])
    if symbol == BaseUnit.PIECE:
        return _("{price} each", price=text)
    return _("{price} per {unit}", price=text, unit=symbol)


def _is_single_pair(listing: ListingView) -> bool:
    """Return whether the listing is a single pair, such as gloves, for which a price per piece is meaningless."""
    return bool(listing.get("unit") == "PR" and listing.get("pack_milli", 1_000) == 1_000)


def format_stock(stock: Json, unit: str = "") -> str:
    """Format availability: "12 in stock", "2.5 kg in stock", "in stock", "sold out"."""
    if not stock["available"]:
        return _("sold out")
    if stock["quantity"] is None:
        return _("in stock")
    quantity = " ".join(filter(None, [i18n.format_decimal(stock["quantity"]), units.get_unit_symbol(unit)]))
    return _("{amount} in stock", amount=quantity)


def format_quantity(milli: int, unit: str = "") -> str:
    """Format thousandths of a unit: "2.5 kg", "6"."""
    return f"{i18n.format_scaled(milli, 3)} {units.get_unit_symbol(unit)}".rstrip()


def format_unbroken_quantity(quantity: Quantity | str, unit_label: str) -> str:
    """Like `format_with_unit`, but without a line break."""
    return format_with_unit(quantity, unit_label).replace(" ", "\u00a0")


def format_package_size(milli: int, unit: str = "") -> str:
    """Format the content of a package, given in thousandths of a unit: "2.5 kg", "100 pieces", "6 rolls"."""
    number, fraction = divmod(milli, 1_000)
    if fraction or units.get_unit_symbol(unit):
        return format_quantity(milli, unit)
    match unit:
        case "PR":
            return ngettext("{number} pair", "{number} pairs", number)
        case "XRO":
            return ngettext("{number} roll", "{number} rolls", number)
        case "XST":
            return ngettext("{number} sheet", "{number} sheets", number)
        case "" | "C62" | "H87" | "EA" | "NAR":
            return ngettext("{number} piece", "{number} pieces", number)
    return ngettext("{number} unit", "{number} units", number)


def format_weight(grams: int) -> str:
    """Format a shipping weight: "2.5 kg", or on a US site "5.5 lb" and "8 oz"."""
    if i18n.get_country() != "US":
        return format_quantity(grams, "KGM") if grams >= 1_000 else f"{grams}\u00a0g"
    pounds = round(grams / GRAMS_PER_POUND, 2)
    if pounds < 1:
        return f"{format_number(round(grams / GRAMS_PER_OUNCE, 1))}\u00a0oz"
    return f"{format_number(pounds)}\u00a0lb"


def format_distance(meters: int) -> str:
    """Format a distance: "800 m", "3.4 km", "120 km", or on a US site "2.1 mi"."""
    if i18n.get_country() == "US":
        miles = meters / METERS_PER_MILE
        return f"{format_number(round(miles, 1 if miles < 9.9 else 0))}\u00a0mi"
    if meters < 1_000:
        return f"{meters}\u00a0m"
    return f"{i18n.format_scaled(meters // 100, 1) if meters < 10_000 else count(meters // 1_000)}\u00a0km"


def get_map_url(place: Json) -> str:
    """Return the OpenStreetMap URL for a location."""
    latitude, longitude = (f"{place[key] / 1e7:.5f}" for key in ("lat_e7", "lon_e7"))
    return f"https://www.openstreetmap.org/?mlat={latitude}&mlon={longitude}#map=16/{latitude}/{longitude}"


def format_percent(share_bp: ExactNumber | str) -> str:
    """Format basis points as a percentage: "19 %", "8.875 %"."""
    return f"{format_number(Decimal(share_bp) / 100)} %"


def format_datetime(time_ms: int) -> Markup:
    """Render a timestamp as a `<time>` element."""
    return _render_time(time_ms, i18n.format_datetime(time_ms))


def format_date(time_ms: int) -> Markup:
    """Render the date of a timestamp as a `<time>` element."""
    return _render_time(time_ms, i18n.format_date(time_ms))


def _render_time(time_ms: int, label: str) -> Markup:
    timestamp = i18n.to_datetime(time_ms)
    if timestamp is None:
        return Markup("{}").format(_("in the distant future"))
    return Markup('<time datetime="{}">{}</time>').format(f"{timestamp:%Y-%m-%dT%H:%MZ}", label)


def render_message(message: i18n.Message) -> Markup:
    """Translate a message and render its timestamps as `<time>` elements and its commands as `<code>`."""
    return Markup(message.translate(_HtmlMessageFormatter()))  # noqa: S704


def remove_commands(html: Markup) -> Markup:
    """Remove the commands in parentheses from a rendered message, for a page that offers a link or button instead."""
    return Markup(re.sub(r" \(<code>[^<]*</code>\)", "", html))  # noqa: S704


def render_inline_code(text: str) -> Markup:
    """Escape a text and render the parts between backticks, such as commands, as `<code>` elements."""
    return Markup(re.sub(r"`([^`]+)`", r"<code>\1</code>", str(escape(text))))  # noqa: S704


class _HtmlMessageFormatter(i18n.MessageFormatter):
    def parse(self, format_string: str) -> Iterator[tuple[str, str | None, str | None, str | None]]:
        for literal, *field in super().parse(format_string):
            yield render_inline_code(literal), *field  # type: ignore[misc]

    def format_field(self, value: Any, format_spec: str) -> str:
        if format_spec == "datetime":
            return format_datetime(value)
        text = super().format_field(value, format_spec)
        return text if isinstance(value, i18n.Message) else escape(sanitize_text(text))


def get_avatar_class(member: str) -> str:
    """Return the CSS class for a member's avatar, one of eight colors derived from the ID."""
    return f"hue{int(member[:2], 16) % 8}"


def get_initial(name: str) -> str:
    """Return the first letter of a name, for the avatar."""
    return next((char.upper() for char in sanitize_text(name) if char.isalnum()), "·")[:1]


def format_decision_class(name: str) -> str:
    """Return the label for a class of decision in the charter, such as elections or spending."""
    labels = {
        charter.ORDINARY: _("Resolutions"),
        charter.NUMBER: _("The fee and other numeric policies"),
        charter.SPENDING: _("Spending from the treasury"),
        charter.ADMISSION: _("Admission, reinstatement and key recovery"),
        charter.SUSPENSION: _("Suspending a member"),
        charter.EXPULSION: _("Expelling a member"),
        charter.APPEAL: _("Appeals against expulsion"),
        charter.CHARTER: _("Changing the rules"),
        charter.ELECTION: _("Elections"),
        charter.RECALL: _("Recall from office"),
    }
    return labels.get(name, name)


def format_member_status(status: str) -> str:
    """Return the label for a membership status."""
    labels = {
        state.ACTIVE: _("voting member"),
        state.NEWCOMER: _("new member, cannot vote yet"),
        state.ASSOCIATE: _("associate, no vote"),
        state.DORMANT: _("dormant, not counted toward quorums"),
        state.LEFT: _("former member"),
        state.EXPELLED: _("expelled"),
        "suspended": _("suspended"),
    }
    return labels.get(status, status)


def format_policy_name(policy: PolicyParameterSchema) -> str:
    """Return the name of a policy parameter for use as a heading."""
    if not policy.description and (module := find_parameter_owner(policy.name)):
        label: str = module.load("parameters:get_label")(policy.name)
        return label[:1].upper() + label[1:]
    titles = {
        "fee_bp": _("Fee on members' sales"),
        "central_billing": _("Whether members pay each other through the monthly statement"),
        "reserve_bp": _("Share of the surplus that stays in the treasury"),
        "admission": _("Who admits new members"),
        "seconders": _("Number of seconders a proposal needs"),
        "attesters": _("How many members must confirm that an applicant meets each criterion"),
        "founding_ms": _("Founding period, in which an invitation alone leads to a vote"),
        "leave_ms": _("Notice period for leaving"),
        "wait_ms": _("Waiting period before new members can vote"),
        "poll_extension_ms": _("Extra voting time after a last-minute change of result"),
        "dormant_ms": _("Period of inactivity before a member becomes dormant"),
        "teller_seats": _("Number of members who record decisions"),
        "teller_silence_ms": _("How long a node can be offline before decisions are recorded without it"),
        "member_silence_ms": _("How long a node can be offline before its member becomes dormant"),
        "reconvene_majority_ms": _("How long a majority waits for absent members before going on"),
        "reconvene_ms": _("How long the co-op waits for absent members before going on"),
        "ballot_grace_ms": _("Grace period for ballots after closing"),
    }
    fallback = _(policy.description) if policy.description else policy.name.removeprefix(CRITERION_PREFIX)
    return titles.get(policy.name, fallback[:1].upper() + fallback[1:])


def format_policy_value(value: PolicyValue, name: str) -> str:
    """Format a policy parameter's value according to the unit suffix in its name."""
    return governance_labels.format_policy_value(name, value)


def format_score_component(name: str) -> str:
    """Return the label for a component of a search result's score."""
    labels = {
        "code": _("matching product code"),
        "rank_title": _("match in the title"),
        "rank_label": _("match in brand, category or tags"),
        "rank_text": _("match in the description"),
        "rank_subject": _("matches the product type"),
        "rank_adjacency": _("words appear together"),
        "rank_brevity": _("short title"),
        "rank_proximity": _("nearby seller"),
        "rank_criterion": _("verified by members"),
        "rank_freshness": _("recently updated"),
    }
    return labels.get(name, name)


def get_hostname(url: str) -> str:
    """Return a URL's hostname, to display next to external links."""
    try:
        return urlsplit(url).hostname or url
    except ValueError:
        return url


def format_time_until(time_ms: int, now_ms: int) -> str:
    """Format a future time: "in 3 days", "in 5 h", "in 12 min". Returns "" if it has passed."""
    remaining_s = (time_ms - now_ms) // 1000
    if remaining_s < 0:
        return ""
    if remaining_s < HOUR:
        return _("in {number} min", number=max(1, remaining_s // MINUTE))
    if remaining_s < 2 * DAY:
        return _("in {number} h", number=remaining_s // HOUR)
    return _("in {number} days", number=count(remaining_s // DAY))


def layout_stacked_bar(parts: list[int], total: int) -> list[tuple[int, int]]:
    """Return the (start, width) of each segment of a stacked bar chart, in thousandths of `total`."""
    segments = []
    start = 0
    for part in parts:
        width = 1000 * part // max(total, 1)
        segments.append((start, width))
        start += width
    return segments


def format_clock_time(moment: datetime) -> str:
    """Format a time of day: "08:05"."""
    return f"{moment:%H:%M}"


@lru_cache(maxsize=32)
def render_markdown(
    text: str, image_path: str = "", level: int = 2, *, has_emphasis: bool = True, has_links: bool = True
) -> Markup:
    """Render a member's Markdown. See `guide_markup.render_markdown`."""
    from coopnode.node.governance import guide_markup  # Few pages need it.

    html = guide_markup.render_markdown(text, image_path, level, has_emphasis=has_emphasis, has_links=has_links)
    return Markup(sanitize_text(html))  # noqa: S704


@lru_cache(maxsize=128)
def summarize_markdown(text: str, max_chars: int = 160) -> str:
    """Return the first paragraph of a member's Markdown as plain text, shortened if necessary."""
    if not text:
        return ""
    from coopnode.node.governance import guide_markup

    summary = next(iter(guide_markup.extract_paragraphs(text[: 3 * max_chars])), "")
    return summary if len(summary) <= max_chars else summary[:max_chars].rsplit(" ", 1)[0] + "…"


def get_text_direction(text: str) -> str:
    """Return what `dir="auto"` would choose, if it did not skip the `<bdi>` elements of rendered Markdown."""
    first_strong = next((kind for kind in map(bidirectional, text) if kind in ("L", "R", "AL")), "L")
    return "ltr" if first_strong == "L" else "rtl"


FILTERS: dict[str, Callable[..., Any]] = {
    "age": format_age,
    "as_options": lambda values: [(value, value) for value in values],
    "avatar_class": get_avatar_class,
    "axis_end": charts.get_axis_end,
    "base_price": format_base_price,
    "calendar_date": i18n.format_date,
    "date": format_date,
    "datetime": format_datetime,
    "day": format_day,
    "crossed_out_price": get_crossed_out_price,
    "zoned_datetime": format_moment,
    "inline_code": render_inline_code,
    "decimal": i18n.format_decimal,
    "decision_class": format_decision_class,
    "office": governance_labels.get_office_label,
    "markdown": render_markdown,
    "delivered_price": estimate_delivered_price,
    "deposit_note": format_deposit,
    "direction": get_text_direction,
    "distance": format_distance,
    "weight": format_weight,
    "duration": governance_labels.format_duration,
    "gross_price_minor": get_gross_price_minor,
    "hostname": get_hostname,
    "image_path": get_image_path,
    "image_sources": image_processing.list_image_sources,
    "initial": get_initial,
    "integer": count,
    "language_name": lambda code: dict(regions.list_languages()).get(code, code),
    "product_title": variants.get_product_title,
    "listing_path": get_listing_path,
    "local_datetime": i18n.format_local_datetime,
    "map_url": get_map_url,
    "member_status": format_member_status,
    "is_plus_tax": is_plus_tax,
    "is_priced_by_measure": unit_prices.is_priced_by_measure,
    "next_action": order_descriptions.get_next_action_label,
    "number": format_number,
    "with_unit": format_unbroken_quantity,
    "sale_unit": unit_prices.describe_sale_unit,
    "measure_unit": unit_prices.get_measure_unit,
    "message": render_message,
    "without_commands": remove_commands,
    "opening_hours": opening_hours.format_opening_hours,
    "order_status": order_descriptions.get_status_label,
    "percent": format_percent,
    "plain_amount": format_amount,
    "place_on_ring": charts.place_on_ring,
    "policy_name": format_policy_name,
    "policy_value": format_policy_value,
    "price": format_price,
    "package_size": format_package_size,
    "quantity": format_quantity,
    "default_quantity": unit_prices.get_default_quantity,
    "quantity_step": unit_prices.get_quantity_step,
    "shipment_status": order_descriptions.get_shipment_status_label,
    "stacked_bar": layout_stacked_bar,
    "stock": format_stock,
    "summary": summarize_markdown,
    "time": format_clock_time,
    "time_until": format_time_until,
    "translate": i18n.translate_message,
    "unavailable_reason": order_descriptions.get_unavailable_label,
    "unit_price": format_unit_price,
}
