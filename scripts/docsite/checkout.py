"""Puts the files outside docs/ that pages link to into the site, below source/."""

import posixpath
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote, urlsplit

import prose
from dialect import with_links

FOLDER = "source"
IMAGES = {".png", ".svg", ".jpg", ".gif"}
SYNTAXES = {".hpp": "cpp", ".h": "c", ".cjs": "js", ".txt": "text", ".supp": "text", "": "text"}


class Checkout:
    """A *path* is relative to the checkout, and a *place* to the site."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.pending: list[str] = []
        self.places: dict[str, str] = {}

    def place_of(self, path: str) -> str:
        """Also notes that the site needs the file."""
        if path == "docs":
            return "README.md"
        if path.startswith("docs/"):
            return path.removeprefix("docs/")
        file = self.root / path
        if path.startswith("..") or not file.exists():
            raise FileNotFoundError(f"the checkout has no {path}")
        if path not in self.places:
            # A folder's page stands beside it, because MkDocs takes a README.md for index.md.
            is_shown_as_it_is = file.is_file() and file.suffix in {".md", *IMAGES}
            self.places[path] = f"{FOLDER}/{path}{'' if is_shown_as_it_is else '.md'}"
            self.pending.append(path)
        return self.places[path]

    def relink(self, markdown: str, path: str) -> str:
        """Makes the links of the page at `path` lead to places."""
        folder = posixpath.dirname(self.place_of(path))

        def change(address: str) -> str:
            url = urlsplit(address)
            if url.scheme or not url.path:
                return address
            target = posixpath.normpath(posixpath.join(posixpath.dirname(path), unquote(url.path)))
            try:
                place = self.place_of(target)
            except FileNotFoundError as missing:
                raise FileNotFoundError(f"{path} links to {address}, but {missing}") from None
            anchor = f"#{url.fragment}" if url.fragment and target.endswith(".md") else ""
            return posixpath.relpath(place, folder or ".") + anchor

        return with_links(markdown, change)

    def linked_files(self) -> Iterator[tuple[str, str | bytes]]:
        """Yields the place and content of each file that was linked, also from these files."""
        while self.pending:
            path = self.pending.pop()
            file = self.root / path
            if file.is_dir():
                yield self.places[path], unsearched(path, self.listing(file))
            elif file.suffix in IMAGES:
                yield self.places[path], file.read_bytes()
            elif file.suffix == ".md":
                yield self.places[path], self.relink(file.read_text(encoding="utf-8"), path)
            else:
                code = file.read_text(encoding="utf-8", errors="replace").rstrip()
                syntax = SYNTAXES.get(file.suffix, file.suffix[1:])
                yield self.places[path], unsearched(path, prose.fenced(code, syntax))

    def listing(self, folder: Path) -> str:
        names = [entry.name for entry in sorted(folder.iterdir())
                 if not entry.name.startswith(".") and entry.name not in ("__pycache__", "build")]
        links = "\n".join(f"- [`{name}`]({folder.name}/{name})" for name in names)
        return self.relink(links, folder.relative_to(self.root).as_posix())


def unsearched(path: str, body: str) -> str:
    return (f"---\ntitle: {path}\nsearch: {{exclude: true}}\nhide: [toc]\n---\n\n"
            f"# {prose.escape(path)}\n\n{body}\n")
