#!/usr/bin/env bash
# Runs inside a bare Debian system, with the release in /dist and the sources in /checkout.
set -euo pipefail
cd /root

install() {
  mkdir varve && tar -xf /dist/varve-*-linux-*.tar.gz -C varve --strip-components=1
  varve/bin/varve --version # before any package is added
  # What the tutorial and the Python guide install, and what the tutorial's test imports.
  { apt-get update && apt-get install -y --no-install-recommends curl kcat python3-venv \
    python3-jsonschema iproute2; } >apt.log 2>&1 || { cat apt.log && exit 1; }
  if command -v cc gcc g++ clang; then echo "this system has a compiler" && exit 1; fi
}

use() {
  ip link set lo up
  VARVE=$PWD/varve/bin/varve PYTHONPATH=/checkout/tests/support \
    python3 -B /checkout/tests/http/clients/test_tutorial.py Tutorial.test_a_first_broker

  python3 -m venv venv
  venv/bin/pip install --quiet --no-index /dist/varve_log-*.whl
  awk '/^```python/ { inside = 1; next } inside && /^```/ { exit } inside' \
    /checkout/docs/log/python.md >sample.py
  diff <(venv/bin/python sample.py) - <<<$'0 b\'paid\'\n1 b\'packed\'\n2 b\'shipped\''
  VARVE_TEST_MODULES="compress encrypt" venv/bin/python -B -m unittest discover -s /checkout/tests/c \
    -p 'test_package*.py'
}

single() {
  { apt-get update && apt-get install -y --no-install-recommends g++; } >apt.log 2>&1 || { cat apt.log && exit 1; }
  if [[ -e /usr/include/xxhash.h ]]; then echo "this system has xxHash's header" && exit 1; fi
  g++ -std=c++20 -I. main.cpp
  diff <(./a.out) - <<<'0 paid'
}

"$1"
