"""Fails if a binary or a source file uses a system call that systemd's @system-service forbids.

usage: system_calls.py NM BINARY..
"""

import functools
import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SKIPPED = 77

# Functions of the C library whose system call has another name, on x86-64.
WRAPPERS = {
    "adjtime": "clock_adjtime", "eventfd": "eventfd2", "fstatat": "newfstatat",
    "fstatvfs": "fstatfs", "gethostname": "uname",
    "getentropy": "getrandom", "getrlimit": "prlimit64", "klogctl": "syslog",
    "lstat": "newfstatat", "nanosleep": "clock_nanosleep", "ntp_adjtime": "clock_adjtime",
    "open": "openat", "posix_fadvise": "fadvise64", "posix_fallocate": "fallocate",
    "posix_madvise": "madvise", "pread": "pread64", "pthread_setaffinity_np": "sched_setaffinity",
    "pthread_setname_np": "prctl", "pthread_setschedparam": "sched_setscheduler",
    "pthread_sigmask": "rt_sigprocmask", "pwrite": "pwrite64", "raise": "tgkill",
    "readdir": "getdents64", "setrlimit": "prlimit64", "sigaction": "rt_sigaction",
    "sigprocmask": "rt_sigprocmask", "stat": "newfstatat", "statvfs": "statfs",
    "sigpending": "rt_sigpending", "sigtimedwait": "rt_sigtimedwait", "sigwait": "rt_sigtimedwait",
}


def require_systemd():
    if shutil.which("systemd-analyze") is None:
        print("skipped: this needs systemd-analyze (Debian: systemd)")
        sys.exit(SKIPPED)


@functools.cache
def calls_in(name):
    """Expands a group such as @system-service."""
    if not name.startswith("@"):
        return {name}
    listing = subprocess.run(["systemd-analyze", "syscall-filter", name], check=True, text=True,
                             capture_output=True).stdout
    members = re.findall(r"^\s+(@?[\w-]+)$", listing, re.M)
    return {call for member in members for call in calls_in(member)}


def call_of(symbol):
    """Returns the system call behind an imported symbol, or None."""
    # Large files and _FORTIFY_SOURCE select variants, such as __pread64_chk and preadv64v2.
    name = re.sub(r"^__(\w+)_(?:chk|2)$", r"\1", symbol.split("@")[0])
    plain = re.sub(r"64(?:v(2))?$", r"\1", name)
    if plain in WRAPPERS:
        return WRAPPERS[plain]
    return next((one for one in (plain, name) if one in calls_in("@known") - {"syscall"}), None)


def imported_calls(nm, binary):
    dynamic = [] if str(binary).endswith(".a") else ["--dynamic"]
    listing = subprocess.run([nm, "--undefined-only", *dynamic, binary], check=True, text=True,
                             capture_output=True).stdout
    symbols = set(re.findall(r"^ +[Uw] (?!_Z)(\S+)$", listing, re.M))
    return set(map(call_of, symbols)) - {None}


def code_in(*folders):
    """Returns the sources without their comments."""
    files = (one for folder in folders for one in (ROOT / folder).rglob("*.[ch]pp"))
    return re.sub(r"// .*", "", "\n".join(one.read_text(encoding="utf-8") for one in files))


def raw_calls(code):
    """Returns the calls made through syscall(). A number stays a number, which no list allows."""
    return set(re.findall(r"\bsyscall\(\s*(?:SYS_|__NR_)?([^,)]+)", code))


def main(nm, *binaries):
    require_systemd()
    allowed = calls_in("@system-service")
    assert "fdatasync" in allowed and call_of("mincore@GLIBC_2.2.5") == "mincore"
    assert call_of("__pread64_chk") == "pread64" and call_of("memcpy") is None
    assert raw_calls("::syscall(SYS_bpf, 0); syscall(451)") == {"bpf", "451"}
    used = {Path(binary).name: imported_calls(nm, binary) for binary in binaries}
    used["syscall() in the sources"] = raw_calls(code_in("src", "include"))
    assert any("fdatasync" in calls for calls in used.values()), "the core was not checked"
    forbidden = {user: calls - allowed for user, calls in used.items() if calls - allowed}
    for user, calls in forbidden.items():
        print(f"{user}: @system-service ends a process that calls", *sorted(calls))
    return int(bool(forbidden))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
