"""The feature's paragraph in the site's privacy notice."""

from coopnode.common.config import NodeConfig
from coopnode.common.i18n import Message
from coopnode.node.storage import Transaction
from coopnode.shop.legal import privacy
from coopnode.shop.legal.privacy import PrivacyFact


@privacy.build_privacy_fact.implement
def build_privacy_fact(tx: Transaction, config: NodeConfig) -> PrivacyFact:
    """Say what is stored, who sees it and for how long."""
    text = Message(
        "A goal room is a private page for planning a project with shops. What you write there goes to its "
        "participants. This site deletes it {days} days after the room is closed.",
        days=config.guest_retention_days,
    )
    return PrivacyFact(Message("Goal rooms"), text)
