"""Split a bulk purchase with other members."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

CANCELLATION_MESSAGES = {
    "below_minimum": Message("The group buy did not reach its minimum. Nothing was bought and you owe nothing."),
    "terms_changed": Message(
        "The goods are no longer available on the group buy's terms. Nothing was bought and you owe nothing."
    ),
    "rejected": Message("The supplier could not deliver. Nothing was bought and you owe nothing."),
    "timed_out": Message("The supplier did not respond in time. Nothing was bought and you owe nothing."),
    "not_selling": Message(
        "The supplier or the organizer is no longer selling. Nothing was bought and you owe nothing."
    ),
    "by_organizer": Message("The organizer canceled the group buy. You owe nothing."),
}
"""Messages to the participants, by the cancellation reason in the record."""
CLOSED_MESSAGE = Message("This group buy has closed.")
FULL_MESSAGE = Message("Not enough units are left in this group buy. Request fewer.")
LARGE_SHARE_MESSAGE = Message(
    "This is more than one member may take. Request fewer units, or ask the organizer for a trade account."
)
INVALID_SHARE_MESSAGE = Message("Only members can join, and only for the quantities and prices offered.")
NOT_A_MEMBER_MESSAGE = Message("Only current members of the co-op can join a group buy.")
SHORTAGE_MESSAGE = Message("There was not enough stock for your share. You owe nothing.")
DIVIDED_AGAIN_MESSAGE = Message("The supplier changed the delivery, so the group buy was divided again.")
PURCHASE_CANCELED_MESSAGE = Message("The group buy for this order was canceled.")
"""The message sent to the supplier when a group buy is canceled."""

MODULE = Module(
    __name__,
    title=Message("Group buys"),
    description=Message("Split a bulk purchase with other members."),
    operations={"operations": ["group_buy"]},
    commands={"group-buy": Command("cli:group_buy", "Buying", "Split a bulk purchase with other members (group buy).")},
    admin_routes={"admin": ["/admin/group-buys"]},
    menu=[
        MenuEntry(
            "purchasing", Message("Group buys"), "/admin/group-buys", "purchasing:read", is_for_others_records=True
        )
    ],
    hooks={
        "hooks": [
            "advance_order",
            "check_order_event",
            "is_buyer_bound",
            "list_obligations",
            "order_changed",
            "take_over_sale",
        ],
        "jobs": ["run_maintenance"],
        "supplier_bills": ["list_ledger_entries"],
    },
    providers={"attachment": {"purchase_order": "documents:list_attachments"}},
    collections=["group-buy"],
    order_fields=["group_buy", "buyer:for_group_buy"],
    order_texts=[
        *CANCELLATION_MESSAGES.values(),
        CLOSED_MESSAGE,
        FULL_MESSAGE,
        LARGE_SHARE_MESSAGE,
        INVALID_SHARE_MESSAGE,
        NOT_A_MEMBER_MESSAGE,
        SHORTAGE_MESSAGE,
        DIVIDED_AGAIN_MESSAGE,
    ],
    entry_panels=["member_offer_actions"],
)
