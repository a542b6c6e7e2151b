"""The Java programs of docs/broker/clients.md. suite.py sets `target`."""

import os
import re
import shutil
from pathlib import Path

import clients_guide
from clients_guide import EXAMPLES


class JavaGuide(clients_guide.Guide):
    def install_libraries(self):
        """Does what the page's Maven command does, from the jars that `run` has installed."""
        jars = {jar.name: jar for entry in os.environ["GUIDE_CLASSPATH"].split(":")
                for jar in Path(entry).parent.glob("*.jar")}
        named = re.findall(r"<artifactId>(.*)</artifactId>\s*<version>(.*)</version>\s*</depend",
                           (EXAMPLES / "pom.xml").read_text())
        self.assertTrue(named)
        for artifact, version in named:
            self.assertIn(f"{artifact}-{version}.jar", jars)
        (self.folder / "lib").mkdir()
        for name, jar in jars.items():
            (self.folder / "lib" / name).symlink_to(jar)
        shutil.copy(EXAMPLES / "simplelogger.properties", self.folder)

    def test_programs(self):
        self.set_up(self.target.bootstrap)
        self.install_libraries()
        self.check_producer("Java")
        self.check_consumer("Java")
        self.check_worker("Work a queue in Java")
