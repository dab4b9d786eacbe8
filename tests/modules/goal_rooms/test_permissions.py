"""Public pages offer a user only the actions that their role allows."""

from __future__ import annotations

import pytest

from coopnode.common.permissions import Role
from coopnode.modules.goal_rooms.pages import NEW_GOAL_PATH
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.shop.users.rpc_schemas import AddUser
from tests.shop.users.owner_shop import coop, node, owner
from tests.support.admin_session import is_denied, start_session
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

__all__ = ["coop", "node", "owner"]


pytestmark = pytest.mark.also_hosted


async def test_public_pages_offer_only_what_the_user_may_do(node: RunningNode) -> None:
    proposal = await node.perform(rpc(CreateProposal), title="Open on Sundays?")
    await node.node.execute(AddUser("ben", Role.MANAGER))
    await node.node.execute(AddUser("ida", Role.CATALOG, can_vote=True))
    ben = await start_session(node, "ben")
    ida = await start_session(node, "ida")
    assert ['action="/admin/votes/' in (await user.get(f"/votes/{proposal['id']}")).text for user in (ben, ida)] == [
        False,
        True,
    ]
    assert [(await user.get(NEW_GOAL_PATH)).status for user in (ben, ida)] == [303, 200]
    assert is_denied(await ida.post_form("/cart/checkout"))
