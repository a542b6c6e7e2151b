"""Reads the Python API from python/varve without importing it, which would need a build."""

import ast
import re
import textwrap
from collections.abc import Iterator
from pathlib import Path

from declarations import Api, Block, Declaration, with_members

PACKAGE = "python/varve"
DEFINITIONS = (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)


class Module:
    def __init__(self, root: Path, name: str) -> None:
        self.file = f"{PACKAGE}/{name}.py"
        source = (root / self.file).read_text(encoding="utf-8")
        self.lines = source.splitlines()
        self.body = ast.parse(source).body

    def text(self, first: int, last: int | None) -> str:
        return textwrap.dedent("\n".join(self.lines[first - 1:last])).rstrip()

    def declarations(self, body: list[ast.stmt], scope: str = "") -> Iterator[Declaration]:
        fields = None  # the block of the adjacent fields of a class
        for node in body:
            label = name_of(node)
            if not label or (label.startswith("_") and not label.endswith("__")):
                continue
            if isinstance(node, DEFINITIONS):
                fields = None
                yield self.definition(node, scope)
                continue
            code = self.text(node.lineno, node.end_lineno)
            if fields and scope:
                fields.code += "\n" + code
            else:
                fields = Block(code, "")
            yield Declaration(scope + label, label, self.file, fields, is_field=bool(scope))

    def definition(self, node: ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef,
                   scope: str) -> Declaration:
        first = min(one.lineno for one in [node, *node.decorator_list])
        head = self.text(first, max(node.lineno, node.body[0].lineno - 1))
        is_class = isinstance(node, ast.ClassDef)
        members = list(self.declarations(node.body, f"{scope}{node.name}.")) if is_class else []
        return Declaration(scope + node.name, node.name, self.file,
                           Block(head.removesuffix(":"), ast.get_docstring(node) or ""),
                           members=members)


def name_of(node: ast.stmt) -> str:
    if isinstance(node, DEFINITIONS):
        return node.name
    if isinstance(node, ast.Assign):
        return ast.unparse(node.targets[0])
    return ast.unparse(node.target) if isinstance(node, ast.AnnAssign | ast.AugAssign) else ""


def read_package(root: Path) -> Api:
    """Returns the names in __all__, and the type aliases that their signatures use."""
    init = Module(root, "__init__")
    exported = {name for node in init.body if isinstance(node, ast.Assign | ast.AugAssign)
                and name_of(node) == "__all__" for name in ast.literal_eval(node.value)}
    public = []
    for node in init.body:
        if isinstance(node, ast.ImportFrom) and node.module:
            module = Module(root, node.module)
            imported = exported & {alias.name for alias in node.names}
            public += [one for one in module.declarations(module.body) if one.name in imported]
    if missing := exported - {one.name for one in public}:
        raise ValueError(f"{init.file} does not import from their modules: {sorted(missing)}")
    used = set(re.findall(r"\b[A-Z]\w+", " ".join(one.block.code for one in with_members(public))))
    for path in sorted((root / PACKAGE).glob("*.py")):
        module = Module(root, path.stem)
        aliases: list[ast.stmt] = [node for node in module.body if isinstance(node, ast.Assign)
                                   and name_of(node) in used - exported]
        public += module.declarations(aliases)
    return Api("python", public)
