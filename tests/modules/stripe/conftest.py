from tests.modules.stripe.card_shop import card
from tests.shop.payments.conftest import shop

__all__ = ["card", "shop"]
