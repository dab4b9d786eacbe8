"""What the public may see of a co-op's decisions."""

from coopnode.protocol.governance.effects import EFFECTS
from coopnode.protocol.governance.visibility import is_about_person


def test_effects_about_a_person() -> None:
    personal = {"elect", "recall", "admit", "reinstate", "rekey", "suspend", "expel", "appeal"}
    assert {kind for kind in EFFECTS if is_about_person(kind)} == personal


def test_unknown_effect_counts_as_personal() -> None:
    assert is_about_person("censure")
