"""Adapters for the vectors of campaigns and advertisements."""

from __future__ import annotations

from typing import cast

from coopnode.protocol.catalog.promotions import (
    CampaignContent,
    PromotionContent,
    SharedPromotion,
    format_approval,
    get_code,
    merge_copies,
    parse_decision,
)
from tests.conformance.adapters.base import VectorInput, VectorOutput


def op_promotions(inputs: VectorInput) -> VectorOutput:
    records = [(bytes.fromhex(member), key.encode(), bytes.fromhex(value)) for member, key, value in inputs["records"]]
    merged = merge_copies(records, PromotionContent)
    return {"promotions": {key: _describe(promotion) for key, promotion in merged.items()}}


def _describe(promotion: SharedPromotion[PromotionContent]) -> VectorOutput:
    content = promotion.content
    view: VectorOutput = {
        "title": content.title,
        "approval": format_approval(promotion),
        "days": [content.first_day, content.last_day],
        "image": content.image and content.image.digest.hex(),
        "publishers": {member.hex(): key.hex() for member, key in promotion.publishers.items()},
    }
    if isinstance(content, CampaignContent):
        view |= {"text": content.text, "code": get_code(cast("SharedPromotion[CampaignContent]", promotion))}
    return view


def op_promotion_decision(inputs: VectorInput) -> VectorOutput:
    decision = parse_decision(inputs["text"])
    return {"decision": decision and list(decision)}
