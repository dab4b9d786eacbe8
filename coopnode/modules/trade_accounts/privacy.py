"""The feature's paragraph in the site's privacy notice."""

from coopnode.common.config import NodeConfig
from coopnode.common.i18n import Message
from coopnode.node.storage import Transaction
from coopnode.shop.legal import privacy
from coopnode.shop.legal.privacy import PrivacyFact

DECLINED_RETENTION_DAYS = 90
"""How long a seller keeps a declined application, as every site's privacy notice promises."""


@privacy.build_privacy_fact.implement
def build_privacy_fact(tx: Transaction, config: NodeConfig) -> PrivacyFact:
    """Say what is stored, who sees it and for how long."""
    text = Message(
        "An application for a trade account goes, with your billing and contact details, to the sellers that you "
        "select. It is erased {days} days after a seller declines it or closes the account.",
        days=DECLINED_RETENTION_DAYS,
    )
    return PrivacyFact(Message("Trade accounts"), text, needs_account=True)
