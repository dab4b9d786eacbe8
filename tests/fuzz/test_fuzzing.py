"""A short fuzzing run of every target, with its corpus and a few new inputs."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.protocol import encoding
from tests.fuzz import runner
from tests.fuzz.protocol_targets import FuzzCase, FuzzTarget, accept_all_signatures
from tests.fuzz.runner import FUZZ_TARGETS, FuzzStats


def list_crashes(stats: FuzzStats) -> list[str]:
    """Return the failures other than slowness, which depends on machine load."""
    return [f"{failure.description} {failure.case}" for kind, failure in stats.failures.items() if kind != "slow"]


@pytest.mark.parametrize("name", FUZZ_TARGETS)
def test_target_parses_or_rejects_every_input(name: str) -> None:
    stats = runner.fuzz_target(name, 1, seed=1, max_inputs=len(FUZZ_TARGETS[name].seeds()) + 100)
    assert stats.inputs > 16
    assert list_crashes(stats) == []


def test_corpus_is_small_and_matches_targets() -> None:
    files = list(runner.CORPUS.iterdir())
    assert {path.stem for path in files} <= {runner.get_corpus_stem(name) for name in FUZZ_TARGETS}
    assert 0 < sum(path.stat().st_size for path in files) < 400_000


def test_leaked_library_exception_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    """Mutation test: the decoder lets msgpack's exceptions escape."""
    import msgpack

    monkeypatch.setattr(encoding, "unpack", lambda data: msgpack.unpackb(data, strict_map_key=False))
    stats = runner.fuzz_target("statement", 60, seed=1, max_inputs=3_000)
    assert any("UnicodeDecodeError" in failure or "ExtraData" in failure for failure in list_crashes(stats))
    crash, memory = runner.summarize([stats])
    assert (crash.is_held, memory.is_held) == (False, True)
    assert "statement" in crash.failures[0]


def test_infinite_loop_is_interrupted(monkeypatch: pytest.MonkeyPatch) -> None:
    def read(_: FuzzCase) -> None:
        while True:
            pass

    monkeypatch.setattr(runner, "HUNG_S", 0.1)
    monkeypatch.setitem(FUZZ_TARGETS, "endless", FuzzTarget("endless", lambda: [{"data": b"a"}], read))
    stats = runner.fuzz_target("endless", 0, seed=1, max_inputs=1)
    assert any(failure.startswith("ParserHangError") for failure in list_crashes(stats))


def test_saved_corpus_respects_size_limit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runner, "CORPUS", tmp_path / "corpus")
    stats = runner.fuzz_target("head", 60, seed=1, max_inputs=500)
    runner.save_corpus([stats], max_bytes=2_000)
    (path,) = runner.CORPUS.iterdir()
    assert 500 < path.stat().st_size <= 2_000
    assert len(runner.load_corpus("head")) > 3


def test_signature_verification_is_restored() -> None:
    from coopnode.protocol.crypto import keys

    strict = keys.verify_signature
    with accept_all_signatures():
        assert keys.verify_signature is not strict
    assert keys.verify_signature is strict
