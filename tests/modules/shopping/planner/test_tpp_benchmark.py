"""Tests for the traveling purchaser problem (TPP) instance reader and benchmark command."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from benchmarks.tpp import main, read_best_known
from benchmarks.tpp_parser import InvalidTppFileError, read_tpp_file
from coopnode.modules.shopping.planner.problem import PurchaserProblem

SMALL = """NAME      :
TYPE      : TPP
COMMENT   :
DIMENSION : 4
EDGE_WEIGHT_TYPE : EUC_2D
DISPLAY_DATA_TYPE : COORD_DISPLAY
NODE_COORD_SECTION :
1 0 0
2 10 10
3 0 20
4 100 0
DEMAND_SECTION :
2
1 3
2 1
OFFER_SECTION :
1 0
2 2  2 4 1 1 5 2
3 1  1 6 2
4 2  1 0 9 2 0 9
EOF
"""
EXPLICIT_WEIGHTS = """EDGE_WEIGHT_TYPE: EXPLICIT
EDGE_WEIGHT_FORMAT: UPPER_ROW
EDGE_WEIGHT_SECTION
14 20 100
14 90 101
"""


@pytest.fixture
def instance_file(tmp_path: Path) -> Path:
    path = tmp_path / "Small.1.tpp"
    path.write_text(SMALL, "utf-8")
    return path


def test_euclidean_distances_are_truncated(instance_file: Path) -> None:
    problem = read_tpp_file(instance_file)
    problem.validate()
    assert problem.travel.distances_m[0] == (0, 14, 20, 100)
    assert [need.amount for need in problem.demands] == [3, 1]
    assert [
        (offer.demand, offer.shop, offer.price_tiers[0].price_minor, offer.stock_quantity) for offer in problem.offers
    ][:3] == [
        (1, 1, 4, 1),
        (0, 1, 5, 2),
        (0, 2, 6, 2),
    ]


def test_explicit_distances_are_parsed(instance_file: Path) -> None:
    start = SMALL.index("EDGE_WEIGHT_TYPE")
    instance_file.write_text(SMALL[:start] + EXPLICIT_WEIGHTS + SMALL[SMALL.index("DEMAND") :], "utf-8")
    assert read_tpp_file(instance_file).travel.distances_m[3] == (100, 90, 101, 0)


@pytest.mark.parametrize(
    "text",
    [
        SMALL.replace("\n", "\r\n").replace(" :", ":"),
        "\ufeff" + SMALL[SMALL.index("DIMENSION") :],
        SMALL.lower(),
        SMALL.replace(" :", "").replace("SECTION\n2\n", "SECTION : 2\n"),
        SMALL.replace("SECTION :\n2\n", "SECTION\n"),
        SMALL.replace("OFFER_SECTION :\n1 0\n", "OFFER_SECTION\n").replace("EOF\n", "-1\n"),
        SMALL.replace("1 0 0\n2 10 10", "2 1.0e1 10.0\n1 0 .0").replace("NAME", "Name"),
        SMALL.replace("\n1 0 0\n2 10 10\n3 0 20\n4 100 0\n", "\n0 0 0\n1 10 10\n2 0 20\n3 100 0\n")
        .replace("\n1 0\n2 2  2", "\n0 0\n1 2  2")
        .replace("\n3 1  1 6 2\n4 2", "\n2 1  1 6 2\n3 2"),
    ],
    ids=[
        "windows",
        "no_colons",
        "no_count",
        "no_empty_markets",
        "any_order",
        "from_0",
        "with_bom",
        "lowercase",
    ],
)
def test_format_variants_parse_to_same_problem(instance_file: Path, text: str) -> None:
    def normalize(problem: PurchaserProblem) -> object:
        distances = {
            (a, b): distance for a, row in enumerate(problem.travel.distances_m) for b, distance in enumerate(row)
        }
        rows = {shop: problem.travel.distances_m[shop] for shop in range(4)}
        offers = {
            (offer.demand, sorted(rows[offer.shop]).__str__(), offer.price_tiers, offer.stock_quantity)
            for offer in problem.offers
        }
        return problem.demands, offers, sorted(distances.values())

    expected = normalize(read_tpp_file(instance_file))
    instance_file.write_text(text, "utf-8", newline="")
    assert normalize(read_tpp_file(instance_file)) == expected


@pytest.mark.parametrize(
    ("kind", "distance"), [("EUC_2D", 14), ("CEIL_2D", 15), ("MAN_2D", 20), ("MAX_2D", 10), ("GEO", 1571)]
)
def test_each_edge_weight_type_is_supported(instance_file: Path, kind: str, distance: int) -> None:
    instance_file.write_text(SMALL.replace("EUC_2D", kind), "utf-8")
    assert read_tpp_file(instance_file).travel.distances_m[0][1] == distance


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "no DIMENSION"),
        ("hello", "no DIMENSION"),
        (SMALL.replace("DIMENSION", "SIZE"), "no DIMENSION"),
        (SMALL.replace("DIMENSION : 4", "DIMENSION : 5"), "a place for each of 5 markets"),
        (SMALL.replace("EUC_2D", "XRAY1"), "the type XRAY1"),
        (SMALL[: SMALL.index("OFFER")], "no OFFER_SECTION"),
        (SMALL[:-20], "ends within the offers of market 4"),
        (SMALL.replace("3 1  1 6 2", "9 1  1 6 2"), "names market 9"),
        (SMALL.replace("1 5 2", "1 5.5 2"), "5.5 stands where a whole number belongs"),
        (SMALL.replace("SECTION :\n2\n", "SECTION :\n3\n"), "announces 3 products and has 2"),
        ("CAPACITY : 3\n" + SMALL, "takes several trips"),
        (SMALL[: SMALL.index("EDGE")] + EXPLICIT_WEIGHTS[:-5] + "\n" + SMALL[SMALL.index("DEMAND") :], "has 5 numbers"),
    ],
)
def test_invalid_file_is_rejected_with_reason(
    instance_file: Path, text: str, message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    instance_file.write_text(text, "utf-8")
    with pytest.raises(InvalidTppFileError, match=r"Small\.1\.tpp"):
        read_tpp_file(instance_file)
    assert main([str(instance_file)]) == 1
    assert message in capsys.readouterr().err


def test_failed_instance_does_not_stop_others(instance_file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    other = instance_file.with_name("Other.tpp")
    other.write_text(SMALL.replace("\n1 3\n", "\n1 30\n"), "utf-8")
    assert main(["none.tpp", str(other), str(instance_file), "--seconds", "0.05", "--json"]) == 1
    output = capsys.readouterr()
    missing, infeasible, solved = json.loads(output.out)
    assert "No such file" in missing["error"]
    assert infeasible["error"] == "it has no solution: 30 of product 1 are wanted and all markets together have 13"
    assert (infeasible["complete"], solved["complete"], solved["error"]) == (False, True, None)
    assert "have 13" in output.err


def test_result_is_compared_with_best_known_value(instance_file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (instance_file.parent / "Baseline_Small.csv").write_text("Instance,V,K,M*,OPT,Sec\nSmall.1,4,2,2,68,0\n", "utf-8")
    assert main([str(instance_file), "--seconds", "0.05", "--json"]) == 0
    (row,) = json.loads(capsys.readouterr().out)
    # Travel to 2, 3 and back: 14 + 14 + 20. Purchases: two at 5, one at 6, one at 4.
    assert (row["cost"], row["route"], row["complete"]) in ((68, [2, 3], True), (68, [3, 2], True))
    assert (row["best_known"], row["gap_percent"]) == (68, 0)


@pytest.mark.parametrize(("cell", "best"), [("16", 16), ("16.0", 16), ("-", None), ("", None)])
def test_best_known_value_is_optional(instance_file: Path, cell: str, best: int | None) -> None:
    (instance_file.parent / "Baseline_small.csv").write_text(f"Instance,OPT\nSmall.1,{cell}\n", "utf-8")
    assert read_best_known(instance_file) == best
