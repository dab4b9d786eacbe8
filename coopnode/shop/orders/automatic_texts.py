"""Texts that a node sends by itself. They are signed in English and translated by exact match."""

from __future__ import annotations

from coopnode.common.features import get_modules
from coopnode.common.i18n import Message, _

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
NOT_APPROVED = Message(
    "This order has expired because its change was not approved in time. Any payment is due back to the buyer."
).id
NOT_COLLECTED = Message(
    "This order has expired because it was not picked up in time. Any late payment is due back to the buyer."
).id
TOO_MANY_QUOTES = Message("This order was changed too often. Place a new one.").id
UNAVAILABLE = Message("None of these items are currently available.").id
RESERVED = Message("These items are reserved for another customer. Try again in 20 minutes.").id
UNDELIVERABLE = Message(
    "Shipping needs a complete address in the quoted country, and an email address or phone number."
).id
OFFER_UNAVAILABLE = Message(
    "This offer has expired, was withdrawn or has already been ordered. Ask the seller for a new one."
).id
OFFER_SPLIT = Message(
    "These prices were offered for the whole order, so the rest is canceled too. Ask the seller for a new offer."
).id
NO_DELIVERY = Message("This shop does not deliver this order to your address, and offers no pickup.").id
OUT_OF_AREA = Message("This address is outside the delivery radius.").id
CHECKING_AREA = Message("The shop will check whether this address is within its delivery radius.").id
CHECKING_DAY = Message(
    "The cut-off passed before the shop could accept your order. It will tell you whether it can keep the day."
).id
CODE_NOT_APPLIED = Message("Your discount code has been used up or no longer applies. This price is without it.").id
REPRICED = Message("Quantity prices and shipping were recalculated after your cancellation.").id
REPRICING_DECLINED = Message("You declined the new total, so the rest of this order is canceled too.").id
REPRICING_UPHELD = Message("The old prices no longer apply. Approve the new total, or ask the shop to cancel.").id
GOODWILL_KEPT = Message("You keep your earlier refund in full.").id
REPRICING_DROPPED = Message("The recalculated prices no longer apply.").id
CANCELLATION_CROSSED = Message(
    "The shop changed or shipped this order before your cancellation arrived. This comes closest to your request."
).id
CANCELED_BY_BOTH = Message(
    "The shop and the customer reduced this order at the same time, which canceled all of it. "
    "The rest must be ordered again."
).id
CANCELED_TOO_LATE = Message(
    "Your cancellation arrived after these goods had been shipped. You can ask to return them."
).id
PAYMENT_DETAILS_REVOKED = Message(
    "Do not pay with the details given so far, which may not be the shop's. If you have paid, contact your bank."
).id
PAYMENT_DETAILS_WITHHELD = Message("The shop will send you the payment details in a message about this order.").id
TEST_PAYMENT = Message("A test payment has succeeded. No money has moved, so it does not pay for this order.").id
MISSING_TAX = Message(
    "The shop has no tax rate for this order yet. Once it adds one, you will be asked to confirm a higher total."
).id
SITE_TOO_OLD = Message(
    "The site on which you ordered must upgrade to coopnode 0.4 to compute this shop's taxes. Order on the shop's site."
).id
EMAIL_STOPPED = Message("Automatic notice: email about this order does not reach the customer.").id
EMAIL_RESUMED = Message("Automatic notice: email about this order reaches the customer again.").id
STALLED = Message("Automatic notice: this order has changed since checkout, and the customer may not know.").id
PAY_AT_DOOR = Message("You pay when your order is delivered.").id
UNSUITABLE_PAYMENT = Message("This payment method is not available with this delivery method. Choose another.").id
ON_HOLIDAY = Message("This shop is closed for a holiday. Please order again when it is back.").id
BILLED_ELSEWHERE = Message(
    "Digital goods are taxed at your billing address. Order again, and enter it as your shipping address too."
).id
CONSENT_RECORDED = Message(
    "The shop has recorded that you agreed to the change by phone or in person. If you did not, tell the shop."
).id
RUN_SHORT = Message("Some items of this order have run short. The shop will tell you what it can supply.").id
NOT_SUBSTITUTED = Message("The missing items are canceled without a substitute.").id
CARRIER_DROPPED = Message("The combined delivery was canceled. No carrier will pick up this order.").id
ERASURE_REQUEST = Message("Please delete my name and address as soon as the law allows.").id
"""Not one of `AUTOMATIC_MESSAGES`: the buyer sends it, so no node generates it again after a restore."""
WEIGHED_AS_ORDERED = Message("The final weight is as ordered.").id
"""Likewise: a person sends it."""
REPRICING_MESSAGES = (REPRICED, REPRICING_UPHELD)
HOLD_MESSAGES = frozenset({NOT_RESERVED, CREDIT_HOLD, CHECKING_AREA, CHECKING_DAY, MISSING_TAX})
EXPIRY_MESSAGES = frozenset({NOT_ACCEPTED, NOT_APPROVED, NOT_PAID, NOT_COLLECTED})
AUTOMATIC_MESSAGES = EXPIRY_MESSAGES | {CREDIT_HOLD, REFUSED, NOT_RESERVED, TOO_MANY_QUOTES, MISSING_TAX, SITE_TOO_OLD}
AUTOMATIC_MESSAGES |= {UNAVAILABLE, RESERVED, UNDELIVERABLE, OFFER_UNAVAILABLE, REPRICED, NO_DELIVERY, CODE_NOT_APPLIED}
AUTOMATIC_MESSAGES |= {OUT_OF_AREA, CHECKING_AREA, PAYMENT_DETAILS_REVOKED, PAYMENT_DETAILS_WITHHELD, TEST_PAYMENT}
AUTOMATIC_MESSAGES |= {PAY_AT_DOOR, UNSUITABLE_PAYMENT, ON_HOLIDAY, CONSENT_RECORDED, OFFER_SPLIT}
AUTOMATIC_MESSAGES |= {CANCELLATION_CROSSED, CANCELED_TOO_LATE, CHECKING_DAY, REPRICING_UPHELD, REPRICING_DROPPED}
AUTOMATIC_MESSAGES |= {EMAIL_STOPPED, EMAIL_RESUMED, BILLED_ELSEWHERE, RUN_SHORT, CARRIER_DROPPED, REPRICING_DECLINED}
AUTOMATIC_MESSAGES |= {GOODWILL_KEPT, NOT_SUBSTITUTED, STALLED, CANCELED_BY_BOTH}
AUTOMATIC_MESSAGES |= {text.id for module in get_modules().values() for text in module.order_texts}


def translate_text(text: str) -> str:
    """Translate an automatic text, and return any other as it is."""
    return _(text) if text in AUTOMATIC_MESSAGES or text in (ERASURE_REQUEST, WEIGHED_AS_ORDERED) else text
