"""Goal rooms: private workspaces in which a buyer plans a project with sellers and experts.

A room is a replicated log of signed *entries*, each holding one or more *changes*, such as a chat message or an edit to
an *item* (a task, offer, scenario and so on). A participant is a member or a *guest*, a person without a node. Their
*party ID* is the ID of the member whose node acts for them plus a *seat* number: 0 for the member, higher for its
guests and staff.

`service` loads and writes rooms, `actions`, `offers` and `files` turn user input into changes, and `handlers`
replicates entries by direct message. See protocol/spec/goal-rooms.md.
"""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Goals"),
    description=Message("Plan a project together with buyers, sellers and experts."),
    operations={
        "guests": ["room"],
        "operations": ["room"],
        "calendar": ["room"],
        "files": ["room"],
        "testimonial_operations": ["room", "testimonial"],
    },
    commands={
        "room": Command("cli.rooms:room", "Buying", "Plan a project with sellers and experts in a goal room."),
        "testimonial": Command(
            "cli.testimonials:testimonial_group", "Buying", "Publish or hide testimonials from your buyers."
        ),
    },
    messages={"handlers": ["room"]},
    admin_routes={"admin": ["/admin/calendar", "/admin/rooms", "/admin/testimonials"]},
    menu=[MenuEntry("orders", Message("Goals"), "/admin/rooms", "purchasing:read", position=25, is_entry_point=True)],
    providers={
        "signed_table": {"room_entries": "integrity:ENTRIES"},
        "notification": {"room": "emails:build_notification"},
    },
    hooks={
        "pages": ["find_subscription_page"],
        "hooks": [
            "advance_order",
            "business_user_removed",
            "erase_personal_data",
            "list_obligations",
            "revoke_user_secrets",
        ],
        "handlers": ["room_entries_added"],
        "privacy": ["build_privacy_fact"],
        "calendar": ["list_destinations"],
        "recovery": ["revoke_stolen_links", "list_destinations"],
        "integrity": ["schedule_reprocessing"],
    },
    routes={"pages": ["/goal", "/room/"], "api": ["/api/v1/rooms", "/room/*/plan.ics", "/calendar/"]},
    collections=["testimonial"],
    panels=["account_overview", "dashboard_cards", "profile"],
    entry_panels=["footer_links"],
    public_api=["endpoints"],
)
