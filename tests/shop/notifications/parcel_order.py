"""A seller who ships parcels, and an order for one."""

from __future__ import annotations

from coopnode.shop.legal.rpc_schemas import SetLegalText
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod, PaymentMethodSettings
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.shop.buyers.account_shop import GIL
from tests.support.buyer_browser import BuyerBrowser
from tests.support.web_harness import RunningNode


async def set_up_seller(shop: RunningNode) -> None:
    transfer = PaymentMethodSettings("transfer", due_days=7, iban="DE89370400440532013000")
    await shop.node.execute(AddPaymentMethod(transfer))
    await shop.node.execute(SetShippingMethod("Parcel", 490, "EUR", days=(2, 3)))
    await shop.node.execute(SetLegalText("terms", "en", "Terms of January."))
    await shop.node.execute(SetLegalText("withdrawal", "en", "You may withdraw within 14 days."))
    await shop.wait_for_index()


async def order_by_parcel(browser: BuyerBrowser) -> str:
    member = browser.shop.node.context.member_id.hex()
    await browser.post("/cart", {"add": f"{member}:2:w1", "shipping_method": f"{member}:Parcel"})
    response = await browser.check_out(email=GIL)
    return str(response.headers["Location"]).partition("?")[0].removesuffix("/pay")
