"""An admission by vote, from the command line to the dashboard."""

from __future__ import annotations

import pytest

from tests.support.dashboard import get_tasks
from tests.support.liveness import get_report
from tests.support.members import InMemoryCoop
from tests.support.network_runner import NetworkCliRunner, create_cli_runners
from tests.support.voting import advance_time, run_poll

NAMES = ("anna", "bert", "carl")
YES = dict.fromkeys(NAMES, "yes")


@pytest.fixture
def members(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> dict[str, NetworkCliRunner]:
    return dict(zip(NAMES, create_cli_runners(net, monkeypatch, *NAMES), strict=True))


def submit_application(net: InMemoryCoop, name: str) -> None:
    """Add an applicant who is not admitted automatically."""
    net.create_member(name)
    net.join(name, net.create_invitation("anna"))
    advance_time(net, 2)


def test_admission_by_vote_with_attestations(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, _ = members.values()
    assert anna.run_ok("coop", "applications") == "0 applications.\n"
    assert "Unknown criterion" in anna.run_failing("coop", "attest", "bert", "local")
    for name, value in (("criterion_local", "Is it near?"), ("attesters", 1), ("admission", "vote")):
        run_poll(net, YES, effect={"kind": "set_parameter", "name": name, "value": value})
    submit_application(net, "dora")
    assert get_tasks(net["anna"].context)["Applicants"] == 1
    output = anna.run_ok("coop", "applications")
    assert "dora" in output
    assert "local" in output
    assert "--admit" in output
    assert "You cannot attest for yourself" in anna.run_failing(
        "coop", "attest", anna.run_json("status")["member"], "local"
    )
    assert "Adopted criteria: local" in anna.run_failing("coop", "attest", "dora", "fresh")
    confirmation = bert.run_ok("coop", "attest", "dora", "local", "--reason", "I know the place")
    assert confirmation.startswith("Attested for dora until ")
    assert confirmation.endswith(": Is it near?\n")
    advance_time(net, 2)
    assert anna.run_json("coop", "applications")["applications"][0]["unmet_criteria"] == []
    poll = anna.run_ok("vote", "propose", "Admit Dora", "--admit", "dora", "--closes", "3s").splitlines()[-1]
    advance_time(net, 1)
    for member in members.values():
        member.run_ok("vote", "cast", poll, "yes")
    advance_time(net)
    assert anna.run_ok("coop", "applications") == "0 applications.\n"
    assert [entry["criteria"] for entry in anna.run_json("coop", "roster")["members"]][-1] == ["local"]
    assert "Applicants" not in get_tasks(net["anna"].context)
    assert "Revoked your attestation for" in bert.run_ok(
        "coop", "attest", net["dora"].member_id.hex(), "local", "--until", "0"
    )


def set_admission(net: InMemoryCoop, value: str) -> None:
    run_poll(net, YES, effect={"kind": "set_parameter", "name": "admission", "value": value})
    advance_time(net, 2)


def test_rejected_applicant_stays_out_when_invitations_suffice_again(
    net: InMemoryCoop, members: dict[str, NetworkCliRunner]
) -> None:
    anna = members["anna"]
    set_admission(net, "vote")
    for name in ("dora", "emil"):
        submit_application(net, name)
    poll = anna.run_ok("vote", "propose", "Admit Dora", "--admit", "dora", "--closes", "3s").splitlines()[-1]
    advance_time(net, 1)
    for member in members.values():
        member.run_ok("vote", "cast", poll, "no")
    advance_time(net)
    assert [row["name"] for row in anna.run_json("coop", "applications")["applications"]] == ["emil"]
    for name, code in (("dora", "admission_rejected"), ("emil", "admission_vote")):
        net.fetch_blocks(name, "anna")
        assert [finding.code for finding in get_report(net, name, connected=()).findings] == [code]

    set_admission(net, "invitation")
    assert {row["name"] for row in anna.run_json("coop", "roster")["members"]} == {*NAMES, "emil"}


def test_proposal_to_admit_by_invitation_names_waiting_applicants(
    net: InMemoryCoop, members: dict[str, NetworkCliRunner]
) -> None:
    anna, bert, _ = members.values()
    set_admission(net, "vote")
    submit_application(net, "dora")
    poll = anna.run_ok("vote", "propose", "Open up", "--set", "admission=invitation", "--closes", "1h").splitlines()[-1]
    advance_time(net, 1)
    assert "also admits the applicant 'dora'" in bert.run_ok("vote", "show", poll)
