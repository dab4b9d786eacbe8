"""Back up and restore a member of an in-memory co-op, and recover its messages."""

from __future__ import annotations

from tests.support.order_environment import OrderEnvironment


def back_up(market: OrderEnvironment, name: str) -> None:
    market.net.back_up(name, "backup")
    market.net.start(name)
    market.net.connect(name)


def restore(market: OrderEnvironment, name: str) -> None:
    """Restore the backup and let the node catch up."""
    market.post.run_maintenance()
    market.net.connect(name)
    market.net.stop(name)
    market.net.restore(name, "backup")
    market.net.start(name)
    catch_up(market, name)


def catch_up(market: OrderEnvironment, name: str) -> None:
    market.net.connect(name)
    for _ in range(3):
        market.post.publish_contacts()
        market.post.deliver_all()
        market.net.clock.tick(1)
        market.post.run_maintenance()
    market.post.deliver_all()
