"""Turns the examples of an OpenAPI operation into a request that can be shown and sent."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from dataclasses import dataclass, replace
from urllib.parse import quote, urlencode

from coopnode.common.schemas import Json
from coopnode.modules.api_docs.examples import PLACEHOLDERS
from coopnode.node.server.api.endpoints import JSON, MSGPACK


@dataclass(frozen=True)
class ExampleRequest:
    """One HTTP request."""

    method: str
    target: str
    """The path with the query string."""
    body: str
    """JSON, or empty."""
    needs_token: bool
    is_binary: bool
    """Whether the response would garble a terminal."""

    @classmethod
    def from_operation(cls, method: str, path: str, operation: Json) -> ExampleRequest:
        """Collect an operation's examples."""
        query = {}
        for parameter in operation["parameters"]:
            if "example" not in parameter:
                continue
            if parameter["in"] == "path":
                path = path.replace(f"{{{parameter['name']}}}", quote(parameter["example"], safe=""))
            else:
                query[parameter["name"]] = parameter["example"]
        body = ""
        if "requestBody" in operation:
            body = json.dumps(operation["requestBody"]["content"][JSON].get("example", {}), indent=2)
        return cls(
            method=method.upper(),
            target=f"{path}?{urlencode(query)}" if query else path,
            body=body,
            needs_token="security" in operation,
            is_binary=MSGPACK in operation["responses"]["200"]["content"],
        )

    def substitute(self, real_values: Mapping[str, str]) -> ExampleRequest:
        """Return a copy in which made-up IDs, the keys of *real_values*, are replaced."""
        target = self.target
        body = self.body
        for example, value in real_values.items():
            target = target.replace(example, quote(value, safe=""))
            body = body.replace(json.dumps(example), json.dumps(value))
        return replace(self, target=target, body=body)

    def find_placeholders(self) -> dict[str, str]:
        """Return the made-up values in the request, each with what belongs there."""
        return {value: hint for value, hint in PLACEHOLDERS.items() if value in self.target + self.body}

    def to_curl(self) -> str:
        """Return a shell command, which reads the variables SHOP and TOKEN."""
        method = "" if self.method == "GET" else f" -X {self.method}"
        lines = [f'curl{method} "$SHOP{self.target}"']
        if self.needs_token:
            lines.append('-H "Authorization: Bearer $TOKEN"')
        if self.body:
            lines += [f"-H 'Content-Type: {JSON}'", f"-d {shlex.quote(self.body)}"]
        if self.is_binary:
            lines.append("-o response.msgpack")
        return " \\\n  ".join(lines)
