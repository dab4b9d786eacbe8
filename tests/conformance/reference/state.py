"""Reference for the genesis, the charter and the co-op state's row encoding (protocol/spec/consensus.md)."""

from __future__ import annotations

from copy import deepcopy
from fractions import Fraction
from typing import Any

from tests.conformance.reference.catalog import Pairs, summarize_trie
from tests.conformance.reference.encoding import (
    RejectionError,
    Validator,
    VectorInput,
    VectorOutput,
    array_of,
    binary,
    check_fields,
    check_signature,
    check_version,
    decode_canonical,
    encode_canonical,
    integer,
    one_of,
    require,
    sha256,
    signing_input,
    text_field,
    tuple_of,
    unhex,
)
from tests.conformance.reference.identity import (
    MEMBER,
    MS,
    ResolvedIdentity,
    parse_identity_statement,
    parse_statement,
    successor_priority,
)

DAY = 24 * 3600 * 1000


def fraction(minimum: Fraction | int) -> Validator:
    def check(value: Any) -> None:
        tuple_of(integer(0, 10000), integer(1, 10000))(value)
        share = Fraction(*value)
        require([share.numerator, share.denominator] == value and minimum <= share <= 1, "out_of_range")

    return check


RULE = tuple_of(
    integer(0, 90 * DAY), integer(1000, 90 * DAY), fraction(0), fraction(Fraction(1, 2)), integer(0, 366 * DAY)
)
DEFAULT_RULES = {
    "ordinary": (3, 7, [1, 4], [1, 2], 0),
    "number": (7, 7, [1, 3], [1, 2], 7),
    "spending": (3, 7, [1, 3], [1, 2], 3),
    "admission": (3, 7, [1, 4], [2, 3], 0),
    "suspension": (2, 5, [1, 2], [2, 3], 0),
    "expulsion": (21, 7, [1, 2], [3, 4], 30),
    "appeal": (3, 11, [1, 4], [1, 2], 0),
    "charter": (14, 7, [1, 2], [3, 4], 14),
    "election": (14, 7, [1, 4], [1, 2], 0),
    "recall": (7, 7, [1, 2], [1, 2], 0),
}
# name -> (default, minimum, maximum, largest change per decision, decision class)
NUMERIC_PARAMETERS: dict[str, tuple[int, int, int, int, str]] = {
    "fee_bp": (0, 0, 2000, 100, "number"),
    "seconders": (0, 0, 20, 0, "charter"),
    "rules_version": (1, 1, 65535, 0, "number"),
    "max_proxies": (2, 0, 10, 0, "charter"),
    "hold_ms": (10 * DAY, 0, 30 * DAY, 0, "charter"),
    "attesters": (0, 0, 10, 0, "charter"),
    "founding_ms": (30 * DAY, 0, 3660 * DAY, 0, "charter"),
    "leave_ms": (14 * DAY, 0, 366 * DAY, 0, "charter"),
    "wait_ms": (30 * DAY, 0, 366 * DAY, 0, "charter"),
    "poll_extension_ms": (DAY, 0, 7 * DAY, 0, "charter"),
    "dormant_ms": (180 * DAY, 0, 3660 * DAY, 0, "charter"),
    "teller_seats": (7, 4, 13, 0, "charter"),
    "reconvene_ms": (14 * DAY, 1000, 90 * DAY, 0, "charter"),
    "reconvene_majority_ms": (30 * DAY, 1000, 366 * DAY, 0, "charter"),
    "teller_silence_ms": (7 * DAY, 4000, 366 * DAY, 0, "charter"),
    "member_silence_ms": (30 * DAY, 4000, 3660 * DAY, 0, "charter"),
    "ballot_grace_ms": (30_000, 0, DAY, 0, "charter"),
    "trustee_step_ms": (DAY // 4, 1000, 7 * DAY, 0, "charter"),
    "decryption_ms": (14 * DAY, 1000, 90 * DAY, 0, "charter"),
    "rank_title": (60, 0, 100, 0, "number"),
    "rank_subject": (20, 0, 100, 0, "number"),
    "rank_label": (30, 0, 100, 0, "number"),
    "rank_text": (10, 0, 100, 0, "number"),
    "rank_adjacency": (10, 0, 100, 0, "number"),
    "rank_brevity": (30, 0, 100, 0, "number"),
    "rank_proximity": (20, 0, 100, 0, "number"),
    "rank_criterion": (0, 0, 100, 0, "number"),
    "rank_freshness": (10, 0, 100, 0, "number"),
}
QUOTAS = {
    "heads_per_minute": (3000, 6, 6, 60000),
    "statements_per_minute": (600, 60, 6, 60000),
    "changes_per_minute": (60000, 1000, 1000, 10**8),
    "bytes_per_minute": (67108864, 1048576, 1048576, 10**12),
    "records": (5000000, 1000, 1000, 10**9),
    "bytes": (2147483648, 1048576, 1048576, 10**13),
}
for _name, (_active, _applicant, _low, _high) in QUOTAS.items():
    NUMERIC_PARAMETERS[f"quota_active_{_name}"] = (_active, _low, _high, 0, "number")
    NUMERIC_PARAMETERS[f"quota_applicant_{_name}"] = (_applicant, _low, _high, 0, "number")
CHOICE_PARAMETERS: dict[str, tuple[str, ...]] = {
    "admission": ("invitation", "vote"),
    "recuse_payee": ("yes", "no"),
    "recuse_subject": ("yes", "no"),
}
for _name in DEFAULT_RULES:  # The first choice is the default.
    _first, _second = (
        ("optional", "default") if _name in ("ordinary", "number", "spending", "charter") else ("default", "optional")
    )
    CHOICE_PARAMETERS[f"secret_{_name}"] = (_first, _second, "required")


def check_policy_value(value: Any) -> None:
    (text_field(0, 500) if type(value) is str else integer(-(2**53), 2**53))(value)


def check_policy(value: Any) -> None:
    require(type(value) is dict and len(value) <= 64, "wrong_shape")
    for key, item in value.items():
        text_field(1, 64)(key)
        check_policy_value(item)


def check_rules(value: Any) -> None:
    require(type(value) is dict, "wrong_shape")
    for name, rule in value.items():
        require(name in DEFAULT_RULES, "out_of_range")
        RULE(rule)


GENESIS: dict[str, Validator] = {
    "v": integer(1, 1),
    "kind": one_of("genesis"),
    "name": text_field(1, 120),
    "founders": array_of(1, 100, MEMBER),
    "time_ms": MS,
    "nonce": binary(16),
    "charter": check_rules,
    "policy": check_policy,
}
MEMBER_FIELDS = (
    "status",
    "key",
    "epoch",
    "identity",
    "sponsor",
    "since_slot",
    "since_ms",
    "absent_ms",
    "suspended_ms",
    "fault",
    "ready_ms",
)
PUBLIC_MEMBER_FIELDS = tuple(name for name in MEMBER_FIELDS if name != "absent_ms")
POLL_FIELDS = (
    *(
        "proposal",
        "class",
        "rule",
        "slot",
        "opens",
        "closes",
        "late",
        "voters",
        "tie_break_order",
        "bounds",
        "count_index",
        "lead",
    ),
    *("extended", "reopened", "enact", "chosen", "revisions", "interested", "proxies", "secret"),
    *("rules", "baseline"),  # absent under version 1
)
QUORUM_SIZES = {1: 1, 2: 2, 3: 3, 4: 3, 5: 4, 6: 4, 7: 5, 10: 7, 13: 9}
StateRow = dict[str, Any]


class ReferenceState:
    """The co-op state after a block. Holds every row of the specification, plus the block's position."""

    def __init__(self, coop: bytes, time_ms: int = 0) -> None:
        self.coop = coop
        self.block_id = coop
        self.slot = 0
        self.time_ms = time_ms
        self.teller_epoch = 0
        self.elected: list[bytes] = []
        self.elected_until = 0
        self.absence_salt = self.proxy_salt = b""
        self.members: dict[bytes, StateRow] = {}
        self.names: dict[bytes, list[list[Any]]] = {}
        self.policy: dict[str, list[Any]] = {}
        self.charter: dict[str, list[Any]] = {}
        self.offices: dict[str, dict[bytes, int]] = {}
        self.attested: dict[tuple[bytes, str], dict[bytes, int]] = {}
        self.uses: dict[bytes, int] = {}
        self.proxies: dict[bytes, list[Any]] = {}
        self.probations: dict[bytes, list[Any]] = {}
        self.departures: dict[bytes, int] = {}
        self.versions: dict[bytes, list[int]] = {}
        self.seats: dict[bytes, list[Any]] = {}
        """Member ID -> [declined, standby, epoch, revision]."""
        self.resigned: dict[bytes, list[int]] = {}
        self.holds: dict[bytes, list[Any]] = {}
        """Poll ID -> [member, sku, fingerprints, until, confirmed]."""
        self.polls: dict[bytes, StateRow] = {}
        self.outcomes: dict[bytes, list[Any]] = {}
        self.logs: dict[bytes, dict[bytes, dict[str, Any]]] = {}
        """Identity statements by member and ID, including those from blocks. Not part of the state hash."""

    is_certified = False
    """Whether the blocks being validated have a finality certificate."""

    def copy(self) -> ReferenceState:
        return deepcopy(self)

    # Rows

    def rows(self) -> dict[bytes, bytes]:
        out: dict[bytes, Any] = {
            b"tellers": [self.teller_epoch, self.tellers(), self.elected, self.elected_until if self.elected else 0]
        }
        out |= {
            b"member/" + item: [member_row[name] for name in PUBLIC_MEMBER_FIELDS]
            for item, member_row in self.members.items()
        }
        absent = sorted(
            item + row["absent_ms"].to_bytes(8, "big") for item, row in self.members.items() if row["absent_ms"]
        )
        if absent:
            out[b"absences"] = [self.absence_salt, b"".join(absent)]
        out |= {b"policy/" + name.encode(): value for name, value in self.policy.items()}
        out |= {b"charter/" + name.encode(): rule for name, rule in self.charter.items()}
        for name, holders in self.offices.items():
            if holders:
                out[b"office/" + name.encode()] = [[item, holders[item]] for item in sorted(holders)]
        for (about, criterion), authors in self.attested.items():
            if authors:
                out[b"attested/" + about + criterion.encode()] = [[item, authors[item]] for item in sorted(authors)]
        out |= {b"name/" + item: history for item, history in self.names.items()}
        out |= {b"invitation/" + item: number for item, number in self.uses.items()}
        if self.proxies:
            out[b"proxies"] = [self.proxy_salt, [[giver, *self.proxies[giver]] for giver in sorted(self.proxies)]]
        out |= {b"resigned/" + seat: times for seat, times in self.resigned.items()}
        out |= {b"probation/" + item: value for item, value in self.probations.items()}
        out |= {b"departure/" + item: value for item, value in self.departures.items()}
        out |= {b"version/" + item: value for item, value in self.versions.items()}
        out |= {b"seat/" + item: value for item, value in self.seats.items()}
        out |= {b"hold/" + item: value for item, value in self.holds.items()}
        out |= {
            b"poll/" + item: [poll[name] for name in POLL_FIELDS if name in poll] for item, poll in self.polls.items()
        }
        out |= {b"outcome/" + item: value for item, value in self.outcomes.items()}
        return {key: encode_canonical(value) for key, value in out.items()}

    def hash(self) -> bytes:
        pairs: Pairs = list(self.rows().items())
        return summarize_trie(pairs)[2]

    def read_rows(self, rows: list[list[str]]) -> None:
        values = {unhex(key): decode_canonical(unhex(value), 2**30) for key, value in rows}
        self.absence_salt, packed = values.pop(b"absences", [b"", b""])
        absent = {packed[i : i + 20]: int.from_bytes(packed[i + 20 : i + 28], "big") for i in range(0, len(packed), 28)}
        for key, value in values.items():
            kind, _, rest = key.partition(b"/")
            match kind:
                case b"tellers":
                    self.teller_epoch, _, self.elected, self.elected_until = value
                case b"member":
                    self.members[rest] = dict(
                        zip(PUBLIC_MEMBER_FIELDS, value, strict=True), absent_ms=absent.get(rest, 0)
                    )
                case b"name":
                    self.names[rest] = value
                case b"policy":
                    self.policy[rest.decode()] = value
                case b"charter":
                    self.charter[rest.decode()] = value
                case b"office":
                    self.offices[rest.decode()] = dict(value)
                case b"attested":
                    self.attested[rest[:20], rest[20:].decode()] = dict(value)
                case b"invitation":
                    self.uses[rest] = value
                case b"proxies":
                    self.proxy_salt = value[0]
                    self.proxies = {row[0]: row[1:] for row in value[1]}
                case b"resigned" | b"hold" | b"probation" | b"departure" | b"version" | b"seat":
                    tables: dict[bytes, Any] = {
                        b"resigned": self.resigned,
                        b"hold": self.holds,
                        b"version": self.versions,
                        b"seat": self.seats,
                        b"probation": self.probations,
                    }
                    tables.get(kind, self.departures)[rest] = value
                case b"poll":
                    self.polls[rest] = dict(zip(POLL_FIELDS, value, strict=False))
                case b"outcome":
                    self.outcomes[rest] = value

    # Membership

    def is_member(self, member: bytes) -> bool:
        statuses = ("active", "newcomer", "associate", "dormant")
        return member in self.members and self.members[member]["status"] in statuses

    def is_active(self, member: bytes) -> bool:
        member_row = self.members.get(member)
        return member_row is not None and member_row["status"] == "active" and member_row["suspended_ms"] == 0

    def holds_in_force(self, member: bytes) -> list[list[Any]]:
        rows = [row for row in self.holds.values() if row[0] == member and self.time_ms < row[3]]
        return rows if self.is_member(member) else []

    def active(self) -> list[bytes]:
        return sorted(filter(self.is_active, self.members))

    def teller_candidates(self) -> list[bytes]:
        return [item for item in self.active() if self.members[item]["ready_ms"] is not None] or self.active()

    def possible_tellers(self) -> list[bytes]:
        return self.teller_candidates() if self.get_number("rules_version") >= 2 else self.active()

    def supports(self, member: bytes, version: int) -> bool:
        return self.versions.get(member, [1])[0] >= version

    def rank(self, member: bytes) -> tuple[int, int, bytes]:
        return self.members[member]["fault"], self.members[member]["since_ms"], member

    def list_willing(self, *, is_standby: bool) -> list[bytes]:
        """Return the candidates who have not declined and are, or are not, on standby."""
        flags = {item: self.seats.get(item, [False, False])[:2] for item in self.teller_candidates()}
        return [item for item in flags if flags[item] == [False, is_standby]]

    def set_standby(self, member: bytes, *, is_standby: bool) -> None:
        if self.get_number("rules_version") >= 2 and (is_standby or member in self.seats):
            self.seats.setdefault(member, [False, False, 0, 0])[1] = is_standby

    def tellers(self) -> list[bytes]:
        """Return the current tellers, sorted by ID."""

        def by_claim(members: list[bytes]) -> list[bytes]:
            elected = [item for item in self.elected if item in members]
            return elected + sorted((item for item in members if item not in elected), key=self.rank)

        standby = self.list_willing(is_standby=True)
        regular = self.list_willing(is_standby=False) or standby or self.teller_candidates()
        ranked = by_claim(regular) + by_claim([item for item in standby if item not in regular])
        while True:
            number = len(ranked)
            if number > 6:
                limit = min(number, max(4, self.get_number("teller_seats")))
                number = max(item for item in (4, 7, 10, 13) if item <= limit)
            if QUORUM_SIZES[number] <= len(regular):
                return sorted(ranked[:number])
            ranked.pop()

    def add_identities(self, encoded: list[bytes]) -> None:
        """Add identity statements, assigning each to the member whose first statement it descends from."""
        by_id = {item["id"]: item for log in self.logs.values() for item in log.values()}
        new = {item["id"]: item for item in map(parse_identity_statement, encoded)}
        by_id |= new
        for item in new.values():
            first = item
            while first["prev"] is not None:
                require(first["prev"] in by_id, "not_successor")
                first = by_id[first["prev"]]
            self.logs.setdefault(first["id"][:20], {})[item["id"]] = item

    def identity(self, member: bytes) -> ResolvedIdentity:
        require(member in self.logs, "unknown_author")
        recorded = self.members[member]["identity"] if member in self.members else None
        return ResolvedIdentity(list(self.logs[member].values()), member, recorded)

    def verify(self, signed: dict[str, Any]) -> None:
        """Verify a statement used in a block.

        For a certified block, accept any key that could have been the latest when the tellers validated it.
        """
        member = signed["member"]
        epoch = signed["epoch"]
        data = signed["data"]
        identity = self.identity(member)
        require(member not in self.members or epoch >= self.members[member]["epoch"], "epoch_not_fenced")
        if not self.is_certified:
            identity.verify(signed["kind"], self.coop, epoch, data)
            return
        authorized = [identity.log[0]]
        for before in authorized:
            for after in self.logs[member].values():
                if after not in authorized and (after in identity.log or is_valid_successor(after, before)):
                    authorized.append(after)
        keys = [
            candidate["key"]
            for candidate in authorized
            if self.members.get(member, candidate)["epoch"] <= candidate["epoch"] <= epoch
        ]
        require(any(has_valid_signature(key, signed["kind"], self.coop, data) for key in keys), "bad_signature")

    # Admission and key records

    def check_application(self, data: bytes) -> dict[str, Any]:
        """Parse an application and verify it against the identity log it contains."""
        application = parse_statement(data, "application")
        scratch = ReferenceState(self.coop)
        scratch.add_identities(application["log"])
        for founder in scratch.logs:
            scratch.identity(founder)
        identity = scratch.identity(application["member"])
        require(not identity.frozen, "identity_frozen")
        scratch.verify(application)
        require(application["member"] not in self.members, "bad_action")
        return {**application, "last": identity.log[-1]}

    def admit(self, application: dict[str, Any], sponsor: bytes) -> None:
        member = application["member"]
        last = application["last"]
        if self.get_number("attesters"):
            require(all(self.meets_criterion(member, criterion) for criterion in self.criteria()), "criteria_unmet")
        status = "associate" if application.get("associate") else "newcomer"
        member_row = [status, last["key"], last["epoch"], last["id"], sponsor, self.slot, self.time_ms, 0, 0, 0, None]
        self.members[member] = dict(zip(MEMBER_FIELDS, member_row, strict=True))
        self.names[member] = [[application["name"], self.slot, self.time_ms]]
        self.add_identities(application["log"])
        if self.get_number("rules_version") >= 2:
            self.versions[member] = [self.get_number("rules_version"), 0, 0]

    def meets_criterion(self, member: bytes, criterion: str) -> bool:
        authors = self.attested.get((member, criterion), {})
        attesters = [item for item, until in authors.items() if until > self.time_ms and self.is_active(item)]
        if self.get_number("rules_version") >= 2 and attesters and len(attesters) == len(self.active()):
            return True
        return len(attesters) >= self.get_number("attesters")

    def record_identity(self, member: bytes, encoded: list[bytes]) -> None:
        """Record the last of these identity statements as the member's current one."""
        self.add_identities(encoded)
        last = parse_identity_statement(encoded[-1])
        if last["epoch"] // 10**9 > self.members[member]["epoch"] // 10**9:
            self.departures.pop(member, None)
            self.proxies.pop(member, None)
            self.proxy_salt = self.proxy_salt if self.proxies else b""
        self.members[member].update(identity=last["id"], key=last["key"], epoch=last["epoch"])

    def objections(self) -> dict[bytes, bytes]:
        """Return the subjects of the `grant_vote` polls, by poll ID."""
        effects = {
            key: parse_statement(poll["revisions"][1] or poll["proposal"])["effect"] for key, poll in self.polls.items()
        }
        return {key: effect["member"] for key, effect in effects.items() if effect["kind"] == "grant_vote"}

    def close_poll(self, poll_id: bytes, result: str) -> None:
        """Move a poll from the open polls to the outcomes."""
        subject = self.objections().get(poll_id, b"")
        if result in ("rejected", "no_quorum") and subject in self.probations:
            self.members[subject].update(status="associate", since_slot=self.slot, ready_ms=None)
        poll = self.polls.pop(poll_id)
        effect = parse_statement(poll["proposal"])["effect"]
        if result == "rejected" and effect["kind"] == "admit" and self.get_number("rules_version") >= 2:
            self.uses[parse_statement(effect["application"], "application")["invitation"]] = 100
        _, _, chosen, voters = poll["lead"] or (False, False, [], 0)
        amendment = poll["revisions"][1] and parse_statement(poll["revisions"][1])["id"]
        entitled = len(poll["voters"]) // 20
        self.outcomes[poll_id] = [poll["class"], result, self.slot, self.time_ms, voters, entitled, chosen, amendment]
        if result != "passed" and poll_id in self.holds:
            self.holds[poll_id][3] = min(self.holds[poll_id][3], self.time_ms)

    # Policy parameters

    def get_number(self, name: str) -> int:
        default, low, high, _, _ = NUMERIC_PARAMETERS[name]
        value = self.policy[name][0] if name in self.policy else default
        return min(max(value, low), high) if type(value) is int else default

    def get_choice(self, name: str) -> str:
        value = self.policy[name][0] if name in self.policy else None
        return value if value in CHOICE_PARAMETERS[name] else CHOICE_PARAMETERS[name][0]

    def allowed_range(self, name: str) -> tuple[int, int]:
        """Return the lowest and highest value to which one decision can set a parameter."""
        require(name in NUMERIC_PARAMETERS, "out_of_range")
        _, low, high, step, _ = NUMERIC_PARAMETERS[name]
        if name == "rules_version":
            low = self.get_number(name) + 1
        current = self.get_number(name)
        return (max(low, current - step), min(high, current + step)) if step else (low, high)

    def criteria(self) -> list[str]:
        prefix = "criterion_"
        named = [name for name, value in self.policy.items() if type(value[0]) is str and value[0]]
        return [name.removeprefix(prefix) for name in named if name.startswith(prefix) and name != prefix]


def is_valid_successor(successor: dict[str, Any], predecessor: dict[str, Any]) -> bool:
    try:
        successor_priority(successor, predecessor)
    except RejectionError:
        return False
    return True


def has_valid_signature(key: bytes, kind: str, coop: bytes, data: bytes) -> bool:
    try:
        check_signature(key, data[:64], signing_input(kind, coop, data[64:]))
    except RejectionError:
        return False
    return True


def parse_genesis(bundle: bytes, coop: bytes) -> tuple[ReferenceState, str]:
    value = decode_canonical(bundle, 2**21)
    tuple_of(binary(1, 16384), array_of(1, 100, binary(64)), array_of(1, 400, binary(65, 16448)))(value)
    body, signatures, log = value
    require(sha256(body) == coop, "wrong_coop")
    charter = decode_canonical(body, 16384)
    check_version(charter)
    check_fields(
        charter, GENESIS, {"names": array_of(1, 100, text_field(1, 120)), "predecessors": array_of(1, 64, binary(32))}
    )
    founders = charter["founders"]
    time_ms = charter["time_ms"]
    require(founders == sorted(set(founders)), "not_canonical")
    require("names" not in charter or len(charter["names"]) == len(founders), "wrong_shape")
    state = ReferenceState(coop, time_ms)
    state.names = {founders[index]: [[name, 0, time_ms]] for index, name in enumerate(charter.get("names", []))}
    state.add_identities(log)
    for member in state.logs:
        state.identity(member)
    require(len(signatures) == len(founders), "bad_signature")
    for member, signature in zip(founders, signatures, strict=True):
        first = state.identity(member).log[0]
        latest = state.identity(member).log[-1]
        try:
            check_signature(first["key"], signature, signing_input("genesis", coop, body))
        except RejectionError:
            check_signature(latest["key"], signature, signing_input("genesis", coop, body))
        member_row = ["active", first["key"], first["epoch"], first["id"], None, 0, time_ms, 0, 0, 0, time_ms]
        state.members[member] = dict(zip(MEMBER_FIELDS, member_row, strict=True))
    state.policy = {name: [value, 0, time_ms] for name, value in charter["policy"].items()}
    if state.get_number("rules_version") >= 2:
        state.versions = {member: [state.get_number("rules_version"), 0, 0] for member in founders}
    for name, (notice, window, quorum, threshold, timelock) in DEFAULT_RULES.items():
        rule = [notice * DAY, window * DAY, quorum, threshold, timelock * DAY]
        state.charter[name] = charter["charter"].get(name, rule)
    return state, charter["name"]


def state_from_input(inputs: VectorInput) -> ReferenceState:
    """Return the state given in a vector: a finalized block and all rows that its state hash covers."""
    state = ReferenceState(unhex(inputs["coop"]))
    block = parse_statement(unhex(inputs["block"]), "block")
    state.read_rows(inputs["rows"])
    require(
        summarize_trie([(unhex(key), unhex(value)) for key, value in inputs["rows"]])[2] == block["state"],
        "wrong_state",
    )
    state.block_id = block["block_id"]
    state.slot = block["slot"]
    state.time_ms = block["time_ms"]
    state.add_identities([unhex(item) for item in inputs["identities"]])
    return state


def op_genesis(inputs: VectorInput) -> VectorOutput:
    state, name = parse_genesis(unhex(inputs["bundle"]), unhex(inputs["coop"]))
    return {
        "name": name,
        "founders": [item.hex() for item in state.members],
        "rows": [[key.hex(), value.hex()] for key, value in sorted(state.rows().items())],
        "state": state.hash().hex(),
    }


def op_parameter(inputs: VectorInput) -> VectorOutput:
    """Return a policy parameter's effective value and the range that one decision can move it in."""
    state = ReferenceState(bytes(32))
    state.policy = {name: [value, 0, 0] for name, value in inputs["policy"].items()}
    if inputs["name"] in CHOICE_PARAMETERS:
        return {"value": state.get_choice(inputs["name"]), "range": None}
    return {"range": list(state.allowed_range(inputs["name"])), "value": state.get_number(inputs["name"])}
