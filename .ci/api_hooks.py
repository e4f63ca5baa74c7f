"""Teaches Schemathesis to send NDJSON."""

import json

import schemathesis


@schemathesis.serializer("application/x-ndjson")
def one_line(_context, row):
    return row if isinstance(row, bytes) else json.dumps(row).encode() + b"\n"
