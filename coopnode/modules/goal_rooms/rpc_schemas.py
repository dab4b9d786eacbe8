"""Requests and results of the RPC operations on goal rooms and testimonials.

In requests, `room` is a prefix of a room's ID or title. `seat` selects who acts: 0 is this node's member, and higher
numbers are the guests that it hosts.
`user` is the login of who acts for the member; it is shown if they are in the room. Their removal revokes
the guests' links and the offers that they have created.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Annotated

from msgspec import Struct

from coopnode.common.inputs import Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.modules.goal_rooms.schemas import RoomActionResponse, RoomResponse
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import TestimonialSchema
from coopnode.shop.buyers.guests.rpc_schemas import ErasedGuestData

ActionValue = str | int | bool | Sequence[str | Mapping[str, str]]
ActionFields = Mapping[str, ActionValue]
"""The input of a room action, as entered by the user. `ROOM_ACTIONS` lists the fields of each action."""


# Rooms


class RoomSummary(Struct, kw_only=True):
    """The summary of one goal room in a list of rooms."""

    room: str
    title: str
    role: str
    status: str
    pending_actions: list[str]
    participant_count: int
    due_ms: int | None
    changed_ms: int
    unread: list[str]
    """The kinds of notification since the room was last viewed."""


class RoomList(Struct):
    """The member's rooms, most recently changed first."""

    rooms: list[RoomSummary]


class ListRooms(RpcRequest[RoomList], tag="room.list"):
    """List your rooms, most recently updated first."""

    permission = Permission.PURCHASING_READ


class GetRoom(RpcRequest[RoomResponse], tag="room.show"):
    """Get a room as one participant sees it."""

    permission = Permission.PURCHASING_READ
    room: str
    seat: int = 0
    is_complete: bool = False
    """Whether to include all chat messages instead of the latest."""


class RoomReference(Struct):
    """The full ID of the affected room."""

    room: str


class MarkRoomSeen(RpcRequest[RoomReference], tag="room.mark_seen"):
    """Mark a room as viewed, so that new changes trigger notifications again."""

    permission = Permission.PURCHASING_READ
    is_audited = False
    room: str
    seat: int = 0


class RoomInvitation(RoomResponse, frozen=True, kw_only=True):
    """A room after it was created or someone was invited, with the access token of a new guest."""

    access_token: str
    """The token of the guest's private link; empty if no guest was added."""
    seat: int


class CreateRoom(RpcRequest[RoomInvitation], tag="room.create"):
    """Create a goal room with this member as its buyer, or as a seller if `buyer` or `prospect` is given."""

    permission = Permission.PURCHASING_WRITE
    title: str
    invite: Sequence[str] = ()
    """Members to invite as sellers."""
    goal: ActionFields | None = None
    """The fields of the `propose` action."""
    name: str = ""
    """The name of the guest in `seat`. A member always appears under their trading name."""
    rfq: str = ""
    """Key of the buyer's RFQ that the room is about."""
    seat: int = 0
    template: str = ""
    """The name of a built-in template, or one of this member's rooms whose tasks are copied."""
    buyer: str = ""
    """The member for whom the room is opened."""
    prospect: str = ""
    """The name of a buyer without a node, who gets a private link."""
    email: str = ""
    """The prospect's address for notifications."""
    user: str = ""


class PerformRoomAction(RpcRequest[RoomActionResponse], tag="room.perform_action"):
    """Perform a named action in a room."""

    permission = Permission.PURCHASING_WRITE
    room: str
    action: str
    data: ActionFields
    seat: int = 0
    user: str = ""


class InviteToRoom(RpcRequest[RoomInvitation], tag="room.invite"):
    """Invite either a `member` (or one of your users, by their exact username), or a guest by name."""

    permission = Permission.PURCHASING_WRITE
    room: str
    member: str = ""
    guest: str = ""
    role: str = ""
    """By default a seller if the buyer invites a member, and otherwise a colleague."""
    email: str = ""
    hide_chat_history: bool = False
    seat: int = 0
    user: str = ""


class RemoveRoom(RpcRequest[RoomReference], tag="room.remove"):
    """Delete your copy of a ROOM that is closed or that you left."""

    permission = Permission.PURCHASING_WRITE
    room: str


class AttachRoomFile(RpcRequest[RoomReference], tag="room.file.add"):
    """Attach a file to a room."""

    permission = Permission.PURCHASING_WRITE
    room: str
    name: str
    content: bytes
    seat: int = 0
    user: str = ""


class RoomFile(Struct):
    """A decrypted attachment."""

    name: str
    content: bytes


class GetRoomFile(RpcRequest[RoomFile], tag="room.file.get"):
    """Get an attachment by a prefix of its key or name."""

    permission = Permission.PURCHASING_READ
    room: str
    file: str
    seat: int = 0


class CalendarUrl(Struct):
    """The secret address of the member's calendar."""

    path: str
    url: str


class GetCalendarUrl(RpcRequest[CalendarUrl], tag="room.calendar"):
    """Print your private calendar URL for votes and due dates. Anyone with the URL can read the calendar."""

    permission = Permission.PURCHASING_WRITE
    reset: Annotated[bool, Option("Generate a new URL and invalidate the old one.")] = False
    """Whether to replace the URL, which revokes the old one."""


# Guests


class HostedGuest(Struct, kw_only=True):
    """A guest who takes part in a room through this node."""

    room: str
    title: str
    seat: int
    name: str
    role: str
    status: str
    email: str
    created_ms: int
    changed_ms: int


class HostedGuestList(Struct):
    """The guests that this node hosts in its most recently changed goal rooms."""

    guests: list[HostedGuest]


class ListRoomGuests(RpcRequest[HostedGuestList], tag="room.guest.list"):
    """List the guests that your node hosts in any room."""

    permission = Permission.PURCHASING_READ


class GuestLink(Struct, kw_only=True):
    """The token of a guest's private link."""

    access_token: str
    room: str
    seat: int
    name: str


class ShowGuestLink(RpcRequest[GuestLink], tag="room.guest.show_link"):
    """Get a guest's private link. The audit log records it, because its holder can act as the guest."""

    permission = Permission.PURCHASING_WRITE
    room_id: str
    seat: int
    user: str = ""
    """Who is shown the link. It is replaced when they lose access."""


class ResetGuestLink(RpcRequest[GuestLink], tag="room.guest.reset_link"):
    """Replace a guest's private link and notify them by email."""

    permission = Permission.PURCHASING_WRITE
    room: str
    guest: str


class EraseRoomGuest(RpcRequest[ErasedGuestData], tag="room.guest.erase"):
    """Erase GUEST's link and email address.

    If the guest is ROOM's buyer, the room is deleted for all participants.
    """

    permission = Permission.PURCHASING_WRITE
    room: str
    guest: str


# Testimonials


class WrittenTestimonial(Struct):
    """A testimonial and the name of the participant who received it."""

    room: str
    participant: str
    testimonial: TestimonialSchema


class WriteTestimonial(RpcRequest[WrittenTestimonial], tag="room.testimonial"):
    """Give PARTICIPANT a public testimonial for the closed ROOM."""

    permission = Permission.PURCHASING_WRITE
    room: str
    participant: str
    text: Annotated[str, Option("Public text of the testimonial.")] = ""
    seat: int = 0


class ListedTestimonial(TestimonialSchema, frozen=True, kw_only=True):
    """A testimonial with its publication status."""

    is_published: bool = True
    room: str | None = None
    """The room that it was written in. Known only for the member's own testimonials, until the room is deleted."""
    room_title: str = ""


class MemberTestimonials(Struct):
    """A member's testimonials, newest first."""

    name: str
    testimonials: list[ListedTestimonial]


class ListTestimonials(RpcRequest[MemberTestimonials], tag="testimonial.list"):
    """List this member's testimonials, or the published ones of `member`."""

    permission = Permission.SETTINGS_READ
    member: str = ""


class PublishedTestimonial(PublishResult):
    """The testimonial that was published."""

    testimonial: TestimonialSchema


class PublishTestimonial(RpcRequest[PublishedTestimonial], tag="testimonial.publish"):
    """Publish a received testimonial: the one whose key starts with `key`, or the latest one from `room`."""

    permission = Permission.SETTINGS_WRITE
    key: str = ""
    room: str = ""


class HiddenTestimonial(PublishResult):
    """The key of the testimonial that was hidden."""

    key: str


class HideTestimonial(RpcRequest[HiddenTestimonial], tag="testimonial.hide"):
    """Hide a testimonial. KEY is a key from `list`.

    You can publish it again as long as you have its room.
    """

    permission = Permission.SETTINGS_WRITE
    key: str
