from tests.shop.webhooks.shop import market
from tests.support.webhooks import inbox

__all__ = ["inbox", "market"]
