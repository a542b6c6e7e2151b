"""Takes samples of the benchmark programs in interleaved rounds.

A sample counts if other programs used at most 8% of the machine while it ran. That load is the
busy and stolen time in /proc/stat, minus the time of the sample's processes and of kernel threads.
A noisier sample is repeated at most twice, and the quietest attempt counts.

A durable sample also measures the disk's limit, before and after its work. If either is below 70%
of the usual limit in this run, the disk gets a rest, and the sample is repeated at most twice.
"""

import itertools
import json
import math
import os
import shutil
import statistics
import subprocess
import sys
import threading
import time
from pathlib import Path

from .brokers import Deployment, broker_of, needs_kafka
from .figures import Figure, Figures
from .targets import Suite

ROOT = Path(__file__).resolve().parents[2]
OTHER_LOAD_MAX = 0.08  # of all cores
REPEATS_MAX = 2
REPEATING_S = 390  # no sample is repeated after this time, so that a busy machine finishes
REPEATING_QUICK_S = 45
SAMPLE_S_MAX = 400
# By program, or for loads with retention: how many seconds a JVM warms up, and with which loads.
WARM_UPS = {
    "traffic_bench": (60, [f"traffic/{load}/{{}}/{partitions}"
                           for partitions in (1, 100) for load in ("request", "paced")]),
    "load_bench": (180, ["load/16k/{}/100", "load/1k/{}/100", "load/256k/{}/1"]),
    "retention": (180, ["load/16k/{}/100", "load/steady/{}/100"]),
}
WARM_UP_QUICK_S = 5
SLOW_DISK = 0.7  # of its usual limit
REST_S = 20
REST_QUICK_S = 3
LONG_S = 5  # a sample that took longer is not repeated

Metrics = dict[str, float]


def say(text: str, end: str = "\n") -> None:
    print(text, end=end, file=sys.stderr, flush=True)


def script_of(program: str) -> Path | None:
    """Returns the source of a program that is written in Python."""
    path = ROOT / f"bench/{program}.py"
    return path if path.exists() else None


def busy_seconds() -> float:
    """Returns the busy and stolen time of all cores since boot."""
    tick = os.sysconf("SC_CLK_TCK")
    fields = [int(field) for field in Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:]]
    user, nice, system, _idle, _iowait, _irq, _softirq, steal = fields[:8]
    return (user + nice + system + steal) / tick


def kernel_seconds() -> float:
    """Returns the CPU time of kernel threads, which write and free the sample's pages."""
    ticks = 0
    for path in Path("/proc").glob("[0-9]*/stat"):
        try:
            fields = path.read_text().rsplit(")", 1)[1].split()
        except OSError:
            continue  # the process has exited
        if fields[1] == "2" or path.parent.name == "2":
            ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


class Failure(Exception):
    """A benchmark program did not produce a result."""


class Skipped(Failure):
    """The sample needs a peer, a command or a feature of the broker that is missing."""


class Sampler:
    def __init__(
        self, suite: Suite, programs: Path, varve: Path, directory: Path, quick: bool,
        megabytes: int | None, warm_up_s: int | None, baseline: Path | None,
    ) -> None:
        self.suite = suite
        self.programs = programs
        self.directory = directory
        self.environment = dict(os.environ, VARVE_BENCH_DIR=str(directory))
        self.environment["VARVE_BENCH_COMMAND"] = str(varve)
        self.environment.pop("VARVE_BENCH_QUICK", None)
        if quick:
            self.environment["VARVE_BENCH_QUICK"] = "1"
        self.environment.pop("VARVE_BENCH_LOAD_BYTES", None)
        if megabytes:
            self.environment["VARVE_BENCH_LOAD_BYTES"] = str(megabytes * 10**6)
        self.environment["VARVE_BENCH_SYNC_SHIM"] = str(programs / "libsync_shim.so")
        # The package that `./dev python` builds, unless the caller names another.
        self.environment.setdefault("PYTHONPATH", str(ROOT / "python"))
        self.skipped: dict[str, str] = {}  # the reason for each contender
        self.repeat_until = time.monotonic() + (REPEATING_QUICK_S if quick else REPEATING_S)
        self.discarded = 0
        self.noisy = 0
        self.limits: dict[float, list[float]] = {}  # of the samples that count, by write size
        self.rest_s = REST_QUICK_S if quick else REST_S
        self.rests = 0
        self.slowed = 0
        self.varve = varve
        self.baseline = baseline
        self.warm_up_s = WARM_UP_QUICK_S if quick and warm_up_s is None else warm_up_s
        self.brokers: dict[str | None, Deployment] = {}

    def start_broker(self, contender: str) -> None:
        """Starts the contender's broker, if it has one that is not running, and warms a JVM up."""
        name = broker_of(contender)
        if not name:
            return
        varve = self.baseline if name.startswith("baseline") else self.varve
        if not varve:
            raise Skipped(f"{contender}: skipped: name a second varve command with --baseline")
        try:
            if name not in self.brokers:
                say(f"starting {name}")
                self.brokers[name] = Deployment(name, self.directory)
                self.brokers[name].start(varve)
            if needs_kafka(contender):
                retains = contender.startswith("load/steady")
                self.warm_up(name, "retention" if retains else self.suite.program(contender))
        except (OSError, Failure) as error:
            self.brokers.pop(name).stop()
            raise Failure(f"{contender}: {error}") from None

    def warm_up(self, name: str, program: str) -> None:
        if program in self.brokers[name].warm_for:
            return
        self.brokers[name].warm_for.add(program)
        seconds, contenders = WARM_UPS[program]
        end = time.monotonic() + (seconds if self.warm_up_s is None else self.warm_up_s)
        loads = itertools.cycle(contenders)
        while time.monotonic() < end:
            self.once(next(loads).format(name))

    def stop_brokers(self, but_for: list[str]) -> None:
        for name in self.brokers.keys() - set(map(broker_of, but_for)):
            self.brokers.pop(name).stop()

    def sample(self, contender: str, counted: bool) -> Metrics:
        """Returns the first attempt on a disk that has not slowed down, or else the last one."""
        for attempt in range(1 + REPEATS_MAX):
            metrics = self.quietest(contender, counted)
            if "limit_per_s" not in metrics:
                return metrics
            limits = self.limits.setdefault(metrics["limit_bytes"], [])
            usual = max(statistics.median(limits or [0]), metrics["limit_per_s"])
            if metrics["limit_low_per_s"] >= SLOW_DISK * usual:
                break
            if attempt == REPEATS_MAX:
                self.slowed += 1
                break
            self.rests += 1
            time.sleep(self.rest_s)
        limits.append(metrics["limit_per_s"])
        return metrics

    def quietest(self, contender: str, counted: bool) -> Metrics:
        """Returns the quietest attempt. Other load does not affect a `counted` sample."""
        best: Metrics = {}
        least = math.inf
        for attempt in range(1 + REPEATS_MAX):
            metrics, other, wall = self.once(contender)
            if other < least:
                best, least = metrics, other
            if least <= OTHER_LOAD_MAX or counted:
                break
            if attempt == REPEATS_MAX or time.monotonic() > self.repeat_until or wall > LONG_S:
                self.noisy += 1
                break
            self.discarded += 1
        return best

    def once(self, contender: str) -> tuple[Metrics, float, float]:
        """Returns the metrics, the share of the machine used by others, and the duration."""
        broker = self.brokers.get(broker_of(contender))
        name = f"{contender}/iterations:1/manual_time"
        program = self.suite.program(contender)
        command = [
            str(script_of(program) or self.programs / program),
            f"--benchmark_filter=^{name}$",
            "--benchmark_format=json",
        ]
        os.sync()  # do not charge this sample for the previous one's writes
        busy, kernel, begin = busy_seconds(), kernel_seconds(), time.monotonic()
        served = broker.cpu_seconds() if broker else 0
        output, own = self.run(command, self.environment | (broker.environment() if broker else {}))
        own += broker.cpu_seconds() - served if broker else 0
        wall = time.monotonic() - begin
        other = busy_seconds() - busy - (kernel_seconds() - kernel) - own
        share = max(other, 0) / (wall * (os.cpu_count() or 1))
        return self.metrics(contender, output), share, wall

    def run(self, command: list[str], environment: dict[str, str]) -> tuple[str, float]:
        """Returns the command's output and the CPU time of it and its children."""
        with subprocess.Popen(
            command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
        ) as process:
            assert process.stdout and process.stderr
            clock = threading.Timer(SAMPLE_S_MAX, process.kill)
            clock.start()
            try:
                output = process.stdout.read()
                errors = process.stderr.read()
                _, status, usage = os.wait4(process.pid, 0)
            except BaseException:
                process.kill()  # otherwise leaving the block would wait for it
                raise
            finally:
                clock.cancel()
            process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode != 0:
            self.remove_samples()
            raise Failure(f"{' '.join(command)}: exit {process.returncode}\n{errors}")
        return output, usage.ru_utime + usage.ru_stime

    @staticmethod
    def metrics(contender: str, output: str) -> Metrics:
        try:
            runs = json.loads(output)["benchmarks"]
        except (ValueError, KeyError):
            raise Failure(f"{contender}: there is no such benchmark") from None
        if len(runs) != 1 or runs[0].get("error_occurred"):
            message = runs[0].get("error_message", "") if runs else "no result"
            kind = Skipped if message.startswith("skipped:") else Failure
            raise kind(f"{contender}: {message}")
        known = {"iterations", "real_time", "cpu_time", "family_index", "repetitions", "threads"}
        return {
            key: value
            for key, value in runs[0].items()
            if isinstance(value, (int, float))
            and key not in known
            and not key.startswith(("per_family", "repetition"))
        }

    def remove_samples(self) -> None:
        for path in self.directory.glob("sample-*"):
            shutil.rmtree(path, ignore_errors=True)

    def remove_all(self) -> None:
        self.stop_brokers(but_for=[])
        self.remove_samples()
        shutil.rmtree(self.directory / "fixtures", ignore_errors=True)


def measure(works: list[str], rounds: int, sampler: Sampler) -> tuple[Figures, dict[str, str]]:
    """Returns the figures of the works, and the error of each contender that failed."""
    figures: Figures = {}
    failures: dict[str, str] = {}
    for name in works:
        work = sampler.suite.works[name]
        sampler.stop_brokers(but_for=work.contenders)
        for contender in work.contenders:
            try:
                sampler.start_broker(contender)
            except Skipped as reason:
                sampler.skipped[contender] = str(reason)
                say(str(reason))
            except Failure as failure:
                failures[contender] = str(failure)
                say(str(failure))
        begin = time.monotonic()
        for turn in range(rounds):
            if turn >= work.rounds_min and time.monotonic() - begin > work.seconds_max:
                break
            say(f"\r{name}: round {turn + 1} of {rounds} ", end="")
            first = turn % len(work.contenders)
            for contender in work.contenders[first:] + work.contenders[:first]:
                if contender in failures or contender in sampler.skipped:
                    continue
                try:
                    for metric, value in sampler.sample(contender, work.counted).items():
                        figures.setdefault(f"{contender}:{metric}", Figure()).values.append(value)
                except Skipped as reason:
                    sampler.skipped[contender] = str(reason)
                    say(f"\n{reason}")
                except Failure as failure:
                    failures[contender] = str(failure)
                    say(f"\n{failure}")
        say(f"took {time.monotonic() - begin:.0f} s")
    return figures, failures
