"""Runs three nodes under load while they change between two builds of varve_process_node, one for
each version of libraft. Every restart opens data that the other version may have written.

Usage: test_mixed.py PROGRAM_A PROGRAM_B
"""

import signal
import sys
import tempfile
import threading
from pathlib import Path

from main import CLIENTS, NODES, Trial, wait_until
from nodes import make_network


class MixedTrial(Trial):
    def __init__(self, seed, programs, directory, network):
        super().__init__(seed, programs[0], directory, network)
        self.programs = [str(program) for program in programs]
        self.place = self.nodes[0].command.index(self.programs[0])

    def version_of(self, node):
        return self.programs.index(node.command[self.place])

    def switch(self, node):
        """The node runs the other build from its next start."""
        node.command[self.place] = self.programs[1 - self.version_of(node)]

    def find_leader(self):
        wait_until(lambda: self.append(f"probe{len(self.history.appends)}").outcome == "ok",
                   "no leader")
        return self.leader

    def upgrade_and_return(self):
        """Changes one node at a time, there and back. Each version leads each mixture."""
        for step, node in enumerate(self.nodes * 2):
            node.kill()
            self.work_goes_on()
            self.switch(node)
            if step == 1:  # it catches up from the other version's log
                node.start()
                node.lose_disk()
            node.start()
            self.catch_up(node)
            for version in {self.version_of(one) for one in self.nodes}:
                self.have_lead(version)

    def catch_up(self, node):
        end = len(self.history.records)
        self.work_goes_on()
        wait_until(lambda: self.read(node, end) > end, f"{node.name} catches up")

    def have_lead(self, version):
        def leads():
            leader = self.find_leader()
            if self.version_of(leader) == version:
                return True
            leader.kill()
            leader.start()
            self.catch_up(leader)
            return False

        wait_until(leads, f"{self.programs[version]} leads")
        self.work_goes_on()

    def switch_all_at_once(self):
        for node in self.nodes:
            node.kill()
            self.switch(node)
        for node in self.nodes:
            node.start()
        self.work_goes_on()

    def run_upgrades(self):
        for node in self.nodes:
            node.start()
        threads = [threading.Thread(target=self.guard, args=(self.read_for_a_while,))]
        threads += [threading.Thread(target=self.guard, args=(self.append_for_a_while, client))
                    for client in range(CLIENTS)]
        for thread in threads:
            thread.start()
        try:
            self.work_goes_on()
            self.upgrade_and_return()
            self.switch_all_at_once()
            self.switch_all_at_once()
        finally:
            self.over.set()
            for thread in threads:
                thread.join()

    def run_faults(self):
        for node in self.nodes[:1 + self.seed % 2]:
            self.switch(node)
        self.run(seconds=8)


def passes(scenario, seed, programs, network):
    with tempfile.TemporaryDirectory(prefix="varve-libraft-") as directory:
        trial = MixedTrial(seed, programs, Path(directory), network)
        try:
            scenario(trial)
            trial.finish()
            wrong = trial.history.check()
        except (TimeoutError, RuntimeError) as error:
            wrong = [str(error)]
            wrong += [" ".join([node.name, *node.ask("status"), node.errors.read_text()])
                      for node in trial.nodes]
        finally:
            trial.close()
    wrong += trial.hung
    print(f"{scenario.__name__}, seed {seed}: {len(trial.history.acknowledged())} acknowledged, "
          f"{len(wrong)} violations", *trial.happened, flush=True)
    for line in wrong[:20]:
        print("  " + line)
    return not wrong


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the clean-up runs
    programs = [Path(argument) for argument in sys.argv[1:3]]
    runs = [(MixedTrial.run_upgrades, 0), (MixedTrial.run_faults, 1), (MixedTrial.run_faults, 2)]
    network = make_network(NODES)
    try:
        results = [passes(scenario, seed, programs, network) for scenario, seed in runs]
    finally:
        network.close()
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
