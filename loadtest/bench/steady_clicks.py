"""Measures the rows of statistics after half an hour of visitors on a million links: steady_clicks.py PROGRAM

Unlike in sizes.py, rows are updated again and again, so the tables have gaps.
"""
# mypy: allow-untyped-calls

import sys
from contextlib import ExitStack
from pathlib import Path

from fleet import Fleet
from scaling import send, wait_until_counted
from servers import Failed, work_directory
from sizes import print_row_sizes

LINKS, RATE, SECONDS = 1_000_000, 2_000, 1_800


def main(stint: Path) -> None:
    with ExitStack() as stack:
        work = stack.enter_context(work_directory())
        fleet = Fleet(work, stint, stack, LINKS)
        nodes = [stack.enter_context(fleet.node(STINT_HTTP__TRUSTED_PROXIES="127.0.0.1/32"))]
        print(f"{send(fleet, nodes, 'visitors', SECONDS, RATE=RATE):.0f} redirects a second")
        wait_until_counted(fleet, nodes)
        print_row_sizes(fleet, "click_days", "click_quarters", "click_totals")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    try:
        main(Path(sys.argv[1]).resolve())
    except Failed as error:
        sys.exit(str(error))
