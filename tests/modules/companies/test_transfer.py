"""The spend overview and invoices of a company, before and after it moves to another node."""

from __future__ import annotations

import csv
import io
import zipfile
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC
from functools import partial
from pathlib import Path

import msgspec
import pypdf
import pytest

from coopnode.common.errors import NodeError
from coopnode.modules.companies import registration, spend, transfer
from coopnode.modules.companies.tables import CompanyTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.orders import loading
from coopnode.shop.orders.operations import load_order
from tests.modules.companies.company_environment import ABE, ADMIN, RITA, CompanyEnvironment, create_company_environment
from tests.support.companies import get_user

PASSPHRASE = "otter marmalade vaults quietly"


@pytest.fixture
def env(tmp_path: Path) -> Iterator[CompanyEnvironment]:
    environment = create_company_environment(tmp_path, others=("carl",))
    yield environment
    environment.shop.net.close()


def read_reports(env: CompanyEnvironment) -> tuple[list[spend.SpendSummary], str, dict[str, bytes]]:
    def read(tx: Transaction, context: NodeContext) -> tuple[list[spend.SpendSummary], str, dict[str, bytes]]:
        orders = spend.list_period_orders(tx, CatalogReader(tx, context), env.company.account_id, UTC)
        with zipfile.ZipFile(io.BytesIO(spend.build_invoice_zip(tx, orders))) as archive:
            files = {name.partition("/")[2]: archive.read(name) for name in archive.namelist()}
        return spend.summarize_spend(orders, UTC), spend.build_csv(tx, orders, UTC), files

    return env.call(read)


def test_company_moves_with_its_key_history_and_invoices(env: CompanyEnvironment) -> None:
    for name in ("Bar", "Kitchen"):
        env.call(lambda tx, _context, center: registration.save_cost_center(tx, env.company.account_id, center), name)
    env.buy_flour(RITA, 4, cost_center="Kitchen", purchase_order_number="4500012")
    env.shop.send_event("anna", env.list_sales()[0]["id"], "invoice")
    env.buy_flour(ADMIN, 6, cost_center="Bar")
    env.buy_flour(ADMIN, 2, cost_center="Bar")
    env.shop.send_event("anna", next(row["id"] for row in env.list_sales() if row["total"]["minor"] == 500), "cancel")
    env.buy_flour(RITA, 9, cost_center="Bar")  # stays pending

    (summary,), table, files = before = read_reports(env)
    assert (summary.order_count, summary.by_cost_center) == (2, [("Bar", 1_500), ("Kitchen", 1_000)])
    assert [minor for _name, minor in summary.by_seller + summary.by_month] == [2_500, 2_500]
    rows = [(row["net"], row["tax"], row["total"]) for row in csv.DictReader(io.StringIO(table))]
    assert rows == [("9.35", "0.65", "10.00"), ("14.02", "0.98", "15.00")]  # 7 % included
    cii, pdf, ubl = (files[name] for name in sorted(files))
    assert b"<ram:BuyerOrderReferencedDocument><ram:IssuerAssignedID>4500012<" in b"".join(cii.split())
    assert b"<cac:OrderReference><cbc:ID>4500012<" in b"".join(ubl.split())
    assert "4500012" in pypdf.PdfReader(io.BytesIO(pdf)).pages[0].extract_text()

    with pytest.raises(NodeError, match="role 'Administrator'"):
        env.call(transfer.export_company, env.user_ids[ABE])
    data = env.call(transfer.export_company, env.user_ids[ADMIN])
    environment = env.shop.net["bert"].context.env
    with pytest.raises(NodeError, match="too easy to guess"):
        transfer.encrypt_archive(environment, data, "password1234")
    file = transfer.encrypt_archive(environment, data, PASSPHRASE)
    assert b"Harbor" not in file
    for broken, passphrase in ((file, "wrong"), (file[:-1], PASSPHRASE), (file[:30], PASSPHRASE), (b"PK", PASSPHRASE)):
        with pytest.raises(NodeError, match=r"passphrase is wrong|not an export"):
            transfer.decrypt_archive(broken, passphrase)
    archive = transfer.decrypt_archive(file, PASSPHRASE)

    moved = replace(env, home="carl")
    moved.user_ids = {email: moved.call(get_user, email).user_id for email in (ADMIN, RITA)}
    for _ in range(2):  # a second import changes nothing
        moved.company = moved.act(transfer.import_company, moved.user_ids[ADMIN], archive)
        assert read_reports(moved) == before
    assert moved.company.home_sequence > env.company.home_sequence
    with pytest.raises(NodeError, match="already has an account"):
        moved.act(transfer.import_company, moved.user_ids[RITA], archive)
    (invitation,) = moved.call(lambda tx, _context: tx.table(CompanyTable).list_invitations(RITA))
    assert invitation.order_limit_minor == 1_000
    purchases = moved.call(lambda tx, _context: tx.table(CompanyTable).list_purchases(moved.company.account_id))
    assert [row.status for row in purchases] == ["withdrawn", "ordered", "ordered", "ordered"]

    assert moved.buy_flour(ADMIN, 1, cost_center="Bar").purchase_order_number == "PO-00005"
    thread_id = bytes.fromhex(next(row["id"] for row in env.list_sales() if row["total"]["minor"] == 250))

    def identify(tx: Transaction, context: NodeContext) -> bytes | None:
        return loading.get_customer_id(context, load_order(tx, thread_id))

    assert replace(env, home="anna").call(identify) == env.company.customer_id


def test_second_import_adds_later_purchases_and_keeps_invoices(env: CompanyEnvironment) -> None:
    def move(*, with_invoices: bool) -> None:
        data = env.call(partial(transfer.export_company, with_invoices=with_invoices), env.user_ids[ADMIN])
        archive = msgspec.msgpack.decode(data, type=transfer.CompanyArchive)
        moved.company = moved.act(transfer.import_company, moved.user_ids[ADMIN], archive)

    moved = replace(env, home="carl")
    moved.user_ids = {ADMIN: moved.call(get_user, ADMIN).user_id}
    env.buy_flour(RITA, 1)
    env.shop.send_event("anna", env.list_sales()[0]["id"], "invoice")
    pending = env.buy_flour(RITA, 8)
    move(with_invoices=True)
    env.decide(ABE, pending)
    assert env.buy_flour(RITA, 2).number == moved.buy_flour(ADMIN, 4).number == 3
    for _ in range(2):
        move(with_invoices=False)
        _summaries, table, files = read_reports(moved)
        assert [row["total"] for row in csv.DictReader(io.StringIO(table))] == ["2.50", "20.00", "10.00", "5.00"]
        assert len(files) == 3


def test_file_that_would_be_expensive_to_use_is_refused(
    env: CompanyEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    env.buy_flour(ADMIN, 4)
    env.shop.send_event("anna", env.list_sales()[0]["id"], "invoice")
    fields = msgspec.msgpack.decode(env.call(transfer.export_company, env.user_ids[ADMIN]))
    ((order, documents),) = fields["orders"]
    huge_order = order | {"lines": [order["lines"][0] | {"quantity": "1e999999999"}]}
    for change in (
        {"orders": [(huge_order, documents)]},
        {"orders": fields["orders"] * 2},
        {"users": fields["users"] * 201},
        {"unknown": [0] * transfer.MAX_ARCHIVE_VALUES},
        {"suppliers": [b"x"] * transfer.MAX_PART_VALUES},
        {"orders": [[fields["orders"][0][0], {"invoice.pdf": bytes(transfer.MAX_PART_BYTES)}]]},
    ):
        file = transfer.encrypt_archive(
            env.shop.net["bert"].context.env, msgspec.msgpack.encode(fields | change), PASSPHRASE
        )
        with pytest.raises(NodeError, match="too many entries"):
            transfer.decrypt_archive(file, PASSPHRASE)
    monkeypatch.setattr(spend, "MAX_ZIP_BYTES", 5_000)
    with pytest.raises(NodeError, match="too many invoices"):
        read_reports(env)


def test_history_that_cannot_be_imported_is_not_exported(
    env: CompanyEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    for _ in range(5):
        env.buy_flour(ADMIN, 1)
    monkeypatch.setattr(transfer, "MAX_ARCHIVE_VALUES", 200)
    context = env.shop.net["bert"].context
    user_id = env.user_ids[ADMIN]
    with pytest.raises(NodeError, match="history is too long"):
        context.database.read(transfer.export_company, context, user_id)
    data = context.database.read(transfer.export_company, context, user_id, with_history=False)
    archive = transfer.decrypt_archive(transfer.encrypt_archive(context.env, data, PASSPHRASE), PASSPHRASE)
    assert (archive.orders, {user.email for user in archive.users}) == ([], set(env.user_ids))
