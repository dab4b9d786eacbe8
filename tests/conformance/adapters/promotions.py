"""Adapters for the vectors of campaigns and advertisements."""

from __future__ import annotations

from typing import cast

from coopnode.modules.marketing import promotions, votes
from coopnode.modules.marketing.campaigns.service import JointCampaign, get_code
from tests.conformance.adapters.base import VectorInput, VectorOutput


def op_promotions(inputs: VectorInput) -> VectorOutput:
    records = [(bytes.fromhex(member), key.encode(), bytes.fromhex(value)) for member, key, value in inputs["records"]]
    merged = promotions.merge_copies(records, promotions.PromotionContent)
    return {"promotions": {key: _describe(promotion) for key, promotion in merged.items()}}


def _describe(promotion: promotions.SharedPromotion[promotions.PromotionContent]) -> VectorOutput:
    content = promotion.content
    view: VectorOutput = {
        "title": content.title,
        "days": [str(content.first_day), str(content.last_day)],
        "image": content.image and content.image.digest.hex(),
        "publishers": {member.hex(): key.hex() for member, key in promotion.publishers.items()},
    }
    if isinstance(content, promotions.CampaignContent):
        view |= {"text": content.text, "code": get_code(cast("JointCampaign", promotion)), "version": promotion.version}
    return view


def op_promotion_decision(inputs: VectorInput) -> VectorOutput:
    decision = votes.parse_decision(inputs["text"])
    return {"decision": decision and list(decision)}
