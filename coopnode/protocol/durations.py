"""Units of time. A day always has 24 hours, as in Unix time."""

MINUTE_S = 60
HOUR_S = 60 * MINUTE_S
DAY_S = 24 * HOUR_S

SECOND_MS = 1_000
MINUTE_MS = MINUTE_S * SECOND_MS
HOUR_MS = HOUR_S * SECOND_MS
DAY_MS = DAY_S * SECOND_MS
WEEK_MS = 7 * DAY_MS
