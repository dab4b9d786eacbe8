"""Operations on the member's shipping methods, and their delivery and pickup days."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import date

from msgspec import convert, to_builtins
from msgspec.structs import asdict, replace

from coopnode.common import regions
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import find_zone
from coopnode.common.inputs import parse_date, parse_period_ms
from coopnode.node.catalog import shipping_terms
from coopnode.node.catalog.holidays import HOLIDAY_KIND, MAX_HOLIDAYS, MAX_MESSAGE_CHARS, ShopHoliday
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.shipping_terms import PICKUP_ROUTE_KIND, SHIPPING_KIND
from coopnode.node.governance.procedure.schedule import require_zone
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import omit_empty
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import POLICY
from coopnode.shop.buyers.guests.expiry import AFTER_HOLIDAY_MS
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders.addresses import parse_postcode
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.shipping import delivery_days, pickup_places, schedules
from coopnode.shop.shipping import rpc_schemas as schemas
from coopnode.shop.shipping.schedules import DeliverySchedule
from coopnode.shop.shipping.tables import DeliveryBookingTable

MAX_CAPACITY = 1_000_000
_BRITISH_AREA = re.compile(r"[A-Z]{1,2}(\d[A-Z\d]?( \d)?)?")
"""A postcode area, district or sector: LS, LS1 or LS1 4."""


def set_shipping_method(tx: Transaction, context: NodeContext, request: schemas.SetShippingMethod) -> PublishResult:
    """Create or replace a shipping method."""
    name = " ".join(request.name.split())
    if not name:
        raise InvalidInputError("Enter a name for the shipping method, such as parcel or cargo bike.")
    _require_unused(name, (place.name for place in SellerTerms(tx, context, context.member_id).pickup_places))
    countries = list(dict.fromkeys(map(regions.parse_country, request.countries)))
    record = omit_empty({**asdict(request), "kind": SHIPPING_KIND, "name": name, "countries": countries})
    if request.within_m and "place" not in SellerTerms(tx, context, context.member_id).get_profile():
        raise InvalidInputError(
            "A radius needs your shop's location. Enter its coordinates, or list postal codes instead."
        ).for_field("place")
    if request.postcodes:
        home = countries or [SellerTerms(tx, context, context.member_id).get_profile().get("country", "")]
        record["postcodes"] = list(dict.fromkeys(_parse_postcode(text, home) for text in request.postcodes))
    if request.weight_rates:
        record["weight_rates"] = sorted(map(list, request.weight_rates))
    record.pop("tax_included", None)  # a record states it only if it is false
    if not request.tax_included:
        record["tax_included"] = False
    own_records.publish_records(tx, context, [(POLICY, shipping_terms.derive_shipping_key(name), record)])
    return PublishResult(get_publication_status(tx, context))


def set_pickup_place(tx: Transaction, context: NodeContext, request: schemas.SetPickupPlace) -> PublishResult:
    """Create or replace a pickup place. Existing orders keep their address."""
    terms = SellerTerms(tx, context, context.member_id)
    name = " ".join(request.name.split())
    address = "\n".join(" ".join(line.split()) for line in request.address.strip().splitlines())
    if not name:
        raise InvalidInputError("Enter a name for the pickup place, such as Saturday market.").for_field("name")
    if not 0 < len(address.encode(errors="replace")) <= schemas.MAX_ADDRESS_BYTES:
        raise InvalidInputError("Enter a short address at which buyers can find you.").for_field("address")
    _require_unused(name, (*pickup_places.RESERVED_NAMES, *(method.name for method in terms.list_shipping_methods())))
    key = shipping_terms.derive_shipping_key(name)
    others = [place for place in terms.pickup_places if shipping_terms.derive_shipping_key(place.name) != key]
    if len(others) >= pickup_places.MAX_PICKUP_PLACES:
        raise InvalidInputError("You can have at most {limit} pickup places.", limit=pickup_places.MAX_PICKUP_PLACES)
    if not pickup_places.is_taxed_like_shop(terms.tax_table, address):
        raise InvalidInputError(
            "A pickup place must have the same tax rates as your shop. End its address with the state and postal code."
        ).for_field("address")
    record = {"kind": pickup_places.PICKUP_PLACE_KIND, "name": name, "address": address}
    own_records.publish_records(tx, context, [(POLICY, key, record)])
    return PublishResult(get_publication_status(tx, context))


def _require_unused(name: str, others: Iterable[str]) -> None:
    """Keep the names of shipping methods and pickup places apart, since orders and days refer to both by name."""
    if shipping_terms.derive_shipping_key(name) in map(shipping_terms.derive_shipping_key, others):
        raise InvalidInputError(
            "Another delivery method is called '{name}'. Choose another name.", name=truncate_input(name)
        ).for_field("name")


def _parse_postcode(text: str, countries: Sequence[str]) -> str:
    """Return an entry of a delivery area. A range or several codes in one would silently match nothing."""
    text = " ".join(text.split())
    if "GB" in countries and _BRITISH_AREA.fullmatch(text.upper()):
        return text.upper()
    if "GB" in countries and re.fullmatch(r"[A-Z]{1,2}\d ?\*|[A-Z]\*", text.upper()):
        # LS1* would also match LS17, and L* all of LS.
        raise InvalidInputError("'{text}' would also match other places. Leave out the *.", text=text).for_field(
            "postcodes"
        )
    if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9 -]{0,9}|[A-Za-z0-9]{1,9}\*", text):
        if text.endswith("*"):
            return shipping_terms.normalize_postcode(text) + "*"
        for country in countries:
            with suppress(InvalidInputError):
                return shipping_terms.normalize_postcode(parse_postcode(country, text))
    raise InvalidInputError(
        "'{text}' is not a postal code. Separate codes with commas.", text=truncate_input(text)
    ).for_field("postcodes")


def remove_shipping_method(
    tx: Transaction, context: NodeContext, request: schemas.RemoveShippingMethod
) -> PublishResult:
    """Remove a shipping method or a pickup place."""
    key = shipping_terms.derive_shipping_key(request.name)
    if own_records.get_own_record(tx, context, POLICY, key) is None:
        raise NotFoundError("Shipping method '{name}' does not exist.", name=truncate_input(request.name))
    own_records.publish_records(tx, context, [(POLICY, key, None)])
    return check_can_deliver(tx, context)


def set_pickup(tx: Transaction, context: NodeContext, request: schemas.SetPickup) -> PublishResult:
    """Turn pickup on or off."""
    key = shipping_terms.NO_PICKUP_KEY
    own_records.publish_records(tx, context, [(POLICY, key, {"kind": key.decode()} if request.is_off else None)])
    return check_can_deliver(tx, context)


def check_can_deliver(tx: Transaction, context: NodeContext) -> PublishResult:
    """Return the publication status. Raises InvalidInputError if buyers have no way left to get their goods."""
    terms = SellerTerms(tx, context, context.member_id)
    if not (terms.offers_pickup or terms.offered_places or terms.list_shipping_methods()):
        raise InvalidInputError("Buyers need pickup or at least one shipping method.")
    return PublishResult(get_publication_status(tx, context))


def list_shipping_methods(
    tx: Transaction, context: NodeContext, request: schemas.ListShippingMethods
) -> schemas.ShippingMethodList:
    """Return this member's shipping methods, including unpublished ones."""
    terms = SellerTerms(tx, context, context.member_id)
    methods = convert(terms.list_shipping_methods(), list[schemas.ShippingTermsView], from_attributes=True)
    return schemas.ShippingMethodList(
        get_publication_status(tx, context), methods, terms.offers_pickup, terms.pickup_places
    )


# Delivery and pickup days


def set_delivery_days(tx: Transaction, context: NodeContext, request: schemas.SetDeliveryDays) -> PublishResult:
    """Create or replace a shipping method's schedule. Existing orders keep their days."""
    terms = SellerTerms(tx, context, context.member_id)
    methods = _list_methods(terms)
    if (method := _find_method(request.method, methods)) is None:
        raise InvalidInputError(
            "'{name}' is not an available shipping method: {choices}.",
            name=truncate_input(request.method),
            choices=", ".join(methods),
        )
    if not request.weekdays or not set(request.weekdays) <= set(range(1, 8)):
        raise InvalidInputError("Choose at least one weekday.")
    if not 0 <= request.cutoff_days <= schedules.MAX_CUTOFF_DAYS:
        raise InvalidInputError("Orders can close 0 to {limit} days before.", limit=schedules.MAX_CUTOFF_DAYS)
    if (cutoff := re.fullmatch("([01]?[0-9]|2[0-3]):([0-5][0-9])", request.cutoff_time)) is None:
        raise InvalidInputError("Enter the cut-off time in the format 18:00.")
    if request.capacity is not None and not 0 < request.capacity <= MAX_CAPACITY:
        raise InvalidInputError("Enter at least 1 order per day, or nothing for no limit.")
    if not request.hours.isprintable() or len(request.hours.encode()) > schedules.MAX_HOURS_BYTES:
        raise InvalidInputError("Keep the hours short, such as 14:00-18:00.")
    zone = request.time_zone or context.config.time_zone or get_default_zone(terms)
    if not zone:
        raise InvalidInputError("Choose a time zone, such as Europe/Berlin.")
    require_zone(zone[:64])
    schedule = DeliverySchedule(
        zone,
        tuple(sorted(set(request.weekdays))),
        request.cutoff_days,
        int(cutoff[1]) * 60 + int(cutoff[2]),
        request.hours,
        request.capacity,
        _parse_periods(request.closed),
        extra=_parse_extra_days(request.extra),
    )
    delivery_days.publish_schedule(tx, context, method, schedule)
    return PublishResult(get_publication_status(tx, context))


def remove_delivery_days(tx: Transaction, context: NodeContext, request: schemas.RemoveDeliveryDays) -> PublishResult:
    """Offer a shipping method without fixed days again."""
    scheduled = list(delivery_days.load_schedules(SellerTerms(tx, context, context.member_id)))
    if (method := _find_method(request.method, scheduled)) is None:
        raise NotFoundError("'{name}' has no fixed days.", name=truncate_input(request.method))
    delivery_days.publish_schedule(tx, context, method, None)
    return PublishResult(get_publication_status(tx, context))


def list_delivery_days(
    tx: Transaction, context: NodeContext, request: schemas.ListDeliveryDays
) -> schemas.DeliveryDaysList:
    """Return the schedules with the orders booked on each coming day."""
    terms = SellerTerms(tx, context, context.member_id)
    published = delivery_days.load_published_schedules(terms)
    views = []
    for method, schedule in sorted(delivery_days.load_schedules(terms).items()):
        counts = tx.table(DeliveryBookingTable).count_by_day(method, str(schedule.get_today(terms.now_ms)))
        days = sorted({*schedule.list_open_days(terms.now_ms)[:4], *map(date.fromisoformat, counts)})
        views.append(
            schemas.DeliveryDaysView(
                method=method,
                weekdays=schedule.weekdays,
                cutoff_days=schedule.cutoff_days,
                cutoff_time="{:02}:{:02}".format(*divmod(schedule.cutoff_minute, 60)),
                time_zone=schedule.time_zone,
                hours=schedule.hours,
                capacity=schedule.capacity,
                closed=tuple("..".join(map(str, dict.fromkeys(period))) for period in published[method].closed),
                extra=tuple(map(str, schedule.extra)),
                days=[schemas.BookedDay(str(day), counts.get(str(day), 0), schedule.is_closed(day)) for day in days],
            )
        )
    zone = context.config.time_zone or get_default_zone(terms)
    return schemas.DeliveryDaysList(get_publication_status(tx, context), views, _list_methods(terms), zone)


def get_default_zone(terms: SellerTerms) -> str:
    """Return the time zone of a seller's schedules or else of its location; "" if it has neither."""
    for schedule in delivery_days.load_schedules(terms).values():
        return schedule.time_zone
    if (place := terms.get_profile().get("place")) is None:
        return ""
    from coopnode.node.catalog.opening_hours import get_time_zone  # loads a large library

    return str(get_time_zone(SearchLocation(place["lat_e7"], place["lon_e7"])) or "")


def _list_methods(terms: SellerTerms) -> list[str]:
    names = {method.name or "delivery" for method in terms.list_shipping_methods()}
    names |= {route.get("name", PICKUP_ROUTE_KIND) for route in terms.list_policies(PICKUP_ROUTE_KIND)}
    names |= {place.name for place in terms.pickup_places}
    return [*sorted(names), PICKUP_METHOD_NAME]


def _find_method(text: str, methods: Sequence[str]) -> str | None:
    if text in methods:
        return text
    return next((method for method in methods if method.casefold() == text.casefold()), None)


def _parse_periods(texts: Iterable[str]) -> tuple[tuple[date, date], ...]:
    periods = set()
    for text in texts:
        first, _, last = text.partition("..")
        try:
            period = date.fromisoformat(first.strip()), date.fromisoformat((last or first).strip())
        except ValueError:
            period = date.max, date.min
        if period[0] > period[1]:
            raise InvalidInputError(
                "'{text}' is not a valid date or period. Use 2027-12-24 or 2027-08-02..2027-08-15.",
                text=truncate_input(text),
            )
        periods.add(period)
    if len(periods) > schedules.MAX_CLOSED_PERIODS:
        raise InvalidInputError("Enter at most {limit} closed dates or periods.", limit=schedules.MAX_CLOSED_PERIODS)
    return tuple(sorted(periods))


def _parse_extra_days(texts: Iterable[str]) -> tuple[date, ...]:
    days = {parse_date(text.strip(), "extra") for text in texts}
    if len(days) > schedules.MAX_EXTRA_DAYS:
        raise InvalidInputError("Enter at most {limit} extra dates.", limit=schedules.MAX_EXTRA_DAYS).for_field("extra")
    return tuple(sorted(days))


# Holidays


def get_holiday(tx: Transaction, context: NodeContext, _request: object = None) -> schemas.HolidayView:
    """Return the holidays that are not over."""
    holidays = SellerTerms(tx, context, context.member_id).remaining_holidays
    days = {row.date for row in tx.table(OrderTable).count_open_by_day()}
    booked = sorted(day for day in days if any(holiday.includes_day(day) for holiday in holidays))
    return schemas.HolidayView(get_publication_status(tx, context), holidays, booked)


def set_holiday(tx: Transaction, context: NodeContext, request: schemas.SetHoliday) -> schemas.HolidayView:
    """Add a holiday, or change the message of one with the same days. Existing orders keep their days."""
    first_day = parse_date(request.first_day, "first_day")
    last_day = parse_date(request.last_day, "last_day")
    message = " ".join(request.message.split())
    if len(message) > MAX_MESSAGE_CHARS:
        raise InvalidInputError("Shorten your note to {limit} characters.", limit=MAX_MESSAGE_CHARS)
    terms = SellerTerms(tx, context, context.member_id)
    zone_name = context.config.time_zone or get_default_zone(terms)
    zone = find_zone(zone_name) or context.config.zone
    from_ms, until_ms = parse_period_ms(request.first_day, request.last_day, zone, context.env.now_ms())
    others = [
        holiday
        for holiday in terms.holidays
        if (holiday.first_day, holiday.last_day) != (first_day, last_day)
        and terms.now_ms < holiday.until_ms + AFTER_HOLIDAY_MS
    ]
    if len(others) >= MAX_HOLIDAYS:
        raise InvalidInputError("Enter at most {limit} closed dates or periods.", limit=MAX_HOLIDAYS)
    return _publish_holidays(tx, context, [*others, ShopHoliday(first_day, last_day, from_ms, until_ms, message)])


def remove_holiday(tx: Transaction, context: NodeContext, request: schemas.RemoveHoliday) -> schemas.HolidayView:
    """End or cancel a holiday. Raises InvalidInputError if it is unclear which."""
    terms = SellerTerms(tx, context, context.member_id)
    remaining = terms.remaining_holidays
    if request.first_day:
        first_day = parse_date(request.first_day, "first_day")
        ending = [holiday for holiday in remaining if holiday.first_day == first_day]
    else:
        ending = [holiday for holiday in remaining if holiday.includes(terms.now_ms) or len(remaining) == 1]
    if remaining and not ending:
        choices = ", ".join(str(holiday.first_day) for holiday in remaining)
        raise InvalidInputError("Choose a holiday by its first day (--first-day): {choices}.", choices=choices)
    kept = [holiday for holiday in terms.holidays if holiday not in ending]
    # One that has begun is cut short, because it still keeps unpaid orders from expiring at once.
    kept += [replace(holiday, until_ms=terms.now_ms) for holiday in ending if holiday.includes(terms.now_ms)]
    return _publish_holidays(tx, context, kept)


def _publish_holidays(tx: Transaction, context: NodeContext, holidays: list[ShopHoliday]) -> schemas.HolidayView:
    record = {"kind": HOLIDAY_KIND, "holidays": to_builtins(holidays)} if holidays else None
    own_records.publish_records(tx, context, [(POLICY, HOLIDAY_KIND.encode(), record)])
    return get_holiday(tx, context)


OPERATIONS = (
    query(schemas.GetHoliday, get_holiday),
    mutation(schemas.SetHoliday, set_holiday),
    mutation(schemas.RemoveHoliday, remove_holiday),
    mutation(schemas.SetShippingMethod, set_shipping_method),
    mutation(schemas.RemoveShippingMethod, remove_shipping_method),
    mutation(schemas.SetPickup, set_pickup),
    mutation(schemas.SetPickupPlace, set_pickup_place),
    query(schemas.ListShippingMethods, list_shipping_methods),
    mutation(schemas.SetDeliveryDays, set_delivery_days),
    mutation(schemas.RemoveDeliveryDays, remove_delivery_days),
    query(schemas.ListDeliveryDays, list_delivery_days),
)
