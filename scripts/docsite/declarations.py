"""The public declarations of one language, as the readers of the sources return them."""

from collections.abc import Iterator
from dataclasses import dataclass, field


@dataclass(eq=False)
class Block:
    """Adjacent declarations and the comment that they share."""

    code: str
    comment: str
    note: str = ""  # a free-standing comment above them


@dataclass(eq=False)
class Declaration:
    name: str  # with its class and its module's namespace, as in stream::Broker::open
    label: str  # without those
    file: str  # relative to the checkout
    block: Block
    is_field: bool = False
    members: list["Declaration"] = field(default_factory=list)
    constants: list[str] = field(default_factory=list)  # those of an enum without a name


@dataclass
class Api:
    syntax: str  # the language of its code blocks
    declarations: list[Declaration] = field(default_factory=list)
    preambles: dict[str, str] = field(default_factory=dict)  # the first comment of each header


def with_members(declarations: list[Declaration]) -> Iterator[Declaration]:
    for declaration in declarations:
        yield declaration
        yield from with_members(declaration.members)
