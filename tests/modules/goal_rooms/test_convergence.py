"""Property test: all participants of a room converge despite node and network faults."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from coopnode.common.errors import NodeError
from coopnode.modules.goal_rooms import handlers as room_handlers
from coopnode.modules.goal_rooms.rpc_schemas import InviteToRoom
from tests.modules.goal_rooms.room_environment import RoomEnvironment
from tests.support.randomness import HYPOTHESIS_SETTINGS
from tests.support.rpc import rpc

pytestmark = pytest.mark.batch

NAMES = ("bakery", "solar", "heat", "expert")
MEMBERS = st.sampled_from(NAMES)
STEPS = st.lists(
    st.one_of(
        st.tuples(st.just("write"), MEMBERS, st.sampled_from(["comment", "save_task", "rename_task", "propose"])),
        st.tuples(st.just("write"), MEMBERS, st.sampled_from(["comment", "save_task", "rename_task", "propose"])),
        st.tuples(st.just("away"), MEMBERS, st.none()),
        st.tuples(st.just("back"), MEMBERS, st.none()),
        st.tuples(st.just("deaf"), MEMBERS, MEMBERS),
        st.tuples(st.just("double"), MEMBERS, st.integers(0, 1_000)),
        st.tuples(st.just("invite"), MEMBERS, st.booleans()),
        st.tuples(st.just("remove"), MEMBERS, st.none()),
        st.tuples(st.just("leave"), MEMBERS, st.none()),
        st.tuples(st.just("save"), MEMBERS, st.none()),
        st.tuples(st.just("restore"), MEMBERS, st.none()),
    ),
    min_size=5,
    max_size=25,
)


class ChaosScenario:
    """Applies random actions and faults to one room."""

    def __init__(self, room_env: RoomEnvironment) -> None:
        self.environment = room_env
        self.room = room_env.open_room("bakery", "solar", "heat")
        self.blocked_links: set[tuple[str, str]] = set()
        self.saved: set[str] = set()
        self.count = 0
        room_env.post.is_lost = lambda source, target: (source, target) in self.blocked_links

    def apply_step(self, kind: str, member: str, argument: Any) -> None:
        """Apply one step, if it is currently possible."""
        room_env = self.environment
        post = self.environment.post
        self.count = self.count + 1
        room_env.net.clock.tick(0.2)
        try:
            match kind:  # Steps that are not applicable are skipped.
                case "write":
                    self.write(member, argument)
                case "away":
                    room_env.net.offline.add(member)
                case "back":
                    room_env.net.offline.discard(member)
                    room_env.net.connect(member)
                case "deaf":
                    self.blocked_links ^= {(member, argument)}
                case "double":
                    _, recipient, data = post.sent[argument % len(post.sent)]
                    if recipient not in room_env.net.offline:
                        post.receive(recipient, [data])
                case "invite":
                    post.execute(
                        "bakery",
                        rpc(InviteToRoom),
                        room=self.room,
                        member=member,
                        role="seller",
                        hide_chat_history=argument,
                    )
                case "remove":
                    room_env.perform(
                        "bakery", self.room, "remove_participant", {"participant": member, "reason": "enough"}
                    )
                case "save" if member not in self.saved:
                    self.saved.add(member)
                    room_env.net.back_up(member, f"backup of {member}")
                    room_env.net.start(member)
                    room_env.net.connect(member)
                case "restore" if member in self.saved:
                    # Peers must know the latest sequence number to detect the rollback.
                    room_env.post.run_maintenance()
                    room_env.net.connect(member)
                    room_env.net.stop(member)
                    room_env.net.restore(member, f"backup of {member}")
                    room_env.net.start(member)
                    room_env.net.connect(member)
                case "leave":
                    room_env.perform(member, self.room, "leave", {"reason": "done"})
        except NodeError:
            return  # The member is not in the room, or is in it already.
        post.deliver_all()

    def write(self, member: str, argument: str) -> None:
        """Write to the room. An offline member's entry stays in its outbox."""
        fields = {
            "comment": {"text": f"Word {self.count}"},
            "save_task": {"title": f"Task {self.count}", "assignee": member},
            "rename_task": {"key": "Task", "title": f"Called {self.count}"},
            "propose": {"goal": f"Goal {self.count}", "metrics": "Energy: 10 -> 5"},
        }[argument]
        self.environment.perform(member, self.room, "save_task" if argument == "rename_task" else argument, fields)


def assert_same_view(room_env: RoomEnvironment, room: str, names: Sequence[str], ignored: Sequence[str] = ()) -> None:
    """Assert that all members see the same room, except for chat withheld from later joiners."""
    first = room_env.get_buyer_view("bakery", room)
    for name in names:
        view = room_env.get_buyer_view(name, room)
        assert [message for message in first["messages"] if message in view["messages"]] == view["messages"], name
        differing = {field for field in first if field not in ("messages", *ignored) and view[field] != first[field]}
        assert not differing, (name, {field: (view[field], first[field]) for field in differing})


@settings(HYPOTHESIS_SETTINGS, max_examples=12, phases=[Phase.generate])
@given(steps=STEPS)
def test_all_participants_converge(
    create_room_env: Callable[[], RoomEnvironment], monkeypatch: pytest.MonkeyPatch, steps: list[tuple[str, str, Any]]
) -> None:
    monkeypatch.setattr(room_handlers, "MAX_BATCH_ENTRIES", 3)  # Split related entries across several messages.
    room_env = create_room_env()
    try:
        scenario = ChaosScenario(room_env)
        for step in steps:
            scenario.apply_step(*step)
        room_env.converge()
        participants = [
            participant["name"]
            for participant in room_env.view_room("bakery", scenario.room)["participants"]
            if participant["is_active"]
        ]
        assert_same_view(room_env, scenario.room, participants, ignored=("rejected_changes",))
        for name in (
            participants
        ):  # Entries that a removed member sent to only some peers spread with those peers' next entries.
            room_env.perform(name, scenario.room, "comment", {"text": "That was all"})
        room_env.converge(11)
        assert_same_view(room_env, scenario.room, participants)
        assert len({frozenset(room_env.get_entry_ids(name, scenario.room)) for name in participants}) == 1
        assert [room_env.count_undelivered(name) for name in NAMES] == [0] * len(NAMES), "all outboxes must drain"
    finally:
        room_env.net.close()
