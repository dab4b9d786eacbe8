"""Entries of rooms go to whom they are for, to nobody else, and come back to who has lost them."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from dataclasses import replace

import pytest

from coopnode.core import Core, News
from coopnode.errors import BadInput
from coopnode.mail.mailbox import Mailbox
from coopnode.rooms import admitting, hosting, keeping, operations, passing
from coopnode.rooms.keeping import Piece
from coopnode.store import Tables
from coopnode.store.letters import LATEST
from coopnode.store.rooms import Held
from protocol import letters
from protocol.rooms import changes, entry
from protocol.signing import Signed
from tests.node.rooms.houses import House

CANARY = "the oven is made of chocolate"


def written(house: House, name: str, room: str, text: str, after: Sequence[bytes], seat: int = 0) -> Piece:
    """Write an entry as a dishonest node could: with the member's keys, resting on what it likes, and kept nowhere."""
    core, said = house.net[name].core, [{"do": "say", "text": text}]
    words = entry.pack(said, core.world.random_bytes(16))
    one = entry.write(
        words,
        room_id=bytes.fromhex(room),
        author=letters.party(core.member_id, seat),
        epoch=0,
        after=after,
        at_ms=core.world.now_ms(),
        is_talk=changes.is_talk(said),
        coop_id=core.need_membership().coop_id,
        seed=core.keys.signing_seed,
    )
    return Piece(one, words)


def give(house: House, name: str, to: str, room: str, *pieces: Piece) -> str:
    """Send entries to one member alone; return why its node does not take them, "" if it does."""
    core, member_id = house.net[name].core, house.net[to].member_id
    room_id, rows = bytes.fromhex(room), [[one.entry.signed.to_bytes(), one.words] for one in pieces]

    def send(tables: Tables, _: Core) -> tuple[bytes, News]:
        box = Mailbox(tables, core)
        thread = passing.thread_of(room_id, core.member_id, member_id, core.world.now_ms())
        tables.rooms.note_taken(thread, LATEST)  # its own node does not look at what it sends
        box.write(entry.WHAT, {"room": room_id, "give": rows}, thread=thread, to=[letters.party(member_id)])
        return thread, box.news

    thread = house.post.do(name, send)
    return "".join(one.trouble for one in core.store.read(lambda tables: tables.letters.waiting(thread)))


def tips(house: House, name: str, room: str) -> list[bytes]:
    """Return the latest entries that a node has."""
    return sorted(house.net[name].core.store.read(keeping.load, bytes.fromhex(room))[1].tips)


def talk(house: House, name: str, room: str) -> list[str]:
    return [one["text"] for one in house.sees(name, room)["talk"]]


# ── old backups ───────────────────────────────────────────────────────────────────────────────────────


@pytest.mark.parametrize("who", ["bakery", "solar"])
@pytest.mark.parametrize("writes", [False, True])
def test_who_comes_back_from_an_old_backup_has_the_same_room_again(house: House, who: str, writes: bool) -> None:
    room = house.opens("bakery", "solar", "heat")
    house.net.save(who, "backup")
    house.net.start(who)
    house.net.meet(who)
    for name in ("bakery", "solar", "heat"):
        house.does(name, room, "say", {"text": f"{name} says it"})
    house.post.tend()
    house.net.meet(who)
    house.net.stop(who)
    house.net.restore(who, "backup")
    house.net.start(who)
    if writes:
        house.net.meet(who)
        house.does(who, room, "say", {"text": "Where was I?"})
    house.meets(who)
    house.come_round()
    expected = {"bakery says it", "solar says it", "heat says it", *(["Where was I?"] if writes else [])}
    for name in ("bakery", "solar", "heat"):
        assert sorted(talk(house, name, room)) == sorted(expected), name
    assert house.entries("bakery", room) == house.entries("solar", room) == house.entries("heat", room)


def test_who_has_its_keys_alone_has_its_rooms_again(house: House) -> None:
    room = house.opens("bakery", "solar", "heat")
    house.does("solar", room, "say", {"text": "I can help"})
    before = house.shared("bakery", room)
    net, solar = house.net, house.net.folder("solar")
    net.stop("solar")
    solar.database.unlink()
    for left in (solar.high_water, *solar.path.glob("node.db-*")):
        left.unlink(missing_ok=True)
    shutil.rmtree(solar.index, ignore_errors=True)
    core, host = net.start("solar").core, net["bakery"].core
    bundle = host.store.read(lambda tables: tables.book.genesis())
    assert bundle is not None
    core.write(core.adopt_genesis, bundle, host.need_membership().coop_id)
    net.fetch_pages("solar", "bakery")
    house.meets("solar")
    house.come_round()
    assert house.shared("solar", room) == before
    house.does("solar", room, "say", {"text": "Here again"})
    house.come_round()
    assert talk(house, "heat", room) == ["I can help", "Here again"]


# ── who reads ─────────────────────────────────────────────────────────────────────────────────────────


@pytest.mark.on_file
def test_nobody_outside_reads_a_word(house: House) -> None:
    """The letters to whoever is away lie at others: they cannot read them either."""
    room = house.opens("bakery", "solar", "heat")
    house.does("bakery", room, "remove", {"who": "heat", "why": "too dear"})
    house.net.away.add("solar")
    house.does("bakery", room, "say", {"text": CANARY})
    house.come_round()
    assert talk(house, "solar", room) == [CANARY]
    assert [house.holds(name, CANARY) for name in ("bakery", "solar", "heat", "expert")] == [True, True, False, False]
    assert not any(CANARY.encode() in data for _, _, data in house.post.carried)


def test_who_comes_without_the_talk_never_gets_it(house: House) -> None:
    room = house.opens("bakery", "solar")
    house.does("solar", room, "say", {"text": CANARY})
    house.post.do("bakery", operations.invite, room=room, member="expert", role="expert", without_talk=True)
    house.does("solar", room, "say", {"text": "Welcome"})
    house.come_round()
    assert talk(house, "expert", room) == ["Welcome"]
    assert not house.holds("expert", CANARY)
    assert house.entries("expert", room) == house.entries("solar", room)


def test_a_member_does_not_see_the_rooms_of_its_guests(house: House) -> None:
    """The buyer is a guest of the bakery, and brings another one; solar has a guest of nobody."""
    shown = house.net.do(
        "bakery", operations.open_as_guest, name="Greta", title="A new roof", invite=["solar"], goal=None
    )
    room = str(shown["room"])
    house.post.do("bakery", operations.invite, room=room, guest="Gustav", role="expert", seat=1)
    house.does("bakery", room, "say", {"text": "It rains in"}, seat=1)
    house.does("bakery", room, "say", {"text": "I know roofs"}, seat=2)
    assert talk(house, "solar", room) == ["It rains in", "I know roofs"]
    assert house.net.do("bakery", operations.show_all)["rooms"] == []
    assert [one["room"] for one in house.net.do("solar", operations.show_all)["rooms"]] == [room]


def test_a_guest_who_is_out_reads_the_room_as_it_was(house: House) -> None:
    """Its node is still in the room, and has all that is written later."""
    room = house.opens("bakery", "solar")
    house.post.do("bakery", operations.invite, room=room, guest="Gustav", role="expert")
    house.does("solar", room, "say", {"text": "Hello"})
    house.does("bakery", room, "remove", {"who": "Gustav", "why": "All is said"})
    house.does("solar", room, "say", {"text": "Now to the price"})
    house.does("solar", room, "task", {"title": "A secret plan"})
    seen = house.sees("bakery", room, 1)
    assert ([one["text"] for one in seen["talk"]], seen["tasks"], seen["state"]) == (["Hello"], [], "left")
    assert talk(house, "bakery", room) == ["Hello", "Now to the price"]


def test_guests_of_two_nodes_meet_in_a_room(house: House) -> None:
    """The buyer has a guest at its own node, and solar brings its electrician."""
    room = house.opens("bakery", "solar")
    house.post.do("bakery", operations.invite, room=room, guest="Gustav", role="expert")
    electrician = letters.party(house.net["solar"].member_id, 1)

    def invite(tables: Tables, core: Core) -> tuple[None, News]:
        box, known = Mailbox(tables, core), keeping.find(tables, core, room)
        said = {"do": "invite", "who": electrician, "name": "Elke", "role": "expert", "past": "all"}
        keeping.write(box, known, said)
        return None, box.news

    house.post.do("bakery", invite)
    assert house.net.do("solar", hosting.new_link, room=room, guest="Elke")["link"]
    house.does("solar", room, "say", {"text": "Which fuse?"}, seat=1)
    house.does("bakery", room, "say", {"text": "The red one"}, seat=1)
    house.does("solar", room, "leave", {"why": "Elke does it"})
    house.does("bakery", room, "say", {"text": "Thank you"})
    for name, seat in (("bakery", 0), ("bakery", 1), ("solar", 1)):
        assert [one["text"] for one in house.sees(name, room, seat)["talk"]] == [
            "Which fuse?",
            "The red one",
            "Thank you",
        ]
    house.does("bakery", room, "remove", {"who": "Elke", "why": "all is done"})
    house.does("bakery", room, "say", {"text": CANARY})
    assert not house.holds("solar", CANARY)


# ── people who do not play fair ───────────────────────────────────────────────────────────────────────


def test_who_tells_different_people_different_things_is_found_out(house: House) -> None:
    room = house.opens("bakery", "solar", "heat")
    before = tips(house, "solar", room)
    for name, text in (("bakery", "It costs 10"), ("heat", "It costs 20")):
        assert give(house, "solar", name, room, written(house, "solar", room, text, before)) == ""
    assert (talk(house, "bakery", room), talk(house, "heat", room)) == (["It costs 10"], ["It costs 20"])
    house.does("bakery", room, "say", {"text": "Ten is fine"})
    house.does("heat", room, "say", {"text": "Twenty is dear"})
    house.come_round()
    assert house.entries("bakery", room) == house.entries("heat", room) == house.entries("solar", room)
    assert set(talk(house, "bakery", room)) == {"It costs 10", "It costs 20", "Ten is fine", "Twenty is dear"}


def test_what_nobody_has_is_asked_for_now_and_then_and_stops_nothing(house: House) -> None:
    room = house.opens("bakery", "solar")
    kept_back = written(house, "solar", room, "Nobody gets this", tips(house, "solar", room))
    loose = written(house, "solar", room, "This rests on it", [kept_back.entry.entry_id])
    assert give(house, "solar", "bakery", room, loose) == ""
    house.come_round()
    house.does("bakery", room, "say", {"text": "What did you say?"})
    assert talk(house, "bakery", room) == talk(house, "solar", room) == ["What did you say?"]
    assert give(house, "solar", "bakery", room, kept_back) == ""
    house.come_round()
    house.does("bakery", room, "say", {"text": "I see"})
    assert len(talk(house, "bakery", room)) == len(talk(house, "solar", room)) == 4
    assert house.entries("bakery", room) == house.entries("solar", room)


def test_who_is_removed_hears_of_it_and_stops(house: House) -> None:
    """It has written meanwhile: that is carried no more, until it is let in again."""
    room = house.opens("bakery", "solar", "heat")
    house.net.away.add("heat")
    house.does("heat", room, "say", {"text": "I am late"})
    house.does("solar", room, "say", {"text": "Heat never answers"})
    house.does("bakery", room, "remove", {"who": "heat", "why": "never answers"})
    assert house.waiting("heat") == 2
    house.come_round()
    assert [house.waiting(name) for name in ("bakery", "solar", "heat")] == [0, 0, 0]
    (listed,) = house.net.do("heat", operations.show_all)["rooms"]
    assert (listed["state"], "removed" in listed["news"]) == ("left", True)
    with pytest.raises(BadInput, match="not in this room"):
        house.does("heat", room, "say", {"text": "But"})
    assert talk(house, "bakery", room) == ["Heat never answers"]

    house.post.do("bakery", operations.invite, room=room, member="heat")
    house.does("heat", room, "say", {"text": "Sorry"})
    house.come_round()
    for name in ("bakery", "solar", "heat"):
        assert talk(house, name, room) == ["Heat never answers", "Sorry"], name
    assert house.entries("bakery", room) == house.entries("heat", room) == house.entries("solar", room)


def test_who_is_removed_and_does_not_care_reaches_nobody(house: House) -> None:
    room = house.opens("bakery", "solar", "heat")
    before = tips(house, "heat", room)
    house.does("bakery", room, "remove", {"who": "heat", "why": "spam"})
    entries = house.entries("bakery", room)
    for name in ("bakery", "solar"):
        assert "not in this room" in give(house, "heat", name, room, written(house, "heat", room, "Buy!", before))
        assert house.entries(name, room) == entries


def test_a_removal_counts_before_all_that_it_rests_on_is_there(house: House) -> None:
    """Solar has heard that heat is out, and misses what the buyer had seen by then."""
    room = house.opens("bakery", "solar", "heat")
    house.post.is_lost = lambda source, target: (source, target) == ("bakery", "solar")
    house.does("bakery", room, "say", {"text": "Heat is too dear"})
    house.does("bakery", room, "remove", {"who": "heat", "why": "too dear"})
    house.post.is_lost = lambda source, target: False
    (*_, last) = house.net["bakery"].core.store.read(keeping.load, bytes.fromhex(room))[1].order
    held = house.net["bakery"].core.store.read(lambda tables: tables.rooms.entry(last.entry_id))
    house.net["solar"].core.write(lambda tables: tables.rooms.put(bytes.fromhex(room), held, 0))
    house.net.away.add("bakery")
    house.does("solar", room, "say", {"text": CANARY})
    assert not house.holds("heat", CANARY)
    house.come_round()
    assert set(talk(house, "bakery", room)) == {"Heat is too dear", CANARY}
    assert not house.holds("heat", CANARY)


def test_who_leaves_has_nothing_on_its_way_for_ever(house: House) -> None:
    room = house.opens("bakery", "solar", "heat")
    house.post.is_lost = lambda source, target: source == "heat"
    house.does("heat", room, "say", {"text": "I have no time"})
    house.does("heat", room, "leave", {"why": "no time"})
    house.post.is_lost = lambda source, target: source == "heat" and target == "bakery"
    house.come_round()
    assert [house.waiting(name) for name in ("bakery", "solar", "heat")] == [0, 0, 0]
    assert talk(house, "bakery", room) == talk(house, "solar", room) == ["I have no time"]


# ── floods ────────────────────────────────────────────────────────────────────────────────────────────


def test_strangers_and_what_does_not_fit_leave_no_trace(house: House) -> None:
    room, other = house.opens("bakery", "solar"), house.opens("bakery", "solar")
    before, entries = tips(house, "solar", room), house.entries("bakery", room)
    assert "not in this room" in give(house, "expert", "bakery", room, written(house, "expert", room, "Hi", before))
    fitting = written(house, "solar", room, "Fits", before)
    wrong = [
        Piece(written(house, "solar", other, "Of another room", tips(house, "solar", other)).entry, fitting.words),
        Piece(written(house, "solar", room, "Has other words", before).entry, fitting.words),
        Piece(replace(fitting.entry, signed=Signed(bytes(64), fitting.entry.signed.body)), fitting.words),
    ]
    assert give(house, "solar", "bakery", room, *wrong, fitting) == ""
    assert house.entries("bakery", room) - entries == {fitting.entry.entry_id}
    assert talk(house, "bakery", other) == []


def test_one_member_cannot_fill_a_room_for_all(house: House, monkeypatch: pytest.MonkeyPatch) -> None:
    room = house.opens("bakery", "solar", "heat")
    monkeypatch.setattr(keeping, "MOST_OWN_ENTRIES", 8)
    for number in range(8):
        house.does("solar", room, "say", {"text": f"Buy {number}!"})
    with pytest.raises(BadInput, match="as much"):
        house.does("solar", room, "say", {"text": "Buy more!"})
    more = written(house, "solar", room, "Buy more!", tips(house, "solar", room))
    assert "as much of one member" in give(house, "solar", "bakery", room, more)
    house.does("heat", room, "say", {"text": "Please stop"})
    assert talk(house, "bakery", room)[-1] == "Please stop"


def test_changes_count_and_not_entries_alone(house: House, monkeypatch: pytest.MonkeyPatch) -> None:
    """One entry may hold 64, and each takes time and memory of all."""
    room = house.opens("bakery", "solar")
    monkeypatch.setattr(keeping, "MOST_OWN_CHANGES", 20)
    house.does("solar", room, "scenario", {"name": "Panels", "table": "\n".join(f"row {n} = {n}" for n in range(20))})
    with pytest.raises(BadInput, match="as much"):
        house.does("solar", room, "say", {"text": "One more"})
    more = written(house, "solar", room, "One more", tips(house, "solar", room))
    assert "as much of one member" in give(house, "solar", "bakery", room, more)
    monkeypatch.setattr(admitting, "MOST_ROOM_CHANGES", 20)
    assert "full here" in give(house, "solar", "bakery", room, more)


def test_nobody_brings_more_than_its_share_at_once(house: House, monkeypatch: pytest.MonkeyPatch) -> None:
    room = house.opens("bakery", "solar", "heat")
    monkeypatch.setattr(keeping, "MOST_OWN_CHANGES", 20)
    monkeypatch.setattr(admitting, "MOST_ROOM_CHANGES", 40)
    many = [written(house, "solar", room, f"Buy {number}!", tips(house, "solar", room)) for number in range(41)]
    assert "as much of one member" in give(house, "solar", "bakery", room, *many)
    give(house, "solar", "bakery", room, *many[:20])
    assert len(talk(house, "bakery", room)) == 20
    house.does("heat", room, "say", {"text": "There is room for others"})
    assert "There is room for others" in talk(house, "bakery", room)


def test_who_rests_on_old_entries_keeps_others_busy_for_so_long(house: House, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each such entry makes them go through the whole room again."""
    room = house.opens("bakery", "solar", "heat")
    old = tips(house, "solar", room)
    for number in range(10):
        house.does("bakery", room, "say", {"text": f"Word {number}"})
    monkeypatch.setattr(admitting, "MOST_EFFORT", 60)
    monkeypatch.setattr(admitting, "_efforts", {})
    trouble = [give(house, "solar", "bakery", room, written(house, "solar", room, f"{n}", old)) for n in range(8)]
    assert trouble[0] == ""
    assert "rests on old entries" in trouble[-1]
    house.does("heat", room, "say", {"text": "I go on"})
    assert "I go on" in talk(house, "bakery", room)
    house.net.clock.tick(61)
    house.come_round()
    assert "7" in talk(house, "bakery", room), "nothing is lost"


def test_one_member_cannot_open_rooms_without_end(house: House, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(admitting, "MOST_NEW_ROOMS", 3)
    for _ in range(5):
        house.opens("expert", "solar")
    assert len(house.net.do("solar", operations.show_all)["rooms"]) == 3
    room = house.opens("bakery", "solar")
    assert talk(house, "solar", room) == [], "others can open one"
    house.net.clock.tick(25 * 60)
    house.come_round()
    assert len(house.net.do("solar", operations.show_all)["rooms"]) == 6


def test_a_room_without_a_beginning_does_not_grow(house: House, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(admitting, "MOST_BYTES_BEFORE", 500)
    room = house.opens("bakery", "solar")
    core, room_id = house.net["bakery"].core, bytes.fromhex(room)
    *_, later = house.net["bakery"].core.store.read(keeping.load, room_id)[1].order
    for number, trouble in enumerate(["", "", "has not come here yet"]):
        flood = written(house, "bakery", room, f"{number}" * 300, [later.entry_id])
        assert trouble in give(house, "bakery", "expert", room, flood)
    held = core.store.read(lambda tables: tables.rooms.entries(room_id))
    give(house, "bakery", "expert", room, *(Piece(entry.read(one.data), one.words) for one in held))
    assert house.entries("expert", room) > house.entries("bakery", room)


def test_a_room_that_is_for_others_is_forgotten(house: House) -> None:
    """Its buyer has sent the beginning to somebody whom it never invites."""
    room = house.opens("bakery", "solar")
    core, room_id = house.net["bakery"].core, bytes.fromhex(room)
    held = core.store.read(lambda tables: tables.rooms.entries(room_id))
    give(house, "bakery", "expert", room, *(Piece(entry.read(one.data), one.words) for one in held))
    expert = house.net["expert"].core.store
    assert expert.read(lambda tables: tables.rooms.knows(room_id))
    assert house.net.do("expert", operations.show_all)["rooms"] == []
    more = written(house, "bakery", room, "And this", tips(house, "bakery", room))
    assert "nobody here was invited" in give(house, "bakery", "expert", room, more)
    house.net.clock.tick(31 * 24 * 60)
    house.post.tend("expert")
    assert not expert.read(lambda tables: tables.rooms.knows(room_id))


# ── at the same time ──────────────────────────────────────────────────────────────────────────────────


def test_two_who_change_the_same_thing_offline_see_both_words(house: House) -> None:
    room = house.opens("bakery", "solar", "heat")
    house.does("bakery", room, "task", {"title": "Measure the roof"})
    house.net.away |= {"solar", "heat"}
    house.does("solar", room, "task", {"key": "Measure", "title": "Measure the roof by drone"})
    house.does("heat", room, "task", {"key": "Measure", "title": "Measure the roof by hand"})
    house.come_round()
    tasks = [house.shared(name, room)["tasks"] for name in ("bakery", "solar", "heat")]
    assert tasks[0] == tasks[1] == tasks[2]
    assert [text in str(tasks[0]) for text in ("by drone", "by hand")] == [True, True]


# ── asking ────────────────────────────────────────────────────────────────────────────────────────────


def test_who_asks_without_end_is_not_answered_without_end(house: House, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(passing, "MOST_ANSWERED", 5)
    room = house.opens("bakery", "solar")
    core, bakery = house.net["solar"].core, house.net["bakery"].member_id
    room_id, wanted = bytes.fromhex(room), tips(house, "solar", room)

    def ask(tables: Tables, _: Core) -> tuple[None, News]:
        box = Mailbox(tables, core)
        thread = passing.thread_of(room_id, core.member_id, bakery, core.world.now_ms())
        box.write(entry.WHAT, {"room": room_id, "want": wanted}, thread=thread, to=[letters.party(bakery)])
        return None, box.news

    for _ in range(10):
        house.post.do("solar", ask)
    thread = passing.thread_of(room_id, bakery, core.member_id, core.world.now_ms())
    assert len(core.store.read(lambda tables: tables.letters.of_thread(thread))) == 5
    house.does("bakery", room, "say", {"text": "What is new goes out all the same"})
    assert len(talk(house, "solar", room)) == 1


def test_missing_entries_have_their_turn_among_thousands_that_never_were(
    house: House, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(passing, "MOST_ENTRIES", 4)
    room = house.opens("bakery", "solar")
    missing = written(house, "solar", room, "At last", tips(house, "solar", room))
    core = house.net["solar"].core
    held = Held(missing.entry.entry_id, missing.entry.signed.to_bytes(), missing.words)
    core.write(lambda tables: tables.rooms.put(bytes.fromhex(room), held, 0))
    invented = [bytes([number]) * 32 for number in range(12)]
    give(house, "solar", "bakery", room, written(house, "solar", room, "Never seen", invented))
    give(house, "solar", "bakery", room, written(house, "solar", room, "Seen", [missing.entry.entry_id]))
    house.come_round(88)
    assert talk(house, "bakery", room) == ["At last", "Seen"]
