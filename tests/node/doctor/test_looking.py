"""What the doctor says of each thing that may be wrong: one sentence, and what to do next."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from coopnode import desk, keystore
from coopnode.album import Album, place
from coopnode.doctor.finding import Finding, State
from coopnode.doctor.looking import look
from coopnode.doctor.mending import mend
from coopnode.folder import Folder
from tests.node.scenes import Clock, Net, chance, world_of
from tests.node.test_album import drawn


@pytest.fixture
def folder(net: Net) -> Folder:
    """A node that has published, and does not run."""
    net.found("anna", "bert")
    net.put("anna", {"bread": "Rye bread"})
    net.stop("anna")
    return net.folder("anna")


def findings(folder: Folder, clock: Clock, passphrase: str | None = None) -> list[Finding]:
    return list(look(folder, world_of(clock, "doctor"), passphrase, None).findings)


def wrong(folder: Folder, clock: Clock, passphrase: str | None = None) -> Finding:
    """Return the one thing that is wrong, which comes with what to do."""
    (found,) = [one for one in findings(folder, clock, passphrase) if one.state is State.WRONG]
    assert found.text.endswith(".")
    return found


def test_nothing_is_wrong_with_a_healthy_node_and_nothing_is_changed(net: Net, folder: Folder) -> None:
    before = {path.name: path.read_bytes() for path in folder.path.iterdir() if path.is_file()}
    assert {one.state for one in findings(folder, net.clock)} == {State.GOOD}
    after = {path.name: path.read_bytes() for path in folder.path.iterdir() if path.is_file()}
    assert {name: after[name] for name in before} == before


def test_a_key_file_that_others_can_read_is_named(net: Net, folder: Folder) -> None:
    folder.keys.chmod(0o644)
    assert {one.state for one in findings(folder, net.clock)} == {State.GOOD}, "nobody else gets into the folder"
    folder.path.chmod(0o755)
    found = wrong(folder, net.clock)
    assert found.text == "Other accounts of this machine can read the key file."
    assert f"chmod 700 {folder.path}" in found.advice


@pytest.mark.on_file
def test_a_node_that_runs_can_be_looked_at(net: Net) -> None:
    net.found("anna")
    assert {one.state for one in findings(net.folder("anna"), net.clock)} == {State.GOOD}
    net.put("anna", {"bread": "Rye bread"})
    assert net["anna"].titles() == {"bread": "Rye bread"}


def test_pictures_that_are_missing_or_damaged_are_named_with_their_articles(net: Net, folder: Folder) -> None:
    album = Album(folder.pictures)
    name = album.add_own(drawn())
    net.start("anna")
    lamp = {"title": "Lamp", "pictures": [name]}
    net.do("anna", desk.stock.add, sku="lamp", listing=lamp)
    net.stop("anna")
    (found,) = [one for one in findings(folder, net.clock) if one.about == "pictures"]
    assert (found.state, found.text) == (
        State.GOOD,
        "Own pictures: 1, 0.0 MB. Others' pictures that are kept: 0, 0.0 MB.",
    )
    place(folder.pictures / "own", name.hex()).write_bytes(b"rot")
    assert wrong(folder, net.clock).text == "Own pictures that are damaged: 1."
    place(folder.pictures / "own", name.hex()).unlink()
    missing = wrong(folder, net.clock)
    assert missing.text == "Articles whose pictures are not here: 1 (lamp)."
    assert "Choose the picture again" in missing.advice


def test_the_disk_is_almost_full(net: Net, folder: Folder, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Folder, "free_bytes", lambda _: 3_000_000)
    found = wrong(folder, net.clock)
    assert found.text == "The disk has room for only 3 MB more."
    assert "the node then goes on by itself" in found.advice


def test_the_folder_is_read_only(net: Net, folder: Folder, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("os.access", lambda *_: False)
    found = wrong(folder, net.clock)  # and the database is looked at all the same
    assert "Nothing can be written" in found.text
    assert "mounted read-only" in found.advice


def test_the_key_file_is_damaged_or_gone(net: Net, folder: Folder) -> None:
    folder.keys.write_bytes(folder.keys.read_bytes()[:50])
    found = wrong(folder, net.clock)
    assert "keys.json is damaged. Put your backup of it in its place." in found.text
    assert not found.mends
    folder.keys.unlink()
    assert "is gone" in wrong(folder, net.clock).text


def test_sealed_keys_are_opened_with_their_passphrase(net: Net, folder: Folder) -> None:
    keystore.save(folder.keys, keystore.load(folder.keys, None), "open sesame", chance("sealing"))
    assert {one.state for one in findings(folder, net.clock)} == {State.GOOD}
    assert {one.state for one in findings(folder, net.clock, "open sesame")} == {State.GOOD}
    assert "passphrase is wrong" in wrong(folder, net.clock, "open").text


def test_the_settings_are_wrong(net: Net, folder: Folder) -> None:
    folder.config.write_text("port = 'x'")
    assert "config.toml" in wrong(folder, net.clock).advice


def test_the_database_is_gone(net: Net, folder: Folder) -> None:
    folder.database.unlink()
    assert "coopnode coop join INVITATION" in wrong(folder, net.clock).advice
    folder.high_water.unlink()
    states = {one.state for one in findings(folder, net.clock)}
    assert states == {State.GOOD, State.NOTE}, "a node that never ran has none"


def test_the_database_comes_from_a_backup(net: Net, folder: Folder, tmp_path: Path) -> None:
    shutil.copy(folder.database, tmp_path / "old.db")
    net.start("anna")
    net.meet("anna")
    net.clock.tick()
    net.put("anna", {"bread": "Better bread"})
    net.stop("anna")
    shutil.copy(tmp_path / "old.db", folder.database)
    (found,) = [one for one in findings(folder, net.clock) if one.state is State.NOTE]
    assert "comes from a backup" in found.text


def test_the_clock_is_behind(net: Net, folder: Folder) -> None:
    found = wrong(folder, Clock(net.clock.now_us - 7_200_000_000))
    assert found.text == "The clock of this machine is 2.0 hours behind the last thing that this node has heard."


def test_the_index_is_damaged(net: Net, folder: Folder) -> None:
    (folder.index / "tantivy").mkdir(parents=True)
    (folder.index / "format").write_text("another")
    found = wrong(folder, net.clock)
    assert found.mends
    looked = look(folder, world_of(net.clock, "doctor"), None, None)
    assert mend(folder, looked, world_of(net.clock, "doctor")).aside is None
    assert not folder.index.exists()


def test_a_large_database_is_not_looked_at_for_ever(net: Net, folder: Folder) -> None:
    world = world_of(net.clock, "doctor")
    (found,) = [one for one in look(folder, world, None, -1).findings if one.state is State.NOTE]
    assert "coopnode doctor --long" in found.advice
