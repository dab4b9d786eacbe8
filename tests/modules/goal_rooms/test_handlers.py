"""Tests for room entry replication: confidentiality, recovery and resistance to misbehaving members."""

from __future__ import annotations

import shutil
from dataclasses import replace

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.goal_rooms import MODULE, guest_limits, incoming_entry_limits
from coopnode.modules.goal_rooms import handlers as room_handlers
from coopnode.modules.goal_rooms import service as room_service
from coopnode.modules.goal_rooms.rpc_schemas import InviteToRoom, ListRooms, ResetGuestLink
from coopnode.modules.goal_rooms.service import DecodedRoomEntry
from coopnode.modules.goal_rooms.tables import GoalRoomTable, StoredRoomEntry
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.runtime.doctor.integrity_checks import iter_corrupt_rows
from coopnode.node.state.context import NodeContext
from coopnode.node.state.hooks import list_obligations
from coopnode.node.storage import Transaction
from coopnode.node.storage.salvage import schedule_reprocessing
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.goal_rooms import entry
from coopnode.protocol.messaging import messages
from tests.modules.goal_rooms.raw_entries import get_chat, get_tips, send_entries, sign_raw_entry
from tests.modules.goal_rooms.room_environment import RoomEnvironment, create_guest_room
from tests.shop.treasury.departures import leave
from tests.support.rpc import rpc

pytestmark = pytest.mark.batch

CANARY = "the oven is made of chocolate"


def test_former_member_gets_no_further_entries(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    leave(room_env.post, "heat")
    room_env.perform("solar", room, "comment", {"text": CANARY})
    room_env.converge()
    assert (get_chat(room_env, "bakery", room), get_chat(room_env, "heat", room)) == ([CANARY], [])
    names = [participant["name"] for participant in room_env.view_room("bakery", room)["participants"]]
    assert "heat (left the co-op)" in names


# Recovery from backups


@pytest.mark.parametrize("member", ["bakery", "solar"])
@pytest.mark.parametrize("writes", [False, True])
def test_room_converges_after_restore_from_old_backup(room_env: RoomEnvironment, member: str, writes: bool) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    room_env.net.back_up(member, "backup")
    room_env.net.start(member)
    room_env.net.connect(member)
    for name in ("bakery", "solar", "heat"):
        room_env.perform(name, room, "comment", {"text": f"{name} says it"})
    room_env.post.run_maintenance()
    room_env.net.connect(member)
    room_env.net.stop(member)
    room_env.net.restore(member, "backup")
    room_env.net.start(member)
    if writes:
        room_env.net.connect(member)
        room_env.perform(member, room, "comment", {"text": "Where was I?"})
    room_env.catch_up(member)
    room_env.converge()
    expected = {"bakery says it", "solar says it", "heat says it", *(["Where was I?"] if writes else [])}
    for name in ("bakery", "solar", "heat"):
        assert sorted(get_chat(room_env, name, room)) == sorted(expected), name
    assert (
        room_env.get_entry_ids("bakery", room)
        == room_env.get_entry_ids("solar", room)
        == room_env.get_entry_ids("heat", room)
    )


def is_module_enabled(room_env: RoomEnvironment, name: str) -> bool:
    return room_env.net[name].context.database.read(lambda tx: tx.modules.is_enabled(MODULE))


@pytest.mark.parametrize("is_restored", [False, True])
def test_node_that_never_used_rooms_handles_their_first_message(room_env: RoomEnvironment, is_restored: bool) -> None:
    net = room_env.net
    net.back_up("solar", "before rooms")
    net.start("solar")
    room_env.catch_up("solar")
    assert not is_module_enabled(room_env, "solar")
    room = room_env.open_room("bakery", "solar")
    if is_restored:
        room_env.post.run_maintenance()
        net.connect("solar")
        net.stop("solar")
        net.restore("solar", "before rooms")
        net.start("solar")
        assert not is_module_enabled(room_env, "solar")
        room_env.catch_up("solar")
        room_env.converge()
    assert is_module_enabled(room_env, "solar")
    room_env.perform("solar", room, "comment", {"text": "I can help"})
    assert get_chat(room_env, "bakery", room) == ["I can help"]
    assert not is_module_enabled(room_env, "heat")


def test_open_room_is_an_obligation(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    context = room_env.net["solar"].context
    assert [list(map(str, texts)) for texts in context.database.read(list_obligations.run, context)] == [
        ["Open goal rooms: 1"]
    ]
    room_env.perform("solar", room, "leave")
    assert context.database.read(list_obligations.run, context) == [[]]


def test_rooms_are_recovered_with_only_the_keys(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    room_env.perform("solar", room, "comment", {"text": "I can help"})
    before = room_env.get_buyer_view("bakery", room)
    net = room_env.net
    solar = room_env.net.get_data_dir("solar")
    net.stop("solar")
    solar.database.unlink()
    for path in (solar.high_water, *solar.path.glob("node.db-*")):
        path.unlink(missing_ok=True)
    shutil.rmtree(solar.index, ignore_errors=True)
    context = net.start("solar").context
    host = net["bakery"].context
    bundle = host.database.read(lambda tx: tx.blocks.get_genesis())
    assert bundle is not None
    context.write(context.import_genesis, bundle, host.require_coop().coop_id)
    net.fetch_blocks("solar", "bakery")
    room_env.catch_up("solar")
    room_env.converge()
    assert room_env.get_buyer_view("solar", room) == before
    room_env.perform("solar", room, "comment", {"text": "Here again"})
    room_env.converge()
    assert get_chat(room_env, "heat", room) == ["I can help", "Here again"]


# Confidentiality


@pytest.mark.on_file
def test_non_participants_cannot_read_entries(room_env: RoomEnvironment) -> None:
    """This includes relays that hold messages for an offline participant."""
    room = room_env.open_room("bakery", "solar", "heat")
    room_env.perform("bakery", room, "remove_participant", {"participant": "heat", "reason": "too dear"})
    room_env.net.offline.add("solar")
    room_env.perform("bakery", room, "comment", {"text": CANARY})
    room_env.converge()
    assert get_chat(room_env, "solar", room) == [CANARY]
    assert [room_env.has_text_on_disk(name, CANARY) for name in ("bakery", "solar", "heat", "expert")] == [
        True,
        True,
        False,
        False,
    ]
    assert not any(CANARY.encode() in data for _, _, data in room_env.post.sent)


def test_participant_invited_without_chat_history_never_receives_it(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    room_env.perform("solar", room, "comment", {"text": CANARY})
    room_env.post.execute(
        "bakery", rpc(InviteToRoom), room=room, member="expert", role="expert", hide_chat_history=True
    )
    room_env.perform("solar", room, "comment", {"text": "Welcome"})
    room_env.converge()
    assert get_chat(room_env, "expert", room) == ["Welcome"]
    assert not room_env.has_text_on_disk("expert", CANARY)
    assert room_env.get_entry_ids("expert", room) == room_env.get_entry_ids("solar", room)


def open_room_with_hidden_chat(room_env: RoomEnvironment, **seller: str) -> tuple[str, int]:
    """Return a room and the seat of a seller from whom its first message is hidden."""
    room = room_env.open_room("bakery", "solar")
    room_env.perform("solar", room, "comment", {"text": CANARY})
    seat = room_env.invite("bakery", room, role="seller", hide_chat_history=True, **seller)["seat"]
    room_env.perform("solar", room, "comment", {"text": "Welcome"})
    return room, seat


def test_guest_cannot_read_hidden_chat_through_a_colleague(room_env: RoomEnvironment) -> None:
    room, seat = open_room_with_hidden_chat(room_env, guest="Rosa")
    colleague = room_env.invite("bakery", room, guest="Rosa again", seat=seat)["seat"]
    assert [message["text"] for message in room_env.view_room("bakery", room, colleague)["messages"]] == ["Welcome"]


@pytest.mark.parametrize("is_modified", [False, True])
def test_member_cannot_pass_on_more_chat_than_it_has(room_env: RoomEnvironment, is_modified: bool) -> None:
    room, _ = open_room_with_hidden_chat(room_env, member="heat")
    if is_modified:
        party = messages.make_party_id(room_env.net["expert"].member_id)
        invitation = {"type": "invite", "party": party, "name": "expert", "role": "expert", "history_access": "all"}
        room_env.write_changes("heat", room, invitation)
    else:  # It writes `no_chat`, which is all that release 0.3 goes by.
        room_env.invite("heat", room, member="expert", role="expert")
    room_env.converge()
    assert get_chat(room_env, "expert", room) == (["Welcome"] if is_modified else [])
    assert not room_env.has_text_on_disk("expert", CANARY)
    assert room_env.get_entry_ids("expert", room) == room_env.get_entry_ids("solar", room)


def test_member_cannot_request_hidden_chat_for_its_guest(room_env: RoomEnvironment) -> None:
    room, _ = open_room_with_hidden_chat(room_env, member="heat")
    room_env.invite("heat", room, guest="Nobody")
    body = {"room": bytes.fromhex(room), "want": sorted(room_env.get_entry_ids("heat", room))}
    solar = room_env.net["solar"].member_id

    def request(tx: Transaction, context: NodeContext) -> None:
        thread_id = room_handlers.derive_thread_id(bytes.fromhex(room), context.member_id, solar, context.env.now_ms())
        MessageBox(tx, context).send("room", body, thread_id=thread_id, to=[messages.make_party_id(solar)])

    room_env.post.execute("heat", request)
    assert get_chat(room_env, "heat", room) == ["Welcome"]
    assert not room_env.has_text_on_disk("heat", CANARY)


def test_host_does_not_see_its_guests_rooms(room_env: RoomEnvironment) -> None:
    """The buyer is a guest of the bakery and invites a second guest."""
    view = room_env.net.run_operation(
        "bakery", create_guest_room, name="Greta", title="A new roof", invite=["solar"], goal=None
    )
    room = str(view["room"])
    room_env.post.execute("bakery", rpc(InviteToRoom), room=room, guest="Gustav", role="expert", seat=1)
    room_env.perform("bakery", room, "comment", {"text": "It rains in"}, seat=1)
    room_env.perform("bakery", room, "comment", {"text": "I know roofs"}, seat=2)
    assert get_chat(room_env, "solar", room) == ["It rains in", "I know roofs"]
    assert room_env.net.run_operation("bakery", rpc(ListRooms))["rooms"] == []
    assert [summary["room"] for summary in room_env.net.run_operation("solar", rpc(ListRooms))["rooms"]] == [room]


def test_guests_of_two_nodes_share_a_room(room_env: RoomEnvironment) -> None:
    """The buyer hosts one guest, and solar hosts its electrician."""
    room = room_env.open_room("bakery", "solar")
    room_env.post.execute("bakery", rpc(InviteToRoom), room=room, guest="Gustav", role="expert")
    electrician = messages.make_party_id(room_env.net["solar"].member_id, 1)

    def invite(tx: Transaction, context: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        loaded_room = room_service.resolve_room(tx, context, room)
        payload = {"type": "invite", "party": electrician, "name": "Elke", "role": "expert", "history_access": "all"}
        room_service.append_entry(mailbox, loaded_room, payload)

    room_env.post.execute("bakery", invite)
    assert room_env.net.run_operation("solar", rpc(ResetGuestLink), room=room, guest="Elke")["access_token"]
    room_env.perform("solar", room, "comment", {"text": "Which fuse?"}, seat=1)
    room_env.perform("bakery", room, "comment", {"text": "The red one"}, seat=1)
    room_env.perform("solar", room, "leave", {"reason": "Elke does it"})
    room_env.perform("bakery", room, "comment", {"text": "Thank you"})
    for name, seat in (("bakery", 0), ("bakery", 1), ("solar", 1)):
        assert [message["text"] for message in room_env.view_room(name, room, seat)["messages"]] == [
            "Which fuse?",
            "The red one",
            "Thank you",
        ]
    room_env.perform("bakery", room, "remove_participant", {"participant": "Elke", "reason": "all is done"})
    room_env.perform("bakery", room, "comment", {"text": CANARY})
    assert not room_env.has_text_on_disk("solar", CANARY)


# Misbehaving participants


def test_equivocation_becomes_visible_to_everyone(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    before = get_tips(room_env, "solar", room)
    for name, text in (("bakery", "It costs 10"), ("heat", "It costs 20")):
        assert send_entries(room_env, "solar", name, room, sign_raw_entry(room_env, "solar", room, text, before)) == ""
    assert (get_chat(room_env, "bakery", room), get_chat(room_env, "heat", room)) == (["It costs 10"], ["It costs 20"])
    room_env.perform("bakery", room, "comment", {"text": "Ten is fine"})
    room_env.perform("heat", room, "comment", {"text": "Twenty is dear"})
    room_env.converge()
    assert (
        room_env.get_entry_ids("bakery", room)
        == room_env.get_entry_ids("heat", room)
        == room_env.get_entry_ids("solar", room)
    )
    assert set(get_chat(room_env, "bakery", room)) == {"It costs 10", "It costs 20", "Ten is fine", "Twenty is dear"}


def test_withheld_parent_is_requested_and_does_not_block_the_room(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    withheld = sign_raw_entry(room_env, "solar", room, "Nobody gets this", get_tips(room_env, "solar", room))
    orphan = sign_raw_entry(room_env, "solar", room, "This rests on it", [withheld.entry.entry_id])
    assert send_entries(room_env, "solar", "bakery", room, orphan) == ""
    room_env.converge()
    room_env.perform("bakery", room, "comment", {"text": "What did you say?"})
    assert get_chat(room_env, "bakery", room) == get_chat(room_env, "solar", room) == ["What did you say?"]
    assert send_entries(room_env, "solar", "bakery", room, withheld) == ""
    room_env.converge()
    room_env.perform("bakery", room, "comment", {"text": "I see"})
    assert len(get_chat(room_env, "bakery", room)) == len(get_chat(room_env, "solar", room)) == 4
    assert room_env.get_entry_ids("bakery", room) == room_env.get_entry_ids("solar", room)


def test_removed_member_is_notified_and_stops_sending(room_env: RoomEnvironment) -> None:
    """What the member wrote while offline is no longer sent, until they are invited again."""
    room = room_env.open_room("bakery", "solar", "heat")
    room_env.net.offline.add("heat")
    room_env.perform("heat", room, "comment", {"text": "I am late"})
    room_env.perform("solar", room, "comment", {"text": "Heat never answers"})
    room_env.perform("bakery", room, "remove_participant", {"participant": "heat", "reason": "never answers"})
    assert room_env.count_undelivered("heat") == 2
    room_env.converge()
    assert [room_env.count_undelivered(name) for name in ("bakery", "solar", "heat")] == [0, 0, 0]
    (listed,) = room_env.net.run_operation("heat", rpc(ListRooms))["rooms"]
    assert (listed["status"], "removed" in listed["unread"]) == ("left", True)
    with pytest.raises(InvalidInputError, match="no longer in this room"):
        room_env.perform("heat", room, "comment", {"text": "But"})
    assert get_chat(room_env, "bakery", room) == ["Heat never answers"]

    room_env.post.execute("bakery", rpc(InviteToRoom), room=room, member="heat")
    room_env.perform("heat", room, "comment", {"text": "Sorry"})
    room_env.converge()
    for name in ("bakery", "solar", "heat"):
        assert get_chat(room_env, name, room) == ["Heat never answers", "Sorry"], name
    assert (
        room_env.get_entry_ids("bakery", room)
        == room_env.get_entry_ids("heat", room)
        == room_env.get_entry_ids("solar", room)
    )


def test_entries_from_a_removed_member_are_rejected(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    before = get_tips(room_env, "heat", room)
    room_env.perform("bakery", room, "remove_participant", {"participant": "heat", "reason": "spam"})
    entries = room_env.get_entry_ids("bakery", room)
    for name in ("bakery", "solar"):
        assert "not in this room" in send_entries(
            room_env, "heat", name, room, sign_raw_entry(room_env, "heat", room, "Buy!", before)
        )
        assert room_env.get_entry_ids(name, room) == entries


def test_removal_applies_before_its_parents_arrive(room_env: RoomEnvironment) -> None:
    """Solar has the entry that removes heat, but not its parents."""
    room = room_env.open_room("bakery", "solar", "heat")
    room_env.post.is_lost = lambda source, target: (source, target) == ("bakery", "solar")
    room_env.perform("bakery", room, "comment", {"text": "Heat is too dear"})
    room_env.perform("bakery", room, "remove_participant", {"participant": "heat", "reason": "too dear"})
    room_env.post.is_lost = lambda source, target: False
    (*_, last) = room_env.net["bakery"].context.database.read(room_service.load_room, bytes.fromhex(room))[1].order
    stored = room_env.net["bakery"].context.database.read(lambda tx: tx.table(GoalRoomTable).get_entry(last.entry_id))
    room_env.net["solar"].context.write(lambda tx: tx.table(GoalRoomTable).add_entry(bytes.fromhex(room), stored, 0))
    room_env.net.offline.add("bakery")
    room_env.perform("solar", room, "comment", {"text": CANARY})
    assert not room_env.has_text_on_disk("heat", CANARY)
    room_env.converge()
    assert set(get_chat(room_env, "bakery", room)) == {"Heat is too dear", CANARY}
    assert not room_env.has_text_on_disk("heat", CANARY)


def test_outbox_drains_after_leaving(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    room_env.post.is_lost = lambda source, target: source == "heat"
    room_env.perform("heat", room, "comment", {"text": "I have no time"})
    room_env.perform("heat", room, "leave", {"reason": "no time"})
    room_env.post.is_lost = lambda source, target: source == "heat" and target == "bakery"
    room_env.converge()
    assert [room_env.count_undelivered(name) for name in ("bakery", "solar", "heat")] == [0, 0, 0]
    assert get_chat(room_env, "bakery", room) == get_chat(room_env, "solar", room) == ["I have no time"]


# Flooding


def test_entries_from_outsiders_and_invalid_entries_are_dropped(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    other = room_env.open_room("bakery", "solar")
    before = get_tips(room_env, "solar", room)
    entries = room_env.get_entry_ids("bakery", room)
    assert "not in this room" in send_entries(
        room_env, "expert", "bakery", room, sign_raw_entry(room_env, "expert", room, "Hi", before)
    )
    valid = sign_raw_entry(room_env, "solar", room, "Fits", before)
    invalid = [
        DecodedRoomEntry(
            sign_raw_entry(room_env, "solar", other, "Of another room", get_tips(room_env, "solar", other)).entry,
            valid.payload,
        ),
        DecodedRoomEntry(sign_raw_entry(room_env, "solar", room, "Has other words", before).entry, valid.payload),
        DecodedRoomEntry(replace(valid.entry, signed=SignedObject(bytes(64), valid.entry.signed.body)), valid.payload),
    ]
    assert send_entries(room_env, "solar", "bakery", room, *invalid, valid) == ""
    assert room_env.get_entry_ids("bakery", room) - entries == {valid.entry.entry_id}
    assert get_chat(room_env, "bakery", other) == []


def test_entry_quota_is_per_member(room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    monkeypatch.setattr(room_service, "MAX_MEMBER_ENTRIES", 8)
    for number in range(8):
        room_env.perform("solar", room, "comment", {"text": f"Buy {number}!"})
    with pytest.raises(InvalidInputError, match="reached its quota"):
        room_env.perform("solar", room, "comment", {"text": "Buy more!"})
    extra = sign_raw_entry(room_env, "solar", room, "Buy more!", get_tips(room_env, "solar", room))
    assert "reached their quota" in send_entries(room_env, "solar", "bakery", room, extra)
    room_env.perform("heat", room, "comment", {"text": "Please stop"})
    assert get_chat(room_env, "bakery", room)[-1] == "Please stop"


def test_quota_counts_changes_as_well_as_entries(room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    """An entry can hold 64 changes, each of which costs every node time and memory."""
    room = room_env.open_room("bakery", "solar")
    monkeypatch.setattr(room_service, "MAX_MEMBER_CHANGES", 20)
    room_env.perform(
        "solar", room, "save_scenario", {"name": "Panels", "table": "\n".join(f"row {n} = {n}" for n in range(20))}
    )
    with pytest.raises(InvalidInputError, match="reached its quota"):
        room_env.perform("solar", room, "comment", {"text": "One more"})
    extra = sign_raw_entry(room_env, "solar", room, "One more", get_tips(room_env, "solar", room))
    assert "reached their quota" in send_entries(room_env, "solar", "bakery", room, extra)
    monkeypatch.setattr(incoming_entry_limits, "MAX_ROOM_CHANGES", 20)
    assert "full on this node" in send_entries(room_env, "solar", "bakery", room, extra)


def test_single_batch_cannot_exceed_the_member_quota(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    monkeypatch.setattr(room_service, "MAX_MEMBER_CHANGES", 20)
    monkeypatch.setattr(incoming_entry_limits, "MAX_ROOM_CHANGES", 40)
    batch = [
        sign_raw_entry(room_env, "solar", room, f"Buy {number}!", get_tips(room_env, "solar", room))
        for number in range(41)
    ]
    assert "reached their quota" in send_entries(room_env, "solar", "bakery", room, *batch)
    send_entries(room_env, "solar", "bakery", room, *batch[:20])
    assert len(get_chat(room_env, "bakery", room)) == 20
    room_env.perform("heat", room, "comment", {"text": "There is room for others"})
    assert "There is room for others" in get_chat(room_env, "bakery", room)


def test_entries_with_old_parents_are_rate_limited(room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each such entry forces the recipient to replay the whole room."""
    room = room_env.open_room("bakery", "solar", "heat")
    old = get_tips(room_env, "solar", room)
    for number in range(10):
        room_env.perform("bakery", room, "comment", {"text": f"Word {number}"})
    monkeypatch.setattr(incoming_entry_limits, "MAX_WORK_PER_HOUR", 60)
    monkeypatch.setattr(incoming_entry_limits, "_work_by_member", {})
    errors = [
        send_entries(room_env, "solar", "bakery", room, sign_raw_entry(room_env, "solar", room, f"{n}", old))
        for n in range(8)
    ]
    assert errors[0] == ""
    assert "too many entries with old parents" in errors[-1]
    room_env.perform("heat", room, "comment", {"text": "I go on"})
    assert "I go on" in get_chat(room_env, "bakery", room)
    room_env.net.clock.tick(61)
    room_env.converge()
    assert "7" in get_chat(room_env, "bakery", room), "rate-limited entries are accepted later"


def test_new_rooms_are_rate_limited_per_member(room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(incoming_entry_limits, "MAX_NEW_ROOMS_PER_DAY", 3)
    for _ in range(5):
        room_env.open_room("expert", "solar")
    assert len(room_env.net.run_operation("solar", rpc(ListRooms))["rooms"]) == 3
    room = room_env.open_room("bakery", "solar")
    assert get_chat(room_env, "solar", room) == [], "other members can still open rooms"
    room_env.net.clock.tick(25 * 60)
    room_env.converge()
    assert len(room_env.net.run_operation("solar", rpc(ListRooms))["rooms"]) == 6


def test_guests_cannot_use_up_their_hosts_new_rooms() -> None:
    assert guest_limits.INVITATIONS_PER_DAY.total < incoming_entry_limits.MAX_NEW_ROOMS_PER_DAY


@pytest.mark.parametrize("opener", ["solar", "heat"])
def test_rooms_that_others_open_do_not_count_against_a_member(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch, opener: str
) -> None:
    monkeypatch.setattr(incoming_entry_limits, "MAX_NEW_ROOMS_PER_DAY", 1)
    room = room_env.open_room(opener, *sorted({"bakery", "solar"} - {opener}))
    room_env.perform("bakery", room, "comment", {"text": "No, thanks."})
    assert get_chat(room_env, "solar", room_env.open_room("bakery", "solar")) == []


def test_room_without_its_first_entry_has_a_size_limit(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(incoming_entry_limits, "MAX_ROOTLESS_BYTES", 500)
    room = room_env.open_room("bakery", "solar")
    context = room_env.net["bakery"].context
    room_id = bytes.fromhex(room)
    *_, later = room_env.net["bakery"].context.database.read(room_service.load_room, room_id)[1].order
    for number, error in enumerate(["", "", "has not arrived yet"]):
        flood = sign_raw_entry(room_env, "bakery", room, f"{number}" * 300, [later.entry_id])
        assert error in send_entries(room_env, "bakery", "expert", room, flood)
    stored = context.database.read(lambda tx: tx.table(GoalRoomTable).list_entries(room_id))
    send_entries(
        room_env,
        "bakery",
        "expert",
        room,
        *(DecodedRoomEntry(entry.decode_entry(row.data), row.content) for row in stored),
    )
    assert room_env.get_entry_ids("expert", room) > room_env.get_entry_ids("bakery", room)


def test_room_without_an_invitation_is_deleted(room_env: RoomEnvironment) -> None:
    """The buyer sends the first entries to a member and never invites them."""
    room = room_env.open_room("bakery", "solar")
    context = room_env.net["bakery"].context
    room_id = bytes.fromhex(room)
    stored = context.database.read(lambda tx: tx.table(GoalRoomTable).list_entries(room_id))
    send_entries(
        room_env,
        "bakery",
        "expert",
        room,
        *(DecodedRoomEntry(entry.decode_entry(row.data), row.content) for row in stored),
    )
    expert = room_env.net["expert"].context.database
    assert expert.read(lambda tx: tx.table(GoalRoomTable).has_room(room_id))
    assert room_env.net.run_operation("expert", rpc(ListRooms))["rooms"] == []
    extra = sign_raw_entry(room_env, "bakery", room, "And this", get_tips(room_env, "bakery", room))
    assert "no one on this node was invited" in send_entries(room_env, "bakery", "expert", room, extra)
    room_env.net.clock.tick(31 * 24 * 60)
    room_env.post.run_maintenance("expert")
    assert not expert.read(lambda tx: tx.table(GoalRoomTable).has_room(room_id))


# Requests for missing entries


def test_responses_to_entry_requests_are_rate_limited(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(room_handlers, "MAX_MESSAGES_PER_PERIOD", 5)
    room = room_env.open_room("bakery", "solar")
    context = room_env.net["solar"].context
    bakery = room_env.net["bakery"].member_id
    room_id = bytes.fromhex(room)
    wanted = get_tips(room_env, "solar", room)

    def request_entries(tx: Transaction, _: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        thread_id = room_handlers.derive_thread_id(room_id, context.member_id, bakery, context.env.now_ms())
        mailbox.send(
            entry.ROOM_ENTRY_KIND,
            {"room": room_id, "want": wanted},
            thread_id=thread_id,
            to=[messages.make_party_id(bakery)],
        )

    for _ in range(10):
        room_env.post.execute("solar", request_entries)
    thread_id = room_handlers.derive_thread_id(room_id, bakery, context.member_id, context.env.now_ms())
    assert len(context.database.read(lambda tx: tx.messages.list_thread(thread_id))) == 5
    room_env.perform("bakery", room, "comment", {"text": "What is new goes out all the same"})
    assert len(get_chat(room_env, "solar", room)) == 1


def test_nonexistent_parents_do_not_starve_real_missing_entries(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(room_handlers, "MAX_BATCH_ENTRIES", 4)
    room = room_env.open_room("bakery", "solar")
    missing = sign_raw_entry(room_env, "solar", room, "At last", get_tips(room_env, "solar", room))
    context = room_env.net["solar"].context
    stored = StoredRoomEntry(missing.entry.entry_id, missing.entry.signed.to_bytes(), missing.payload)
    context.write(lambda tx: tx.table(GoalRoomTable).add_entry(bytes.fromhex(room), stored, 0))
    invented = [bytes([number]) * 32 for number in range(12)]
    send_entries(room_env, "solar", "bakery", room, sign_raw_entry(room_env, "solar", room, "Never seen", invented))
    send_entries(
        room_env, "solar", "bakery", room, sign_raw_entry(room_env, "solar", room, "Seen", [missing.entry.entry_id])
    )
    room_env.converge(88)
    assert get_chat(room_env, "bakery", room) == ["At last", "Seen"]


def test_doctor_finds_corrupt_entries_and_rebuilds_lost_state(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    database = room_env.net["solar"].context.database
    room_env.perform("bakery", room, "comment", {"text": "Welcome"})

    def list_corrupt_tables(tx: Transaction) -> set[str]:
        return {table for table, _ in iter_corrupt_rows(tx, room_env.net["solar"].context.coop, lambda: False)}

    def damage(sql: str) -> None:
        database.write(lambda tx: tx.connection.execute(sql).rowcount)

    for table in ("rooms", "room_seats", "module_states"):
        damage(f"DELETE FROM {table}")
    database.write(schedule_reprocessing, room_env.net["solar"].member_id, 0)
    room_env.post.run_maintenance()
    assert database.read(lambda tx: [row.title for row in tx.table(GoalRoomTable).list_summaries()]) == ["Energy"]
    assert database.read(list_corrupt_tables) == set()
    damage("UPDATE room_entries SET payload = data WHERE payload IS NOT NULL")
    assert database.read(list_corrupt_tables) == {"room_entries"}
