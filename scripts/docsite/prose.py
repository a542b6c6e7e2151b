"""Turns a comment into Markdown that shows the same text, with links to the names in it."""

import re
import textwrap
from collections.abc import Callable

# Returns the address for a name, a header or a page, or "" if it has none.
Resolver = Callable[[str], str]

TOKEN = re.compile(r"""(
      `[^`]+`
    | \bdocs/[\w/-]+\.md
    | \b[\w/]+\.h(?:pp)?\b
    | \b[\w:]+<[\w:<>]+>                    # Result<bool>
    | \b\w+(?:::\w+)+(?:\(\))?              # Errc::closed
    | \b(?:[A-Z]\w+\.)?\w+\(\)              # close()
    | \b[A-Z]\w+\.\w+ | \b(?:varve|VARVE)_\w+
)""", re.VERBOSE)


def escape(text: str) -> str:
    return re.sub(r"[\\`*_<>&|\[\]{}#]|^[-+]|(?<=^\d)\.", lambda sign: f"&#{ord(sign[0])};", text)


def inline(text: str, resolve: Resolver) -> str:
    parts = TOKEN.split(" ".join(text.split()))
    for number, part in enumerate(parts):
        if number % 2 == 0:
            parts[number] = escape(part)
        elif part.startswith("`"):
            continue  # a parameter, even if a function has the same name
        elif address := resolve(part.removesuffix("()")):
            parts[number] = f"[`{part}`]({address})"
        else:
            parts[number] = f"`{part}`"
    return "".join(parts)


def fenced(code: str, syntax: str) -> str:
    fence = "`" * max([3, *(len(ticks) + 1 for ticks in re.findall("`+", code))])
    return f"{fence}{syntax}\n{code}\n{fence}"


def paragraphs(comment: str, syntax: str, resolve: Resolver) -> list[str]:
    """An indented paragraph is code, and lines that start with "- " are a list."""
    result = []
    for paragraph in filter(None, re.split(r"\n\s*\n", comment)):
        if paragraph.startswith("  "):
            result.append(fenced(textwrap.dedent(paragraph), syntax))
            continue
        text, *items = re.split(r"^- ", paragraph, flags=re.MULTILINE)
        result += [inline(text, resolve),
                   "\n".join(f"- {inline(item, resolve)}" for item in items)]
    return [one for one in result if one]


def first_sentence(comment: str) -> str:
    return re.split(r"(?<=\.)\s", comment, maxsplit=1)[0]
