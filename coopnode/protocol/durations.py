"""Units of time. A day always has 24 hours, as in Unix time."""

MINUTE_S = 60
HOUR_S = 60 * MINUTE_S
DAY_S = 24 * HOUR_S

SECOND_MS = 1_000
MINUTE_MS = MINUTE_S * SECOND_MS
HOUR_MS = HOUR_S * SECOND_MS
DAY_MS = DAY_S * SECOND_MS
WEEK_MS = 7 * DAY_MS


def to_month(at_ms: int) -> int:
    """Return a timestamp's UTC month as YYYYMM.

    Uses Howard Hinnant's "chrono-compatible low-level date algorithms", in which years start in March.
    """
    days = at_ms // DAY_MS + 719_468
    era, day_of_era = divmod(days, 146_097)
    year = (day_of_era - day_of_era // 1_460 + day_of_era // 36_524 - day_of_era // 146_096) // 365
    day_of_year = day_of_era - (365 * year + year // 4 - year // 100)
    march_month = (5 * day_of_year + 2) // 153
    month = march_month + 3 if march_month < 10 else march_month - 9
    return (year + era * 400 + (month <= 2)) * 100 + month


def add_months(month: int, count: int) -> int:
    """Return the month that is *count* months after *month*, or before it if negative. Months are YYYYMM."""
    year, number = divmod(month, 100)
    added_years, index = divmod(number - 1 + count, 12)
    return (year + added_years) * 100 + index + 1
