from tests.support.webhooks import inbox
from tests.unit.integrations.shop import market

__all__ = ["inbox", "market"]
