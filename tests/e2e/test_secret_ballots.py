"""A secret fee vote and a secret election on seven node processes, with one trustee killed and one lying."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.shop_process import ShopProcess
from tests.support import lying_trustee
from tests.support.belenios import assert_belenios_accepts
from tests.support.secret_coop import start_teller_coop, wait_for_state

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(900)]
NAMES = ("anna", "bert", "carl", "dora", "emil", "fred", "gina")


@pytest.fixture
def shops(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[list[ShopProcess]]:
    """Yield seven tellers. Fred deals a false share in numeric polls and decrypts falsely in approval polls."""
    nodes = [ShopProcess.create(tmp_path, name) for name in NAMES]
    monkeypatch.setenv(lying_trustee.LIES_VARIABLE, "number:deal,approval:decrypt")
    nodes[5].module = lying_trustee.__name__
    try:
        start_teller_coop(nodes)
        yield nodes
    finally:
        for node in nodes:
            node.kill()


def test_secret_votes_survive_a_killed_and_a_lying_trustee(shops: list[ShopProcess], tmp_path: Path) -> None:
    anna, *_, gina = shops
    options = ("--closes", "90s")
    fee = anna.cli_json("vote", "propose", "Our fee", "--median", "fee", "--secret", *options)["id"]
    candidates = ("--candidate", "anna", "--candidate", "bert")
    election = anna.cli_json("vote", "propose", "Our board", "--elect", "board", *candidates, *options)["id"]
    secrecy = wait_for_state(shops, fee, "open")["secrecy"]
    assert (secrecy["threshold"], secrecy["trustees"]) == (4, [name for name in NAMES if name != "fred"])
    secrecy = wait_for_state(shops, election, "open")["secrecy"]
    assert (secrecy["threshold"], secrecy["trustees"]) == (4, list(NAMES))

    gina.kill()
    survivors = shops[:6]
    fees = (10, 30, 45, 60, 100, "abstain")
    approvals: tuple[object, ...] = ([0], [0], [0, 1], [0], [], "abstain")
    for shop, fee_bp, approved in zip(survivors, fees, approvals, strict=True):
        shop.rpc("vote.cast", proposal=fee, choice=fee_bp)
        shop.rpc("vote.cast", proposal=election, choice=approved)
    assert wait_for_state(survivors, fee, "enacted")["tally"]["chosen"] == [45]
    view = wait_for_state(survivors, election, "enacted")
    assert (view["tally"]["chosen"], view["tally"]["rounds"][0][3], view["ballots"]) == (["anna"], [4, 1], [])
    assert "fred sent a false message and is excluded" in " ".join(anna.cli("minutes").split())

    # Gina has none of the ballots or decryptions, so her node fetches them for the export and the audit.
    gina.start()
    for poll in (fee, election):
        wait_for_state([gina], poll, "enacted")
        for shop in (anna, gina):
            export = shop.cli_json("vote", "export", poll, "--dir", str(tmp_path / f"{poll} at {shop.home.name}"))
            assert_belenios_accepts(Path(export["path"]).read_bytes())
    assert gina.rpc("minutes.verify")["text"].endswith("2 counts recomputed; no faults found.")
    for shop in shops:
        assert shop.query_count("SELECT count(*) FROM meta WHERE name = 'trustee_secrets'") == 0
