"""`docs/admin.md` lists every path of the admin port, and OpenAPI describes each of them."""

import re
import textwrap

from tests.tidy import pages
from trio_dynomite.admin.application import ENDPOINTS
from trio_dynomite.admin.endpoint import Endpoint
from trio_dynomite.admin.openapi import openapi


def asked(one: Endpoint) -> str:
    """The path, with the fields of a query, and a lock if it needs an operator's token."""
    fields = [
        field.name for field in one.fields if one.method == "GET" and f"{{{field.name}}}" not in one.path
    ]
    query = "?" + "&".join([f"{name}={name.upper()}" for name in fields]) if fields else ""
    path = re.sub(r"{(\w+)}", lambda found: found[1].upper(), one.path)
    return f"`{path}{query}`{'🔒' if one.changes else ''}"


def test_the_page_lists_every_path() -> None:
    lines = [f"* **{title}**: {', '.join(map(asked, endpoints))}" for title, endpoints in ENDPOINTS.items()]
    items = [textwrap.fill(line, 120, subsequent_indent="  ", break_on_hyphens=False) for line in lines]
    pages.check("admin.md", "paths", "\n".join(items) + "\n")


def test_openapi_describes_every_path() -> None:
    document = openapi(ENDPOINTS)
    operations = [each for path in document["paths"].values() for each in path.values()]
    assert len(operations) == sum(map(len, ENDPOINTS.values()))
    assert len({each["operationId"] for each in operations}) == len(operations)
    for path, methods in document["paths"].items():
        told = [
            each["name"]
            for one in methods.values()
            for each in one.get("parameters", ())
            if each["in"] == "path"
        ]
        assert told == re.findall(r"{(\w+)}", path)
