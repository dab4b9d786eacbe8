"""Texts that the seller's node sends by itself. They are signed in English and translated by exact match."""

from __future__ import annotations

from coopnode.common.i18n import Message

REFUSED = Message("This shop does not take orders from you or through this site. Please contact the shop.").id
NOT_RESERVED = Message(
    "This order needs the shop's approval or payment in advance. Until then, the items are not reserved."
).id
CREDIT_HOLD = Message(
    "This order is on hold because your account does not have enough credit available. It continues as soon as a "
    "payment frees enough credit or the shop approves it. You can also cancel it."
).id
NOT_ACCEPTED = Message(
    "This order has expired because it was neither paid nor accepted in time. "
    "Any late payment is due back to the buyer."
).id
NOT_PAID = Message(
    "This order has expired because it was not paid in time. Any late payment is due back to the buyer."
).id
NOT_COLLECTED = Message(
    "This order has expired because it was not picked up in time. Any late payment is due back to the buyer."
).id
TOO_MANY_QUOTES = Message("This order was changed too often. Place a new one.").id
EXPIRY_MESSAGES = frozenset({NOT_ACCEPTED, NOT_PAID, NOT_COLLECTED})
AUTOMATIC_MESSAGES = EXPIRY_MESSAGES | {CREDIT_HOLD, REFUSED, NOT_RESERVED, TOO_MANY_QUOTES}
