"""Helpers that request quotes and answer them."""

from __future__ import annotations

from typing import Any

from coopnode.modules.rfqs import company_requests as rfqs
from coopnode.modules.rfqs import service as requests
from coopnode.modules.rfqs.rpc_schemas import ListRfqQuotes, QuoteRfq, RfqView, SendRfq
from tests.modules.companies.company_environment import RITA, CompanyEnvironment
from tests.support.rpc import rpc

ITEMS = ["10 kg flour", "Oven setup"]

FLOUR_LINE = {"item": 1, "sku": "flour", "unit_price": "2.14"}


def send(env: CompanyEnvironment) -> str:
    sellers = [env.shop.net[name].member_id for name in ("anna", "cleo")]
    return env.act(rfqs.send_rfq, env.user_ids[RITA], SendRfq((), "Spring", ITEMS), sellers, 0).hex()


def quote(env: CompanyEnvironment, seller: str, *lines: dict[str, Any], **terms: Any) -> Any:
    (received,) = env.shop.net.run_operation(seller, rpc(ListRfqQuotes))["received"]
    return env.shop.post.execute(seller, rpc(QuoteRfq), order=received["id"], lines=list(lines), **terms)


def view(env: CompanyEnvironment, rfq: str, account_id: int | None = None) -> RfqView:
    return env.call(lambda tx, context: requests.load_rfq(tx, context, account_id or env.company.account_id, rfq))


def get_quote_id(env: CompanyEnvironment, rfq: str) -> str:
    answer = view(env, rfq).answers[0]
    assert answer.quote is not None
    return answer.quote.id
