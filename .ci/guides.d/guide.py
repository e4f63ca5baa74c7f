"""Reads the code blocks of a page, and follows them.

A block that begins with `# /PATH` is a file. Any other block with a language has commands. `# On A, B` and
`# /PATH on A, B` name its machines. A block is found by its heading, or by `<!-- tested: NAME -->` above it.
"""

import re
import textwrap
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from machines import Machine, Network, in_parallel

HEADING_OR_BLOCK = re.compile(
    r"^#+ (?P<heading>[^\n]+)|(?:<!-- tested: (?P<name>[^\n]+) -->\n)?^ *```(?P<language>\w*)\n(?P<text>.*?)^ *```",
    re.MULTILINE | re.DOTALL,
)


@dataclass
class Block:
    heading: str
    name: str | None
    text: str
    used: bool = False


class Guide:
    def __init__(self, page: str, network: Network, machine: str, user: str = "root") -> None:
        """`machine` gets the blocks that don't name one."""
        self.page = page
        self.network = network
        self.machine = machine
        self.user = user
        self.blocks: list[Block] = []
        heading = ""
        for found in HEADING_OR_BLOCK.finditer(Path("docs", page).read_text()):
            heading = found["heading"] or heading
            if found["language"]:
                self.blocks.append(Block(heading, found["name"], textwrap.dedent(found["text"])))

    def take(self, name: str) -> list[Block]:
        blocks = [block for block in self.blocks if name in (block.heading, block.name)]
        assert blocks, f"{self.page} has no block for {name!r}"
        for block in blocks:
            block.used = True
        return blocks

    def commands(self, *names: str) -> str:
        return "".join(block.text for name in names for block in self.take(name))

    def follow(self, *names: str) -> str:
        """Follows these blocks in turn, and returns the last one's output."""
        output = ""
        for block in (block for name in names for block in self.take(name)):
            output = self.follow_block(block)
        return output

    def follow_block(self, block: Block) -> str:
        place = re.match(r"# (?:On|/\S+ on) (.+)", block.text)
        machines = [self.network[name] for name in (place[1] if place else self.machine).split(", ")]
        return in_parallel(partial(self.apply, block), machines)[0]

    def apply(self, block: Block, machine: Machine) -> str:
        if path := re.match(r"# (/\S+)", block.text):
            machine.write(path[1], block.text)
            return ""
        return machine.run(block.text, self.user)

    def expect_all_used(self, *except_for: str) -> None:
        """`except_for` has names of blocks, or headings."""
        self.expect_used([block for block in self.blocks if not {block.name, block.heading} & set(except_for)])

    def expect_sections_used(self, *headings: str) -> None:
        self.expect_used([block for block in self.blocks if block.heading in headings])

    def expect_used(self, blocks: list[Block]) -> None:
        left = [block.text for block in blocks if not block.used]
        assert not left, f"no test runs these blocks of {self.page}:\n" + "\n".join(left)
