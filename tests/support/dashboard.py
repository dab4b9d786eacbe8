"""What a member's dashboard lists as waiting."""

from coopnode.common.permissions import Permission
from coopnode.node.state.context import NodeContext
from coopnode.shop.site.admin.dashboard import list_tasks


def get_tasks(context: NodeContext) -> dict[str, int]:
    """Return the totals by label."""
    tasks = context.database.read(list_tasks, context)
    assert {task.permission for task in tasks} <= set(Permission)
    return {task.label: task.total for task in tasks}
