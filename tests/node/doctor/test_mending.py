"""Damaged databases: found, mended from what is left and from a peer, and nothing thrown away."""

from __future__ import annotations

import sqlite3
from pathlib import Path

import pytest

from coopnode.doctor.finding import State
from coopnode.doctor.mending import mend
from coopnode.errors import NodeError
from coopnode.folder import Folder
from coopnode.highwater import load
from coopnode.store import StoreError
from tests.node.scenes import Net, open_shop, world_of
from tests.trust.disks import SPOILT, WAYS, Chance, Scene, look_at, try_once

pytestmark = pytest.mark.on_file


@pytest.fixture(scope="module")
def scene(tmp_path_factory: pytest.TempPathFactory) -> Scene:
    return Scene.make(tmp_path_factory.mktemp("disks") / "scene")


@pytest.fixture
def folder(scene: Scene, tmp_path: Path) -> Folder:
    return scene.copy(tmp_path / "copy")


def run_sql(folder: Folder, *statements: str) -> None:
    with sqlite3.connect(folder.database) as database:
        for one in statements:
            database.execute(one)
    database.close()


@pytest.mark.parametrize("way", WAYS)
def test_what_was_acknowledged_is_there_again(scene: Scene, tmp_path: Path, way: str) -> None:
    assert {try_once(scene, tmp_path / str(seed), way, seed) for seed in range(3)} <= {"mended", "harmless"}


def test_without_mending_it_is_not(scene: Scene, tmp_path: Path) -> None:
    """The twin: what the tests above would show if the doctor did nothing."""
    assert try_once(scene, tmp_path / "copy", "cut", 0, mends=False) not in ("mended", "harmless")


def test_a_healthy_folder_is_left_alone(scene: Scene, folder: Folder) -> None:
    before = folder.database.read_bytes()
    looked = look_at(folder, scene.clock)
    assert looked.is_healthy, looked.findings
    assert mend(folder, looked, world_of(scene.clock, "doctor")).done == ()
    assert folder.database.read_bytes() == before


@pytest.mark.parametrize(
    ("about", "statement"),
    [
        ("words", "UPDATE letter SET data = CAST(substr(data, 1, 70) || x'00' || substr(data, 72) AS BLOB)"),
        ("words", "UPDATE letter SET private = CAST(substr(private, 1, 20) || x'00' AS BLOB)"),
        ("words", "UPDATE item SET data = CAST(x'00' || substr(data, 2) AS BLOB) WHERE kind = 'heads'"),
        ("minutes", "UPDATE page SET data = CAST(substr(data, 1, 200) AS BLOB) WHERE slot = 1"),
        ("catalogues", "UPDATE chunk_entries SET entries = CAST(x'00' || substr(entries, 2) AS BLOB)"),
        ("catalogues", "DELETE FROM chunk_body"),
    ],
)
def test_what_sqlite_takes_for_whole_is_found_by_signatures_and_hashes(
    scene: Scene, folder: Folder, about: str, statement: str
) -> None:
    run_sql(folder, statement)
    looked = look_at(folder, scene.clock)
    wrong = [one for one in looked.findings if one.state is State.WRONG]
    assert about in {one.about for one in wrong}
    assert all(one.mends and "coopnode doctor --repair" in one.advice for one in wrong)
    mended = mend(folder, looked, world_of(scene.clock, "doctor"))
    assert mended.aside is not None
    assert (mended.aside / folder.database.name).exists(), "the damaged database may hold the only copy"
    assert look_at(folder, scene.clock).is_healthy


def test_the_own_catalogue_comes_back_without_any_peer(tmp_path: Path) -> None:
    """Of a damaged chunk only the damaged records are lost; nobody else has ever had the others."""
    net = Net(tmp_path)
    net.found("anna")
    net.put("anna", {"a": "Apples", "b": "Bread"})
    before = net["anna"].version
    net.stop("anna")
    folder = net.folder("anna")
    run_sql(folder, "UPDATE chunk SET hash = x'00'")
    looked = look_at(folder, net.clock)
    assert "Your own is among them" in " ".join(one.text for one in looked.findings)
    mend(folder, looked, world_of(net.clock, "doctor"))
    net.clock.tick()
    net.start("anna")
    net.look("anna")
    assert net["anna"].titles() == {"a": "Apples", "b": "Bread"}
    assert net["anna"].version > before, "no version is used twice"
    net.close()


def test_a_mark_that_is_gone_is_no_reason_to_publish_blindly(scene: Scene, folder: Folder) -> None:
    folder.high_water.write_text("{")
    looked = look_at(folder, scene.clock)
    (found,) = [one for one in looked.findings if one.about == "mark"]
    assert found.state is State.NOTE
    assert "Start the node" in found.advice
    run_sql(folder, "DELETE FROM chunk_body")
    mend(folder, look_at(folder, scene.clock), world_of(scene.clock, "doctor"))
    assert load(folder.high_water) is not None
    shop = open_shop(folder, scene.clock, "again")
    assert shop.phase.value != "ready"
    shop.close()


def test_a_database_of_a_newer_version_is_left_alone(scene: Scene, folder: Folder) -> None:
    run_sql(
        folder,
        "INSERT INTO _sqlite_migrations (migration_set, name, applied_at) VALUES ('coopnode', 'm999', '2099')",
    )
    looked = look_at(folder, scene.clock)
    (wrong,) = [one for one in looked.findings if one.state is State.WRONG]
    assert "newer version of coopnode" in wrong.text
    assert not wrong.mends
    assert mend(folder, looked, world_of(scene.clock, "doctor")).done == ()


def test_without_keys_or_room_everything_stays_as_it_was(
    scene: Scene, folder: Folder, monkeypatch: pytest.MonkeyPatch
) -> None:
    run_sql(folder, "DELETE FROM chunk_body")
    before, looked = folder.database.read_bytes(), look_at(folder, scene.clock)
    monkeypatch.setattr(Folder, "free_bytes", lambda _: 1_000)
    with pytest.raises(NodeError, match="needs room for"):
        mend(folder, looked, world_of(scene.clock, "doctor"))
    folder.keys.write_text("{")
    with pytest.raises(NodeError, match="key file"):
        mend(folder, look_at(folder, scene.clock), world_of(scene.clock, "doctor"))
    assert folder.database.read_bytes() == before


def test_a_database_of_which_nothing_is_left_is_begun_anew(scene: Scene, tmp_path: Path) -> None:
    copy = tmp_path / "copy"
    folder = scene.copy(copy)
    folder.database.write_bytes(Chance(1).randbytes(50_000))
    looked = look_at(folder, scene.clock)
    assert "cannot be read at all" in " ".join(one.text for one in looked.findings)
    done = mend(folder, looked, world_of(scene.clock, "doctor")).done
    assert "a new one begins" in done[0]
    assert "coopnode coop join INVITATION" in " ".join(done)
    market = scene.opened(copy)
    assert market.net[SPOILT].titles() == scene.before[SPOILT]["articles"][0], "the buyer has had all articles"
    market.net.close()


def test_a_database_that_cannot_be_opened_says_what_to_do(folder: Folder, scene: Scene) -> None:
    folder.database.write_bytes(b"no database at all" * 1_000)
    with pytest.raises(StoreError, match="coopnode doctor --repair"):
        open_shop(folder, scene.clock, "spoilt")
