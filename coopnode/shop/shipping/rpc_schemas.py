"""Requests and results of the RPC operations on shipping methods and delivery days."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.inputs import Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.holidays import MAX_MESSAGE_CHARS, ShopHoliday
from coopnode.node.catalog.rpc_schemas import PublishResult

MAX_ADDRESS_BYTES = 500


class ShippingTermsView(Struct):
    """The rate and coverage of one of this member's shipping methods."""

    name: str
    fee_minor: int
    currency: str
    free_from_minor: int | None
    minimum_minor: int
    within_m: int | None
    countries: tuple[str, ...]
    days: tuple[int, int] | None
    weight_rates: tuple[tuple[int, int], ...]
    max_weight_g: int | None
    tax_included: bool

    postcodes: tuple[str, ...]


class PickupPlace(Struct, frozen=True):
    """A place besides the shop at which buyers can collect their orders."""

    name: str
    address: str
    is_offered: bool
    """False while its tax differs from the shop's."""


class ShippingMethodList(PublishResult):
    """The member's shipping methods."""

    shipping_methods: list[ShippingTermsView]

    offers_pickup: bool
    pickup_places: list[PickupPlace]


class SetPickup(RpcRequest[PublishResult], tag="shipping.pickup"):
    """Let buyers pick up their orders at your shop, or stop offering that."""

    permission = Permission.SETTINGS_WRITE

    is_off: Annotated[bool, Option("Whether to offer only delivery.", "--off/--on")] = False


class SetPickupPlace(RpcRequest[PublishResult], tag="shipping.place"):
    """Create or replace a pickup place besides your shop, such as a market stall. It must be in your country."""

    permission = Permission.SETTINGS_WRITE
    name: Annotated[str, Input("Name", max_length=100)]
    address: Annotated[str, Input("Pickup address", max_length=MAX_ADDRESS_BYTES)]


class ListShippingMethods(RpcRequest[ShippingMethodList], tag="shipping.list"):
    """List your shipping methods."""

    permission = Permission.SETTINGS_READ


class SetShippingMethod(RpcRequest[PublishResult], tag="shipping.set"):
    """Create or replace a shipping method."""

    permission = Permission.SETTINGS_WRITE
    name: Annotated[str, Input("Shipping method", max_length=100)]
    fee_minor: Annotated[int, Input("Shipping rate", "amount", "fee")]
    currency: Annotated[str, Input("Currency", "currency")]
    free_from_minor: Annotated[int | None, Input("Free shipping threshold", "amount", "free_from")] = None
    """Order value from which shipping is free."""
    minimum_minor: Annotated[int | None, Input("Minimum order", "amount", "minimum")] = None
    """Minimum order value."""
    within_m: Annotated[int | None, Input("Delivery radius (km)", "quantity", "within_km")] = None
    """Delivery radius."""
    countries: tuple[str, ...] = ()
    """ISO 3166-1 codes; empty for the member's own country."""
    days: tuple[int, int] | None = None
    """Minimum and maximum delivery time."""
    weight_rates: tuple[tuple[int, int], ...] = ()
    """(grams, fee for orders heavier than that)"""
    max_weight_g: Annotated[int | None, Input("Maximum weight (kg)", "quantity", "max_weight")] = None
    tax_included: bool = True
    """Whether the fees include tax."""

    postcodes: tuple[str, ...] = ()
    """Deliver only to these postal codes, or British districts such as LS1. A final `*` matches any ending."""


class RemoveShippingMethod(RpcRequest[PublishResult], tag="shipping.remove"):
    """Remove a shipping method or a pickup place."""

    permission = Permission.SETTINGS_WRITE
    name: str


class BookedDay(Struct):
    """A coming delivery or pickup day."""

    date: str
    order_count: int
    is_closed: bool
    """Whether the day was closed after these orders were placed."""


class DeliveryDaysView(Struct, kw_only=True):
    """One shipping method's schedule, in the form of `SetDeliveryDays`."""

    method: str
    weekdays: tuple[int, ...]
    cutoff_days: int
    cutoff_time: str
    time_zone: str
    hours: str
    capacity: int | None
    closed: tuple[str, ...]
    extra: tuple[str, ...]
    days: list[BookedDay]
    """The next open days, and all that have orders."""


class DeliveryDaysList(PublishResult):
    """The member's schedules."""

    schedules: list[DeliveryDaysView]
    methods: list[str]
    """The shipping methods that can have one."""
    default_time_zone: str


class ListDeliveryDays(RpcRequest[DeliveryDaysList], tag="delivery_days.list"):
    """List your schedules and the orders booked on the coming days."""

    permission = Permission.SETTINGS_READ


class SetDeliveryDays(RpcRequest[PublishResult], tag="delivery_days.set"):
    """Offer a shipping method only on certain days. Existing orders keep their days."""

    permission = Permission.SETTINGS_WRITE
    method: str
    """The name of a shipping method, or "pick-up"."""
    weekdays: tuple[int, ...]
    """1 is Monday."""
    cutoff_days: Annotated[int, Input("Orders close (days before)", limits=(0, 28))] = 1
    """How many days before the delivery orders close."""
    cutoff_time: Annotated[str, Input("Cut-off time", "time")] = "12:00"
    time_zone: str = ""
    """An IANA name; empty for that of the other schedules or of the profile's location."""
    hours: Annotated[str, Input("Hours shown to buyers", max_length=40)] = ""
    """Shown to buyers, such as 14:00-18:00."""
    capacity: Annotated[int | None, Input("Orders per day", limits=(1, None))] = None
    """Orders per day."""
    closed: tuple[str, ...] = ()
    """Dates such as 2027-12-24, or periods such as 2027-08-02..2027-08-15."""
    extra: tuple[str, ...] = ()
    """Dates to offer besides the weekdays, such as 2027-12-23."""


class RemoveDeliveryDays(RpcRequest[PublishResult], tag="delivery_days.remove"):
    """Offer METHOD without fixed days again."""

    permission = Permission.SETTINGS_WRITE
    method: str


class HolidayView(PublishResult):
    """The shop's current and coming holidays."""

    holidays: list[ShopHoliday]
    booked_days: list[str]
    """Their days that still have open orders."""


class GetHoliday(RpcRequest[HolidayView], tag="shipping.holiday"):
    """Show when your shop is closed."""

    permission = Permission.SETTINGS_READ


class SetHoliday(RpcRequest[HolidayView], tag="shipping.close"):
    """Close your shop for a holiday, on every member's site. It reopens by itself."""

    permission = Permission.SETTINGS_WRITE
    first_day: Annotated[str, Input("First day", "date")]
    last_day: Annotated[str, Input("Last day", "date")]
    message: Annotated[
        str, Input("Message to buyers (optional)", max_length=MAX_MESSAGE_CHARS), Option("Shown to buyers.")
    ] = ""


class RemoveHoliday(RpcRequest[HolidayView], tag="shipping.reopen"):
    """End or cancel a holiday."""

    permission = Permission.SETTINGS_WRITE
    first_day: Annotated[str, Option("Its first day. Default: the current or only holiday.")] = ""
