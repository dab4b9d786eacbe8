from tests.node.storage.conftest import engine

__all__ = ["engine"]
