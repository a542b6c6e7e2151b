"""Links a test program with one changed file, without rebuilding what includes that file.

The changed file is compiled alone and linked first, so its functions replace those of the build.
That needs a build without inlining. A change to a template or a constant may not take effect.
"""

import functools
import json
import shlex
import subprocess
from pathlib import Path


class Overlays:
    def __init__(self, sources: Path, build: Path) -> None:
        self.sources = sources
        self.build = build
        self.commands: dict[Path, list[str]] = {}
        for entry in json.loads((build / "compile_commands.json").read_text()):
            files = [entry["file"]]
            if "/Unity/" in entry["file"]:
                files = Path(entry["file"]).read_text().split('"')[1::2]
            self.commands.update({Path(file): shlex.split(entry["command"]) for file in files})

    @classmethod
    def of_preset(cls, sources: Path, preset: str, programs: set[str]) -> "Overlays":
        """Builds the programs in the preset's usual directory, which overlays never change."""
        subprocess.run(["./dev", "build", preset, *sorted(programs)], cwd=sources, check=True)
        return cls(sources, sources / "build" / preset)

    def compiler_for(self, file: Path) -> list[str]:
        """The compiler and flags of `file`, or for a header those of a source in its module."""
        module = self.sources / "src" / (file.parts[1] if file.parts[0] == "src" else "core")
        words = self.commands.get(self.sources / file) or next(
            words for path, words in self.commands.items() if path.is_relative_to(module))
        kept = ("-I", "-D", "-std", "-isystem", "-fvisibility", "-fPI", "-m")
        return words[:1] + [word for before, word in zip(words, words[1:])
                            if word.startswith(kept) or before == "-isystem"]

    @functools.cache
    def linker_for(self, program: str) -> list[str]:
        steps = subprocess.run(["ninja", "-t", "commands", "-s", program], cwd=self.build,
                               check=True, capture_output=True, text=True).stdout
        return shlex.split(next(step for step in steps.split("&&") if " -o " in step))

    def compile(self, file: Path, text: str, scratch: Path, level: str = "-O0") -> bool:
        """Compiles `text` in the place of `file`. Returns whether that worked."""
        changed = scratch / file.name
        changed.write_text(text)
        keep = ["-fkeep-inline-functions"] if file.suffix == ".hpp" else []
        command = [*self.compiler_for(file), *keep, level, "-w", "-ffunction-sections", "-iquote",
                   str(self.sources / file.parent), "-xc++", "-c", str(changed), "-o", "overlay.o"]
        return subprocess.run(command, cwd=scratch, capture_output=True).returncode == 0

    def link(self, program: str, scratch: Path) -> Path | None:
        """Links `program`, a path in the build, with what compile() has left in `scratch`."""
        linker, *words = self.linker_for(program)
        linked = scratch / Path(program).name
        words[words.index("-o") + 1] = str(linked)
        command = [linker, str(scratch / "overlay.o"), *words,
                   "-Wl,--allow-multiple-definition,--gc-sections"]
        made = subprocess.run(command, cwd=self.build, capture_output=True)
        return linked if made.returncode == 0 else None
