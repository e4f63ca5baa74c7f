"""Uses the installed package: use.py URL CA_FILE [URL CA_FILE]… The other languages have the same program.

For each pair, it prints an ID, `refused STATUS`, `unavailable WHY` or `invalid WHY`. A CA_FILE `-` means none.
"""
import asyncio
import os
import sys

from stint_ids import Ids, Refused, Unavailable


def answer(url: str, ca_file: str) -> str:
    file = None if ca_file == "-" else ca_file
    try:
        ids = Ids(url, os.environ["STINT_KEY"], "orders", timeout=30, patience=0.05, ca_file=file)
    except ValueError as error:
        return f"invalid {error}"
    with ids:
        while True:
            try:
                return str(max(ids.next(), asyncio.run(ids.next_async())))
            except Refused as error:
                return f"refused {error.status}"
            except Unavailable as error:
                if " failed: " in str(error):  # Otherwise the request is still in progress.
                    return f"unavailable {error}"


for pair in zip(sys.argv[1::2], sys.argv[2::2]):
    print(answer(*pair))
