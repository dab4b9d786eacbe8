"""Mandates, and collecting monthly statements with pain.008 files. Anna is the treasurer."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.modules.bank.direct_debits import operations as direct_debits
from coopnode.modules.bank.direct_debits.rpc_schemas import (
    CollectStatements,
    GetCollectionPlan,
    GetDirectDebitFile,
    GetMandate,
    GrantMandate,
    RequestMandates,
    RevokeMandate,
)
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.rpc_schemas import MarkStatementPaid
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.billed_orders import MONTH, complete_order
from tests.shop.treasury.treasury_coop import FLOUR, appoint_treasurer, publish_all_accounts, set_policy, write_accounts
from tests.support.bank_files import parse_valid_pain
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.module_hooks import list_obligations
from tests.support.offline_cli import open_offline_cli
from tests.support.rpc import rpc

CREDITOR_ID = "DE98ZZZ09999999999"  # the Bundesbank's test ID
CREDITOR = {"creditor_id": CREDITOR_ID, "name": "Valley Co-op", "iban": "DE02120300000000202051"}
IBANS = {"anna": "NL91ABNA0417164300", "bert": "DE89370400440532013000", "cara": "AT611904300234573201"}


@pytest.fixture
@set_up_once
def transport(net: InMemoryCoop) -> FakeTransport:
    """Anna owes 10.70 and bert 21.40 for January, and have been asked for mandates. Cara is owed money."""
    net.create_coop(*IBANS)
    transport = FakeTransport(net)
    transport.publish_contacts()
    set_policy(net, "central_billing", "yes")
    appoint_treasurer(net, "anna")
    net.run_operation("cara", rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=100_000)
    complete_order(transport, "cara", "anna", 1)
    complete_order(transport, "cara", "bert", 2)
    publish_all_accounts(transport)
    assert transport.execute("anna", rpc(RequestMandates), creditor=CREDITOR) == {"requested_count": 3}
    return transport


def end_month(transport: FakeTransport) -> None:
    transport.net.clock.tick(18 * 24 * 60)  # to February 2


def grant(transport: FakeTransport, name: str, **fields: str) -> Any:
    defaults = {"creditor_id": CREDITOR_ID, "account_holder": name, "iban": IBANS[name]}
    return transport.execute(name, rpc(GrantMandate), **defaults | fields)


def collect(transport: FakeTransport, name: str = "anna", **fields: Any) -> Any:
    return transport.execute(name, rpc(CollectStatements), period=MONTH, **fields)


def get_debits(file: Any) -> dict[str, str]:
    debits = parse_valid_pain(file["xml"]).iter("DrctDbtTxInf")
    return {debit.findtext("DbtrAcct/Id/IBAN"): debit.findtext("InstdAmt") for debit in debits}


def get_statuses(transport: FakeTransport, name: str = "anna") -> dict[str, str]:
    plan = transport.execute(name, rpc(GetCollectionPlan), period=MONTH)
    return {line["member_name"]: line["status"] for line in plan["lines"]}


def test_statements_are_collected_once_and_members_are_notified(transport: FakeTransport) -> None:
    mandate_id = grant(transport, "bert")["mandates"][0]["mandate_id"]
    grant(transport, "cara")
    with pytest.raises(InvalidInputError, match="still open"):
        collect(transport)
    end_month(transport)
    with pytest.raises(InvalidInputError, match="5 to 60 days"):
        collect(transport, date="2027-02-06")
    assert get_statuses(transport) == {"anna": "no_mandate", "bert": "ready"}
    file = collect(transport)
    assert get_debits(file) == {IBANS["bert"]: "21.40"}
    root = parse_valid_pain(file["xml"])
    paths = ("CdtrSchmeId//Othr/Id", "ReqdColltnDt", "MndtId", "DtOfSgntr", "CdtrAcct//IBAN")
    assert [root.findtext(f".//{path}") for path in paths] == [
        CREDITOR_ID,
        "2027-02-07",
        mandate_id,
        "2027-01-15",
        CREDITOR["iban"],
    ]
    (notice,) = transport.execute("bert", rpc(GetMandate))["debits"]
    assert (notice["month"], notice["amount"]["minor"]) == (202701, 2_140)
    assert transport.execute("anna", rpc(GetDirectDebitFile), file_id=file["file_id"]) == file
    with pytest.raises(InvalidInputError, match="nothing to collect"):
        collect(transport)
    grant(transport, "anna")
    assert get_debits(collect(transport)) == {IBANS["anna"]: "10.70"}
    again = [transport.net["bert"].member_id.hex()]
    assert get_debits(collect(transport, again=again, expected_file_count=2)) == {IBANS["bert"]: "21.40"}
    with pytest.raises(InvalidInputError, match="Another file"):
        collect(transport, again=again, expected_file_count=2)


def test_disputed_and_paid_amounts_are_not_collected(transport: FakeTransport) -> None:
    grant(transport, "anna")
    grant(transport, "bert")
    complete_order(transport, "cara", "bert", 5)
    transport.net.clock.tick(61)
    transport.net.run_operation("cara", write_accounts)  # bert does not report it
    end_month(transport)
    transport.execute("anna", rpc(MarkStatementPaid), member=transport.net["anna"].member_id.hex(), period=MONTH)
    assert get_debits(collect(transport)) == {IBANS["bert"]: "21.40"}


def test_revoked_mandate_is_not_used(transport: FakeTransport) -> None:
    grant(transport, "bert")
    transport.execute("bert", rpc(RevokeMandate))
    assert get_statuses(transport)["bert"] == "revoked"
    with pytest.raises(NodeError, match="not given"):
        transport.execute("bert", rpc(RevokeMandate))
    grant(transport, "bert")
    end_month(transport)
    file_id = collect(transport)["file_id"]
    transport.execute("bert", rpc(RevokeMandate))
    assert get_statuses(transport)["bert"] == "debited_then_revoked"
    with pytest.raises(NotFoundError):
        transport.execute("anna", rpc(GetDirectDebitFile), file_id=file_id)


@pytest.mark.on_file  # scans the database files
def test_mandate_is_for_one_creditor_and_only_the_treasurer_has_it(transport: FakeTransport) -> None:
    with pytest.raises(InvalidInputError, match="not requested a mandate for this creditor"):
        grant(transport, "bert", creditor_id="NL97ZZZ123456780001")
    with pytest.raises(InvalidInputError, match="do not support SEPA"):
        grant(transport, "bert", iban="TR330006100519786457841326")
    grant(transport, "bert")
    for name, has_account in (("anna", True), ("cara", False)):
        files = [path for path in transport.net.get_data_dir(name).path.rglob("*") if path.is_file()]
        assert any(IBANS["bert"].encode() in path.read_bytes() for path in files) is has_account
    with pytest.raises(NodeError, match="Only the treasurer"):
        transport.execute("cara", rpc(RequestMandates), creditor=CREDITOR)
    with pytest.raises(InvalidInputError, match="not a valid SEPA creditor ID"):
        transport.execute("anna", rpc(RequestMandates), creditor=CREDITOR | {"creditor_id": "DE97ZZZ09999999999"})
    assert transport.execute("anna", rpc(RequestMandates), creditor=CREDITOR) == {"requested_count": 0}
    transport.execute("anna", rpc(RequestMandates), creditor=CREDITOR | {"creditor_id": "ES23ZZZ47690558N"})
    assert get_statuses(transport)["bert"] == "no_mandate"


def test_request_from_another_member_is_not_shown(transport: FakeTransport) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(reports, "is_treasurer", lambda *_: True)
        transport.execute("cara", rpc(RequestMandates), creditor=CREDITOR | {"name": "Cara's own"})
    assert [item["treasurer_name"] for item in transport.execute("bert", rpc(GetMandate))["mandates"]] == ["anna"]


def test_next_treasurer_learns_what_was_collected(transport: FakeTransport, monkeypatch: pytest.MonkeyPatch) -> None:
    grant(transport, "bert")
    end_month(transport)
    collect(transport)
    terms = {transport.net[name].member_id: [(0, 2**50)] for name in ("anna", "cara")}
    monkeypatch.setattr(reports, "get_treasurer_terms", lambda *_: terms)
    transport.execute("cara", rpc(RequestMandates), creditor=CREDITOR)
    with pytest.raises(InvalidInputError, match="Several treasurers"):
        grant(transport, "bert")
    transport.execute("bert", rpc(RevokeMandate))
    grant(transport, "bert", treasurer=transport.net["cara"].member_id.hex())
    assert (get_statuses(transport)["bert"], get_statuses(transport, "cara")["bert"]) == (
        "debited_then_revoked",
        "debited",
    )


def test_two_treasurers_cannot_debit_the_same_month(transport: FakeTransport, monkeypatch: pytest.MonkeyPatch) -> None:
    net = transport.net
    cara = transport.net["cara"].member_id
    grant(transport, "bert")
    end_month(transport)
    monkeypatch.setattr(
        reports, "get_treasurer_terms", lambda *_: {net["anna"].member_id: [(0, 2**50)], cara: [(0, 2**50)]}
    )
    transport.execute("cara", rpc(RequestMandates), creditor=CREDITOR)
    fields = {"creditor_id": CREDITOR_ID, "account_holder": "bert", "iban": IBANS["bert"], "treasurer": cara.hex()}
    net.run_operation("bert", rpc(RevokeMandate))  # not delivered yet, so anna still collects
    net.run_operation("anna", rpc(CollectStatements), period=MONTH)
    with pytest.raises(InvalidInputError, match="no month is debited twice"):
        net.run_operation("bert", rpc(GrantMandate), **fields)
    transport.execute("bert", rpc(GetMandate))
    transport.execute("bert", rpc(GrantMandate), **fields)
    assert get_statuses(transport, "cara")["bert"] == "debited"


def test_commands(transport: FakeTransport, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    treasurer_id = transport.net["anna"].member_id
    file = tmp_path / "debits.xml"
    monkeypatch.setattr(reports, "get_treasurer_terms", lambda *_: {treasurer_id: [(0, 2**50)]})
    monkeypatch.setattr(direct_debits, "to_month", lambda _: 202702)  # commands use the real clock
    anna = open_offline_cli(transport.net, "anna")
    setup = ("setup", CREDITOR_ID, "--name", "Valley", "--iban", CREDITOR["iban"])
    assert "Asked 3 members" in anna.invoke("direct-debit", *setup).stdout
    assert "I authorize Valley" in anna.invoke("direct-debit", "show").stdout
    anna.run_json("direct-debit", "grant", CREDITOR_ID, "--iban", IBANS["anna"], "--account-holder", "Anna")
    assert "bert, 21.40 EUR: No mandate" in anna.invoke("direct-debit", "collect", str(file), MONTH).stdout
    assert get_debits({"xml": file.read_text()}) == {IBANS["anna"]: "10.70"}
    file_id = anna.run_json("direct-debit", "list", MONTH)["files"][0]["file_id"]
    assert file_id in anna.invoke("direct-debit", "list", MONTH).stdout
    assert anna.run_json("direct-debit", "export", str(file), file_id)["debit_count"] == 1
    assert "10.70 EUR" in anna.invoke("direct-debit", "show").stdout
    assert "revoked" in anna.invoke("direct-debit", "revoke").stdout


def test_new_thread_does_not_hide_earlier_debits(transport: FakeTransport) -> None:
    grant(transport, "bert")
    end_month(transport)
    collect(transport)
    with pytest.MonkeyPatch.context() as patch:  # as after a restore from an older backup
        patch.setattr(direct_debits, "load_mandate", lambda *_: None)
        transport.execute("anna", rpc(RequestMandates), creditor=CREDITOR)
    assert len(grant(transport, "bert")["debits"]) == 1
    assert get_statuses(transport)["bert"] == "debited"


def test_mandate_is_an_obligation_for_both_sides_until_it_is_revoked(transport: FakeTransport) -> None:
    contexts = [transport.net[name].context for name in IBANS]
    mandate = ["Direct debit mandates: 1"]
    grant(transport, "bert")
    assert [list_obligations(context, "bank") for context in contexts] == [mandate, mandate, []]
    transport.execute("bert", rpc(RevokeMandate))
    assert [list_obligations(context, "bank") for context in contexts] == [[], [], []]
