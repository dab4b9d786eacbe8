from tests.unit.sales.payments.conftest import shop

__all__ = ["shop"]
