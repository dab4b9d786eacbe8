"""After losing the machine and all backups, a member recovers with the recovery sheet, without a vote."""

from __future__ import annotations

import re
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.e2e.shop_process import ShopProcess, create_coop, wait_for_sync, wait_until
from tests.support.cli_runner import NodeCli

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240)]
INIT = ("init", "--name", "anna", "--port", "0")


def test_recovery_key_from_sheet_restores_member(start_shop: Callable[[str], ShopProcess], tmp_path: Path) -> None:
    sheet = tmp_path / "sheet.html"
    next_sheet = tmp_path / "next.html"
    operator = NodeCli(tmp_path / "desktop")
    operator.invoke(*INIT, "--sheet", str(sheet))
    anna = ShopProcess(operator.home)
    others = [start_shop(name) for name in ("bert", "cora")]
    anna.write_settings(discovery="false")
    try:
        anna.start()
        create_coop([*others, anna])
        anna.rpc("stock.add", sku="1", listing={"title": "Bread"})
        wait_for_sync([anna, *others])
        member = anna.rpc("status")["member"]
        wait_until(lambda: anna.rpc("status")["backup"]["newest_copy_ms"], "a backup")
        anna.kill()
        shutil.rmtree(anna.home)

        sheet_html = sheet.read_text("utf-8")
        (key,) = re.findall(r'class="key">([^<]+)<', sheet_html)
        assert f"recover --from INVITATION --member {member}" in sheet_html
        operator.invoke(*INIT, "--name", "Placeholder")
        anna.write_settings(discovery="false")
        invitation = others[0].rpc("coop.invite")["invitation"]
        recover = "recover", "--from", invitation, "--member", member, "--sheet", str(next_sheet)
        assert "keep a backup of your whole shop" in operator.run_failing(*recover, stdin=f"{key}\n")
        result = operator.invoke(*recover, "--without-backup", stdin=f"{key}\n")
        assert "own site's orders and their invoices" in result.stdout
        assert "Next: `coopnode run`" in result.stdout, result.output
        anna.start()
        wait_until(lambda: anna.rpc("status")["publication"]["state"] == "ready", "the new node to be ready to publish")
        anna.rpc("stock.add", sku="2", listing={"title": "Rolls"})
        assert [listing["sku"] for listing in anna.rpc("stock.list")["listings"]] == ["1", "2"]
        assert anna.rpc("status")["member"] == member
        assert anna.rpc("status")["name"] != "Placeholder"
        wait_for_sync([anna, *others])
        (new_key,) = re.findall(r'class="key">([^<]+)<', next_sheet.read_text("utf-8"))
        assert anna.rpc("key.recovery_sheet", recovery_key=new_key)["member"] == member
    finally:
        anna.kill()
