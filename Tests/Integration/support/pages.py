"""The pages of the documentation: their examples, links and tables."""

import re
import shlex
import textwrap
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
FOLDER = ROOT / "docs"
README = ROOT / "README.md"
SHELL = "sh"
MANUAL_PAGES = sorted(FOLDER.rglob("*.md"))


def page_file(name: str) -> Path:
    """A page's name is unique among the folders, because messages and the installed manual have no folder."""
    (path,) = [page for page in MANUAL_PAGES if page.name == name]
    return path


@dataclass(frozen=True)
class Block:
    """A fenced block. Its language says what to do with it: `sh` is run, none is shown, any other is a file."""

    place: str
    section: str
    language: str
    text: str

    @property
    def path(self) -> str:
        """Where the file belongs: the comment in the first line says so."""
        found = re.match(r"# (/\S+|\w+\.conf)\n", self.text)
        assert found, (
            f"{self.place}: the first line of a {self.language} block must be the comment `# /path/of/the/file`"
        )
        return found[1]

    def is_output_of(self, step: "Block") -> bool:
        """It has no language, and only an empty line is between the two."""
        start, own = (int(block.place.partition(":")[2]) for block in (step, self))
        return not self.language and own == start + step.text.count("\n") + 3

    @property
    def script(self) -> str:
        """Shell commands that do what the reader does with the block."""
        if self.language == SHELL:
            return self.text
        path = shlex.quote(self.path)
        return f"mkdir -p $(dirname {path})\ncat >{path} <<'END OF FILE'\n{self.text}END OF FILE\n"


def blocks(page: Path) -> list[Block]:
    """The fenced blocks of a page, without the indentation that they have in a list."""
    text = page.read_text()
    return [
        Block(
            place=f"{page.name}:{text.count(chr(10), 0, found.start()) + 1}",
            section=(re.findall(r"(?m)^##+ (.+)$", text[: found.start()]) or [""])[-1],
            language=found[2],
            text=textwrap.dedent(found[3]),
        )
        for found in re.finditer(r"(?ms)^( *)```(\w*)\n(.*?)^\1```$", text)
    ]


def examples(page: Path, section: str | None = None) -> list[Block]:
    return [block for block in blocks(page) if block.language and section in (None, block.section)]


def shown_output(step: Block) -> str:
    """The output that the page shows right after a step; empty if there is none."""
    return "".join(block.text for block in blocks(page_file(step.place.partition(":")[0])) if block.is_output_of(step))


def shows(output: str, shown: str) -> bool:
    """Whether the output has a page's text, in which `…` stands for any text."""
    pattern = ".*".join(re.escape(" ".join(part.split())) for part in shown.split("…") if part.strip())
    return re.search(pattern, " ".join(output.split())) is not None


# The next three functions find code by its content. Tests that only borrow a page's setup use them, so that new wording
# and new headings do not break those tests.


def code_block(page: str, words: str) -> str:
    """The first fenced block of a page that contains these words."""
    return _block_with(page, words).text


def inline_code(page: str, words: str) -> str:
    """The first code span of a page that begins with these words."""
    found = re.search(rf"`({re.escape(words)}[^`]*)`", " ".join(page_file(page).read_text().split()))
    assert found, f"{page} has no code that begins with {words}"
    return found[1]


def procedure(page: str, words: str) -> list[Block]:
    """The examples of the section in which a block contains these words."""
    return examples(page_file(page), _block_with(page, words).section)


def _block_with(page: str, words: str) -> Block:
    found = [block for block in blocks(page_file(page)) if words in block.text]
    assert found, f"{page} has no block with {words}"
    return found[0]


def links(page: Path) -> list[str]:
    """The targets of the links, but for those in code."""
    text = re.sub(r"(?ms)^ *```.*?^ *```$|`[^`\n]*`", "", page.read_text())
    return re.findall(r"\[[^\]]*\]\(([^)\s]+)\)", text)


def anchors(page: Path) -> set[str]:
    """The names by which links reach the headings, as GitHub makes them."""
    text = re.sub(r"(?ms)^ *```.*?^ *```$", "", page.read_text())
    headings = re.findall(r"(?m)^#+ (.+)$", text)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def rows(page: Path, first: str) -> list[list[str]]:
    """The rows of all tables whose first column is called `first`, without the marks of code."""
    found, inside = [], False
    for line in page.read_text().splitlines():
        cells = [cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]]
        if not cells:
            inside = False
        elif inside:
            found.append([cell.replace("`", "") for cell in cells])
        elif cells[0] == first:
            inside = True
    return [row for row in found if set(row[0]) != {"-"}]
