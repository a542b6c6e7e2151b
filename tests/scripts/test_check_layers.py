"""The checks that no code decides by an error's text, or has a loop that gcc 12 miscompiles."""

import runpy
import tempfile
import unittest
from pathlib import Path

CHECK = runpy.run_path(str(Path(__file__).resolve().parents[2] / "scripts/check_layers.py"))

VIOLATIONS = {
    "include/varve/detail/base/a.hpp": 'return error.context().find("no key") != npos;',
    "src/stream/b.cpp": 'std::string_view range = status.message; range.find(") are damaged");',
    "src/raft/c.cpp": 'if (why.ends_with("certificate")) return true;',
    "src/cli/d.cpp": 'const std::string text(error.message()); text.starts_with("varve ");',
    "src/tier/e.cpp": 'if (error.context() == "it is missing") return {};',
    "src/http/console/f.js": "const shown = error.message.replace(/;.*$/, '');",
    "python/varve/g.py": 'if "are lost" in str(error): pass',
    "examples/h.c": 'if (strstr(varve_last_error(), "lost")) return 1;',
}


def faults(files: dict[str, str], check: str = "check_error_texts") -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        for path, text in files.items():
            (Path(folder) / path).parent.mkdir(parents=True, exist_ok=True)
            (Path(folder) / path).write_text(f"\n{text}\n", encoding="utf-8")
        errors: list[str] = []
        CHECK[check](Path(folder), errors)
        return sorted(error.partition(": ")[0] for error in errors)


class ErrorTexts(unittest.TestCase):
    def test_a_violation_is_found_in_every_folder_and_language(self) -> None:
        self.assertEqual(faults(VIOLATIONS), sorted(f"{path}:2" for path in VIOLATIONS))

    def test_showing_a_text_is_allowed(self) -> None:
        shown = 'auto text = error.context();\nlog("failed: " + text);\n}\n{\ntext.find("x");'
        self.assertEqual(faults({"src/stream/a.cpp": shown}), [])

    def test_only_the_listed_file_parses_texts_of_older_nodes(self) -> None:
        parse = 'message.find(") are damaged");'
        files = {"src/common/legacy_error_texts.hpp": parse, "src/common/b.hpp": parse}
        self.assertEqual(faults(files), ["src/common/b.hpp:2"])


class Loops(unittest.TestCase):
    def test_only_an_increment_that_uses_the_condition_s_variable_is_found(self) -> None:
        files = {"src/a.cpp": "for (int at = 0; const auto run = first(at);\n at = run->end) {}",
                 "src/b.cpp": "for (Items items(json); auto item = items.next();) use(item);",
                 "src/d.cpp": "for (int one : all) add(one);\nauto sum = get();\nreturn sum;",
                 "src/c.cpp": "for (int at = 0; auto item = next(); ++at) use(item);"}
        self.assertEqual(faults(files, "check_loops"), ["src/a.cpp:2"])


if __name__ == "__main__":
    unittest.main()
