"""The co-op's logo and colors, which members set by vote in the policy parameter `branding`.

The format is defined in protocol/spec/consensus.md, section 8.
"""

from __future__ import annotations

import re
from dataclasses import asdict, dataclass

from coopnode.common.errors import InvalidInputError

BRANDING_PARAMETER = "branding"
_SETTING = re.compile("(accent|banner)=#([0-9a-f]{6})|(logo)=([0-9a-f]{40}/[0-9a-f]{64})")


@dataclass(frozen=True, slots=True)
class CoopBranding:
    """A co-op's logo and colors. An empty field means the default."""

    accent: str = ""
    """The color of links and buttons, as six hex digits."""
    banner: str = ""
    """The background color of the home page's banner, as six hex digits."""
    logo: str = ""
    """`<member ID>/<SHA-256>` in hex: an image on that member's node."""

    def to_policy_value(self) -> str:
        """Return the value of the policy parameter that selects this branding."""
        return " ".join(
            f"{name}={'' if name == 'logo' else '#'}{value}" for name, value in asdict(self).items() if value
        )


def read_branding(value: object) -> CoopBranding:
    """Return the branding that a policy value selects, ignoring whatever is malformed."""
    matches = map(_SETTING.fullmatch, value.split(" ")) if isinstance(value, str) else ()
    return CoopBranding(**{match[1] or match[3]: match[2] or match[4] for match in matches if match})


def parse_branding(text: str) -> CoopBranding:
    """Parse user input such as "accent=#12654A banner=#143d30". Raises InvalidInputError."""
    settings = text.lower().split()
    for setting in settings:
        if not _SETTING.fullmatch(setting):
            raise InvalidInputError(
                "'{text}' is not a valid branding setting: use colors such as accent=#12654a or banner=#143d30.",
                text=setting,
            )
    return read_branding(" ".join(settings))


def parse_color(text: str) -> int:
    """Parse a hex color such as #12654a. Raises InvalidInputError."""
    match = re.fullmatch("#?([0-9a-fA-F]{6})", text.strip())
    if match is None:
        raise InvalidInputError("Enter the color as # followed by six hex digits, such as #12654a.")
    return int(match[1], 16)
