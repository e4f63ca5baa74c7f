"""Teaches Schemathesis NDJSON, and the rules of the API that a schema can't describe."""

import json
import re

import schemathesis

# Why a request that fits its schema may still be refused, as patterns for "type field: detail". Any other refusal means
# that the document lacks a constraint.
RULES = [
    # URLs, hosts, aliases and hashes have a syntax that only a parser can check.
    r"^(invalid-url|invalid-alias|alias-reserved) ",
    r" (rules\[\d+\]\.url|address|pattern|restore\.(drawn_code|former_codes|password_hash)):",
    r"at least one visible character| password: leave out control characters",
    r" (host|other|logo|home_url|unknown_url|expired_url): (?!invalid)",
    r" social\.image: use the image's| redirect_status: \d+ is not one of|`name` must be one of",
    # The description lists or names the possible values.
    r" (rules\[\d+\]\.devices|disabled\.status): use |`tz` must be|`group` has an unknown name",
    r" time_zone: use the IANA name| ids: item \d+ isn't a decimal number",
    # From 10^14 on, a floating-point number may have been rounded, so it doesn't count as an integer.
    r"invalid type: floating point `(\d{15,}\.0|[\d.]+e\+?\d\d+)`",
    # An ID is never a floating-point number.
    r" ids\[\d+\]: a whole number, or a string of digits",
    # It depends on the time, or on what is stored.
    r"use a time in the future|between the years",
    r"^(idempotency-key-reused|target-refused|link-loop) |`cursor` (must be|is unknown)",
    r"is not a short domain of this service|no team has ",
    r"isn't scrambled|has another number of digits|the name matches the pattern|is decided when it is added",
    # Objects that are also in answers stay open in the document, so that generated clients survive a new field.
    r"(?s) (rules\[\d+\]|social|disabled)\..*: unknown field|unknown field .*, expected one of `scheme`",
    # Schemathesis' coverage phase sends an empty text for this date-time.
    r" rules\[\d+\]\.from: use RFC 3339",
    # One field depends on another.
    r" (start|stride|offset|remainder|max|floor|resume|count|namespaces|reuse|valid_from|size|epoch_ms): (?!invalid)",
    r" (digits: use|period: say when) |: leave `\w+` out, because ",
    r" (restore\.(deleted|visits)|rules\[\d+\](\.until)?): (?!invalid)",
    r"`sort=clicks` can't be combined|with `owner=all`|`interval=hour`|a `tag` on a `domain`",
    r" owner: `\w+` is a built-in owner",
    r" mode: send such a row| (highest_ids|complete): (?!invalid)|`campaign` can't be",
    r"either `from` or `days`|`from` and `until` with|`tagged=now` can't|such a light colour",
]


@schemathesis.serializer("application/x-ndjson")
def one_line(_context, row):
    return row if isinstance(row, bytes) else json.dumps(row).encode() + b"\n"


@schemathesis.deserializer("application/x-ndjson")
def last_line(_context, response):
    if not response.content:
        raise NotImplementedError("there is no line to check")
    return json.loads(response.content.splitlines()[-1])


@schemathesis.check
def refusal_has_a_known_reason(_context, response, case):
    if case.meta and case.meta.generation.mode.is_positive and response.status_code in (400, 422):
        problem = response.json()
        refusal = f"{problem['type'].rsplit('/')[-1]} {problem.get('field', '')}: {problem['detail']}"
        # The pattern of `owner` doesn't say that its number must fit into 64 bits.
        if "`owner` must be" in refusal and re.fullmatch(r"[+-]?\d{19,}", str((case.query or {}).get("owner"))):
            return
        assert any(re.search(rule, refusal) for rule in RULES), f"the document allows this request: {refusal}"
