#!/usr/bin/env bash
# Follows docs/operations/deployment.md inside a bare Debian system, with the release in /dist and the
# sources in /checkout. systemd does not run there, so this script starts the unit's command.
set -euo pipefail
export SYSTEMD_OFFLINE=1 # systemctl only enables and disables
cd /dist
unit=/etc/systemd/system/varve.service
enabled=/etc/systemd/system/multi-user.target.wants/varve.service
archives=(varve-*-linux-*.tar.gz)
name=${archives[0]%.tar.gz}
broker=
trap '[[ -z $broker ]] || kill "$broker"' EXIT

fail() {
  echo "failed: $*" >&2
  exit 1
}

# follow HEADING: runs the commands of a section, for the archive $name.
follow() {
  local commands
  commands=$(awk -v heading="### $1" '/^##+ / { found = $0 == heading } /^```$/ { inside = 0 }
    found && inside; /^```sh/ { inside = 1 }' /checkout/docs/operations/deployment.md |
    sed "s/^release=.*/release=$name/; /^systemctl/s/ --now//")
  [[ -n $commands ]] || fail "'$1' has no commands"
  bash -euc "$commands"
}

setting() { sed -n "s/^$1=//p" $unit; }

start_broker() {
  local command
  [[ -L $enabled ]] || fail "the service is not enabled"
  [[ -z $(systemd-analyze verify --man=no $unit 2>&1 | tee /dev/stderr) ]] || fail "$unit"
  install -d -o "$(setting User)" "/var/lib/$(setting StateDirectory)"
  read -r -a command < <(setting ExecStart)
  : >/tmp/broker.log
  setpriv --reuid "$(setting User)" --regid "$(setting Group)" --clear-groups "${command[@]}" 2>>/tmp/broker.log &
  broker=$!
  until grep -q ' ready$' /tmp/broker.log; do
    kill -0 $broker || fail "$(cat /tmp/broker.log)"
    sleep 0.1
  done
  grep -qF "/opt/$name/lib/varve/command" /proc/$broker/maps || fail "$name does not run"
  [[ $(varve health) == healthy ]] || fail "the broker's health"
}

stop_broker() {
  kill "$broker"
  wait "$broker" || fail "$(cat /tmp/broker.log)"
  broker=
}

install_systemd() {
  { apt-get update && apt-get install -y --no-install-recommends iproute2 systemd; } >/tmp/apt.log 2>&1 ||
    fail "$(cat /tmp/apt.log)"
}

use() {
  ip link set lo up
  follow Install
  follow Start
  start_broker
  echo paid | varve produce orders
  stop_broker

  cd /tmp
  cp -a "/opt/$name" "varve-next-linux-${name##*-}"
  name=varve-next-linux-${name##*-}
  tar -czf "$name.tar.gz" "$name"
  follow Upgrade
  start_broker
  [[ $(varve consume orders) == paid ]] || fail "the upgrade has lost the record"
  stop_broker

  follow Remove
  [[ -z $(find /opt /usr/local/bin /etc/systemd -name 'varve*') ]] || fail "files were left"
  [[ -f /etc/varve/varve.json && -n $(ls /var/lib/varve) ]] || fail "the settings or the data are gone"
}

"$1"
