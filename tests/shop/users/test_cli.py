"""The `coopnode user` commands."""

from __future__ import annotations

from pathlib import Path

from tests.support.cli_runner import NodeCli

IBAN = "DE89370400440532013000"


def test_users_are_managed_and_audited(tmp_path: Path) -> None:
    cli = NodeCli(tmp_path).init_node()
    assert "no users yet" in cli.invoke("user", "list").output
    assert "coopnode login ben" in cli.invoke("user", "add", "Ben", "--role", "catalog").output
    assert "ben: manager, may vote." in cli.invoke("user", "set", "ben", "--role", "manager", "--vote").output
    users = cli.run_json("user", "list")["users"]
    assert [(user["username"], user["role"]) for user in users] == [("owner", "owner"), ("ben", "manager")]
    assert "link only" in cli.invoke("user", "list").output
    assert "last owner" in cli.run_failing("user", "remove", "owner")
    assert "no user named 'tom'" in cli.run_failing("user", "reset", "tom")
    assert "Removed ben." in cli.invoke("user", "remove", "ben").output
    cli.run_json("invoice", "settings", "set", "--iban", IBAN)

    entries = cli.run_json("user", "audit", "--sensitive", "--channel", "cli")["entries"]
    assert [entry["target"] for entry in entries] == [
        "",
        "username=ben",
        "username=ben role=manager can_vote=True",
        "username=Ben role=catalog can_vote=False",
    ]
    listed = cli.invoke("user", "audit").output
    assert ("failed" in listed, IBAN in listed) == (True, False)


def test_login_link_names_its_user(tmp_path: Path) -> None:
    cli = NodeCli(tmp_path).init_node()
    with cli.run_node():
        invited = cli.run_json("user", "add", "ben", "--role", "catalog")["link"]
        assert (invited["username"], invited["expires_in_minutes"]) == ("ben", 72 * 60)
        assert [cli.run_json("login", *name)["username"] for name in ((), ("ben",))] == ["owner", "ben"]
        cli.run_json("user", "set", "ben", "--disable")
        assert "is disabled" in cli.run_failing("login", "ben")
        entries = cli.run_json("user", "audit", "--search", "login")["entries"]
        assert [entry["outcome"] for entry in entries] == ["failed", "ok", "ok", "ok"]


def test_second_factor_can_be_required(tmp_path: Path) -> None:
    cli = NodeCli(tmp_path).init_node()
    cli.run_json("user", "add", "ben", "--role", "catalog")
    assert not cli.run_json("user", "second-factor")["is_second_factor_required"]
    assert "Users without one: owner, ben." in cli.invoke("user", "second-factor", "required").output
    assert cli.run_json("user", "second-factor")["is_second_factor_required"]
