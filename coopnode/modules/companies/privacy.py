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
        "If you join a company account, your colleagues see your email address, roles, orders and approvals. These "
        "stay in the company's records when you leave, until it closes its account. Such accounts do not expire."
    )
    return PrivacyFact(Message("Company account"), text, needs_account=True)
