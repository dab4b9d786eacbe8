from tests.shop.payments.conftest import shop

__all__ = ["shop"]
