"""Cuts a declaration and its comments out of a C or C++ header, given one of its lines."""

import re
import textwrap

COMMENT_OR_LITERAL = re.compile(r"""//.*|/\*[\s\S]*?\*/|"(?:\\.|[^"\\\n])*"|(?<!\w)'\\?.'""")
BANNER_OR_LINT = re.compile(r"-{4} .* -+|NOLINT.*")
TYPE_HEAD = re.compile(r"^\s*(class|struct) ", re.MULTILINE)


class HeaderText:
    """Lines are counted from 0."""

    def __init__(self, source: str) -> None:
        self.lines = source.splitlines()
        blanked = COMMENT_OR_LITERAL.sub(lambda found: re.sub(r".", " ", found[0]), source)
        self.code = blanked.splitlines()

    def is_comment(self, line: int) -> bool:
        return not self.code[line].strip() and self.lines[line].lstrip().startswith(("/", "*"))

    def comment(self, first: int, end: int) -> str:
        lines = (re.sub(r"^\s*(//|/\*|\*(?!/)) ?|\s*\*/$", "", line)
                 for line in self.lines[first:end])
        return "\n".join(line for line in lines if not BANNER_OR_LINT.fullmatch(line)).strip()

    def preamble(self) -> str:
        return self.comment(0, next(line for line, code in enumerate(self.code) if code.strip()))

    def first_line(self, line: int) -> int:
        """Returns the line on which the declaration at `line` starts."""
        while line and not re.search(r"^\s*(#|$)|[;{}:]\s*$", self.code[line - 1]):
            line -= 1
        return line

    def comment_above(self, line: int) -> tuple[str, int]:
        """Returns the comment that ends directly above `line`, and its first line."""
        first = line
        while first and self.is_comment(first - 1):
            first -= 1
        return self.comment(first, line), first

    def note_above(self, line: int) -> str:
        """Returns a comment that a blank line separates from `line`, unless it is the preamble."""
        if line == 0 or self.lines[line - 1].strip():
            return ""
        note, first = self.comment_above(line - 1)
        return note if first else ""

    def is_unbroken(self, first: int, end: int) -> bool:
        """Whether no blank line, comment or access specifier is among these lines."""
        return all(re.search(r"[^\s:]\s*$", code) for code in self.code[first:end])

    def trailing_comment(self, line: int) -> str:
        rest = self.lines[line][len(self.code[line].rstrip()):]
        return rest if rest.lstrip().startswith("//") else ""

    def cut(self, first: int, with_body: bool) -> tuple[str, int]:
        """Returns the declaration with its trailing comment, and its last line."""
        if self.code[first].startswith("#"):
            return self.lines[first], first
        depth = 0
        for last in range(first, len(self.code)):
            for token in re.finditer(r"[(){};]|(?<=\s):(?=\s)", self.code[last]):
                before = self.lines[first:last] + [self.lines[last][:token.start()]]
                is_initializer = token[0] == ":" and not TYPE_HEAD.search("\n".join(before))
                if depth == 0 and token[0] == ";":
                    return tidy(self.lines[first:last + 1]), last
                if depth == 0 and not with_body and (token[0] == "{" or is_initializer):
                    return tidy(before) + ";" + self.trailing_comment(last), last
                depth += (token[0] in "({") - (token[0] in ")}")
        raise ValueError(f"the declaration on line {first + 1} does not end")


def tidy(lines: list[str]) -> str:
    """Removes indentation, internal macros and NOLINT, and keeps continued parameters aligned."""
    code = re.sub(r"VARVE_DETAIL_\w+::| VARVE_LIFETIMEBOUND| *// NOLINT.*", "", "\n".join(lines))
    lines = textwrap.dedent(code).rstrip().splitlines()
    shift = 0
    for number, line in enumerate(lines):
        if "VARVE_EXPORT " in line:
            lines[number], shift = line.replace("VARVE_EXPORT ", ""), len("VARVE_EXPORT ")
        elif line.startswith(" " * (shift + 1)):
            lines[number] = line[shift:]
    return "\n".join(lines)
