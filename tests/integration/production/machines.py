"""Machines with varve installed. Each has its own address, /etc and /var/lib."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

from varve_server import wait_until

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
NETWORK = "192.0.2"
INSTALL = """
mkdir etc work lib
mount -t overlay -o "lowerdir=/etc,upperdir=$PWD/etc,workdir=$PWD/work" overlay /etc
mount --bind lib /var/lib
mount -t tmpfs run /run
mount -t tmpfs log /var/log
cp --remove-destination ../hosts /etc/hosts
sh "$0/packaging/debian/postinst" configure
install -D -m 644 "$0/packaging/varve.json" /etc/varve/varve.json
mkdir -m 700 /var/lib/varve/lost+found
cp "$0/packaging/systemd/varve.service" .
echo $$ >pid
exec sleep infinity
"""


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


class Machines:
    """Needs private network, mount and process namespaces, whose end removes the machines."""

    def __init__(self, folder, hosts):
        assert os.getppid() == 1, "start this test with its run script"
        self.folder = folder
        shell(f"mount -t tmpfs -o mode=755 machines {folder}")
        shutil.copytree(HERE / "bin", folder / "bin")
        shutil.copy(os.environ["VARVE"], folder / "bin/varve")
        # The service's user may be unable to reach the build.
        for library in Path(os.environ["VARVE"]).parent.glob("libvarve_command*.so.*"):
            shutil.copy(library, folder / "bin")
        self.environment = {"PATH": f"{folder}/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                            "MACHINES": str(folder)}
        (folder / "hosts").write_text("127.0.0.1 localhost\n" + "".join(
            f"{NETWORK}.{number} {host}\n" for number, host in enumerate(hosts, 2)))
        shell(f"mount --bind {folder}/hosts /etc/hosts; ip link set lo up; "
              f"ip link add lan up type bridge; ip address add {NETWORK}.1/24 dev lan")
        self.processes = [self.boot(host, number) for number, host in enumerate(hosts, 2)]

    def boot(self, host, number):
        (self.folder / host).mkdir()
        process = subprocess.Popen(["unshare", "--net", "--mount", "sh", "-ec", INSTALL, ROOT],
                                   cwd=self.folder / host, env=self.environment)
        wait_until(lambda: (self.folder / host / "pid").exists() or process.poll(), host)
        shell(f"ip link add port{number} up master lan type veth peer eth0 netns {process.pid}")
        shell(f"nsenter --target {process.pid} --net sh -ec 'ip link set lo up; "
              f"ip link set eth0 up; ip address add {NETWORK}.{number}/24 dev eth0'")
        return process

    def logs(self):
        return {log.parent.name: log.read_text() for log in sorted(self.folder.glob("*/log"))}

    def assert_no_failed_service(self):
        for path in self.folder.glob("*/status"):
            with contextlib.suppress(FileNotFoundError):  # it is restarting
                status = path.read_text().strip()
                assert status in ("", "0"), f"varve on {path.parent.name} ended with {status}"

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()
        shell(f"umount --lazy {self.folder}")
