"""Tests for travel matrices from coordinates and from a routing server."""

from __future__ import annotations

import json

import pytest

from coopnode.common.distances import UNREACHABLE, GeoPointE7, estimate_travel_matrix, haversine_m
from coopnode.modules.shopping.planner.osrm import TravelMatrixError, build_osrm_table_path, parse_osrm_table

MUNICH = GeoPointE7(481_374_000, 115_755_000)
BERLIN = GeoPointE7(525_200_000, 134_050_000)


def test_great_circle_distance_is_within_half_a_percent() -> None:
    assert haversine_m(MUNICH, BERLIN) == pytest.approx(504_000, rel=0.005)
    assert haversine_m(MUNICH, MUNICH) == 0


def test_detour_factor_and_speed_are_applied() -> None:
    matrix = estimate_travel_matrix([MUNICH, BERLIN], detour=1.5, speed_kmh=100)
    assert matrix.distances_m[0][1] == matrix.distances_m[1][0] == round(1.5 * haversine_m(MUNICH, BERLIN))
    assert matrix.durations_s[0][1] == pytest.approx(matrix.distances_m[0][1] * 0.036, abs=1)


def test_routing_request_puts_longitude_first() -> None:
    path = build_osrm_table_path([MUNICH, BERLIN])
    assert path == "/table/v1/driving/11.575500,48.137400;13.405000,52.520000?annotations=distance,duration"


@pytest.mark.parametrize("profile", ["", "../admin", "a b", "?x=1"])
def test_invalid_profile_is_rejected(profile: str) -> None:
    with pytest.raises(TravelMatrixError, match="profile"):
        build_osrm_table_path([MUNICH], profile)


def test_response_is_parsed_and_null_means_unreachable() -> None:
    response = {"code": "Ok", "distances": [[0, 10.4], [None, 0]], "durations": [[0, 3], [None, 0]]}
    matrix = parse_osrm_table(json.dumps(response), 2)
    assert matrix.distances_m == ((0, 10), (UNREACHABLE, 0))
    assert matrix.durations_s == ((0, 3), (UNREACHABLE, 0))


@pytest.mark.parametrize(
    ("response", "message"),
    [
        ("<html>", "malformed"),
        ("[1]", "Expected `object`"),
        ('{"code": "InvalidQuery", "message": "Query string malformed"}', "InvalidQuery"),
        ('{"code": "Ok", "durations": [[0]]}', "field `distances`"),
        ('{"code": "Ok", "distances": [[0, 1]], "durations": [[0]]}', "1 rows and columns"),
        ('{"code": "Ok", "distances": [[0]], "durations": [[0], [1]]}', "1 rows"),
        ('{"code": "Ok", "distances": [[-1]], "durations": [[0]]}', ">= 0"),
        ('{"code": "Ok", "distances": [[true]], "durations": [[0]]}', "got `bool`"),
        ('{"code": "Ok", "distances": [[NaN]], "durations": [[0]]}', "malformed"),
    ],
)
def test_invalid_response_is_rejected_with_reason(response: str, message: str) -> None:
    with pytest.raises(TravelMatrixError, match=message):
        parse_osrm_table(response, 1)
