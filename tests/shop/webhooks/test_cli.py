"""Tests for `coopnode token` and `coopnode webhook`, which work without a running node."""

from __future__ import annotations

import re
from pathlib import Path

from tests.support.cli_runner import NodeCli


def test_tokens_and_webhooks_are_managed(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    added = member.invoke("token", "add", "till", "--role", "catalog", "--scope", "orders:read", "--expires-days", "9")
    assert re.fullmatch("coopnode_[0-9a-f]{64}\n", added.stdout), "only the token, so that a script can capture it"
    assert "products:read products:write stock:read stock:write orders:read" in member.invoke("token", "list").stdout
    assert "is in use" in member.run_failing("token", "add", "till", "--scope", "stock:read")
    assert "at least one scope" in member.run_failing("token", "add", "other")
    assert "'users:write' is unknown" in member.run_failing("token", "add", "other", "--scope", "users:write")
    assert member.run_json("token", "revoke", "till") == {"tokens": []}
    assert "no API token named 'till'" in member.run_failing("token", "revoke", "till")

    secret = member.invoke("webhook", "add", "erp", "https://erp.example/hook").stdout
    assert secret.startswith("whsec_")
    assert member.invoke("webhook", "rotate", "erp").stdout != secret
    assert "'orders.*' is unknown" in member.run_failing("webhook", "set", "erp", "--event", "orders.*")
    assert "Queued 1 event " in member.invoke("webhook", "test", "erp").stdout
    assert re.search(r"erp +test +msg_\w+ +pending", member.invoke("webhook", "log", "erp").stdout)
    assert "has no event 'msg_0'" in member.run_failing("webhook", "redeliver", "erp", "msg_0")
    assert re.search(r"order\.\* +paused +1 +0", member.invoke("webhook", "set", "erp", "--pause").stdout)
    assert "No webhooks" in member.invoke("webhook", "remove", "erp").stdout
    assert member.run_json("webhook", "log") == {"deliveries": []}
