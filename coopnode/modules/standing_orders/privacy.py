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
        "A standing order stores its products and your address until you end it. While it is active, your account is "
        "not deleted for inactivity."
    )
    return PrivacyFact(Message("Standing orders"), text, needs_account=True)
