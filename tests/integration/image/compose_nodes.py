"""Reads `docker-compose config` as JSON, and prints shell commands that start its varve services.

No container engine runs here, so each service gets a loopback address in place of a network.
"""

import json
import shlex
import sys
from pathlib import Path

for name, service in json.load(sys.stdin)["services"].items():
    for volume in service.get("volumes", []):
        assert volume["type"] != "bind" or Path(volume["source"]).is_file(), volume
    assert all(port["host_ip"] == "127.0.0.1" for port in service["ports"]), name
    if not name.startswith("varve"):
        continue
    settings = {key: value.replace("0.0.0.0", f"127.0.1.{name[-1]}")
                for key, value in service["environment"].items()}
    port = next(port["published"] for port in service["ports"] if port["target"] == 9092)
    settings["VARVE_KAFKA_LISTEN"] = f"127.0.0.1:{port}"
    words = ["env", *map("=".join, settings.items()), "varve", "serve", f"/var/lib/varve/{name}"]
    print(shlex.join(words), "&")
