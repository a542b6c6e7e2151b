"""The parts of docs/broker/clients.md that need only Debian's packages.

The suites kafka-pypi and kafka-java run the others.
"""

import unittest

import clients_guide
from clients_guide import EXAMPLES, PAGE, PROGRAMS
from varve_server import Server


class Listings(unittest.TestCase):
    def test_the_page_names_the_examples_and_shows_a_worker(self):
        files = [file for file in EXAMPLES.iterdir() if file.suffix in (".py", ".java", ".sh")]
        self.assertCountEqual(PROGRAMS, [file.name for file in files])
        self.assertIn(f"```python\n{(EXAMPLES / 'work.py').read_text()}```", PAGE)


class Debian(clients_guide.Guide):
    def setUp(self):
        self.set_up(self.enterContext(Server()).address)

    def test_python_produces_and_consumes(self):
        self.check_producer("Python")
        self.check_consumer("Python")

    def test_the_shell_worker(self):
        self.check_worker("A shell worker")

    def test_a_job_is_a_line_and_has_no_headers(self):
        self.enter("varve queue create notes >/dev/null; "
                   "echo text | varve produce notes -k 7 --header trace=header-value", "0\t0\n")
        self.enter("varve queue work notes -- "
                   "sh -c 'cat; env | grep -e ^VARVE_JOB -e header-value | sort'",
                   "text\nVARVE_JOB_DELIVERY=1\nVARVE_JOB_KEY=7\nVARVE_JOB_OFFSET=0\n"
                   "VARVE_JOB_PARTITION=0\nVARVE_JOB_TOPIC=notes\n")


if __name__ == "__main__":
    unittest.main()
