"""The download of a checkout's bank transfers, which the order page and the API share."""

from __future__ import annotations

from aiohttp import web

from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import download_response
from coopnode.node.storage import Transaction
from coopnode.shop.cart.checkout import load_payables
from coopnode.shop.payments import pain, transfers
from coopnode.shop.payments.schemas import TransferFileRequest


async def respond_with_transfer_file(
    node: NodeRuntime, access_token: str, account: TransferFileRequest, *, guests_only: bool
) -> web.Response:
    """Return a download of the pain.001 file that pays a checkout's orders. Raises NodeError."""

    def build(tx: Transaction) -> str:
        thread_ids = list(load_payables(tx, node.context, access_token, guests_only=guests_only))
        debtor = transfers.parse_party(account.account_holder, account.iban, account.bic)
        return transfers.build_transfer_file(tx, node.context, thread_ids, debtor, account.execution_date).xml

    return download_response(await node.read(build), "transfers.xml", pain.MEDIA_TYPE)
