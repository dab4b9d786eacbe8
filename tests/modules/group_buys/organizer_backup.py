"""Back up and restore the organizer of a group buy."""

from __future__ import annotations

from tests.modules.group_buys.group_buy_environment import GroupBuyEnvironment


def back_up_organizer(environment: GroupBuyEnvironment) -> None:
    environment.net.back_up("bert", "backup")
    environment.net.start("bert")
    environment.net.connect("bert")


def restore_organizer(environment: GroupBuyEnvironment) -> None:
    environment.post.run_maintenance()
    environment.net.connect("bert")
    environment.net.stop("bert")
    environment.net.restore("bert", "backup")
    environment.net.start("bert")
    environment.net.connect("bert")
    for _ in range(3):
        environment.post.publish_contacts()
        environment.post.deliver_all()
        environment.advance_time(1)
