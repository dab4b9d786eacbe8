"""The feature's paragraph in the site's privacy notice."""

from coopnode.common.config import NodeConfig
from coopnode.common.i18n import Message
from coopnode.shop.legal.privacy import PrivacyFact


def build_fact(config: NodeConfig) -> PrivacyFact:
    """Say what is stored, who sees it and for how long."""
    text = Message(
        "A goal room is a private page for planning a project with shops. What you write there goes to its "
        "participants. This site deletes it {days} days after the room is closed.",
        days=config.guest_retention_days,
    )
    return PrivacyFact(Message("Goal rooms"), text)
