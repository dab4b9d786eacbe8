"""What requests for quotation add to other pages."""

from __future__ import annotations

from coopnode.common.schemas import Json
from coopnode.modules.rfqs import responses
from coopnode.modules.rfqs.rpc_schemas import ListRfqResponses
from coopnode.web.rendering.panels import PanelPage


def dashboard_warnings(page: PanelPage) -> Json:
    """Count the responses that the member has yet to take up."""
    received = responses.list_rfq_responses(page.tx, page.node.context, ListRfqResponses()).received
    return {"response_count": sum(response.room is None and response.is_rfq_open for response in received)}
