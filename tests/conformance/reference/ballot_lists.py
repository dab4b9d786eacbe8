"""Reference for the tellers' ballot lists and ballot selection (protocol/spec/voting.md)."""

from __future__ import annotations

from typing import Any

from tests.conformance.reference.encoding import VectorInput, VectorOutput, sha256, unhex
from tests.conformance.reference.identity import parse_statement


def split_ids(joined: bytes) -> set[bytes]:
    return {joined[i : i + 32] for i in range(0, len(joined), 32)}


def op_ballot_lists(inputs: VectorInput) -> VectorOutput:
    all_parts = [parse_statement(unhex(item), "ballot_list") for item in inputs["ballot_list"]]
    lists: dict[str, list[str]] = {}
    for _ in inputs["tellers"]:  # repeat, because a list's base may come later in the order
        id_sets = [{bytes.fromhex(item) for item in ids} for ids in lists.values()]
        bases = {sha256(b"".join(sorted(ids))): ids for ids in id_sets}
        for teller in inputs["tellers"]:
            teller_parts = sorted(
                (item["order"], item["id"], n) for n, item in enumerate(all_parts) if item["member"].hex() == teller
            )
            parts = {all_parts[n]["part"]: all_parts[n] for _, _, n in teller_parts}
            last = all_parts[teller_parts[-1][2]] if teller_parts else {"parts": 0}
            ordered_parts = [parts.get(number, {}) for number in range(last["parts"])]
            if not teller_parts or any(
                item.get(name) != last[name] for item in ordered_parts for name in ("list_hash", "count", "parts")
            ):
                continue
            base = bases.get(ordered_parts[0]["base"]) if "base" in ordered_parts[0] else set()
            if base is not None:
                ids = (base - split_ids(ordered_parts[0].get("removed_ids", b""))).union(
                    *(split_ids(item["ids"]) for item in ordered_parts)
                )
                if sha256(b"".join(sorted(ids))) == last["list_hash"] and len(ids) == last["count"]:
                    lists[teller] = [item.hex() for item in sorted(ids)]
    return {"lists": lists}


def op_ballot_selection(inputs: VectorInput) -> VectorOutput:
    ballots = {item["id"]: item for item in (parse_statement(unhex(data), "ballot") for data in inputs["ballots"])}
    lists = list(inputs["lists"])
    for index, teller in enumerate(inputs.get("authors", ())):
        if inputs["preliminary"] or any(other != teller for other in inputs["attended"]):
            lists[index] = [item for item in lists[index] if ballots[unhex(item)]["member"].hex() != teller]
    listed_ids = {unhex(item) for ids in lists for item in ids}

    def supports(ids: list[str], target: dict[str, Any]) -> bool:
        for ballot in (ballots[unhex(name)] for name in ids):
            if ballot["id"] == target["id"]:
                return True
            later = ballot["member"] == target["member"] and ballot["order"] > target["order"]
            if later and target["id"] in split_ids(ballot.get("earlier", b"")):
                return True
        return False

    counted = []
    equivocators = []
    for voter in sorted({ballots[item]["member"] for item in listed_ids}):
        voter_ballots = [item for item in ballots.values() if item["member"] == voter and item["id"] in listed_ids]
        orders = [
            ballot["order"]
            for ballot in voter_ballots
            if sum(supports(ids, ballot) for ids in lists) > (inputs["tellers"] - 1) // 3
        ]
        highest = [item["id"] for item in voter_ballots if orders and item["order"] == max(orders)]
        if len(highest) == 1:
            counted += highest
        elif highest:
            equivocators.append(voter.hex())
    return {
        "counted": [item.hex() for item in counted],
        "equivocators": equivocators,
        "root": sha256(b"".join(counted)).hex(),
    }
