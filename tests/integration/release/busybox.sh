#!/bin/sh
# Runs the portable command in a system that has only BusyBox, and a certificate in /tmp.
set -eu
cd /tmp
ip link set lo up

fail() {
  cat output broker.log
  echo "$1" >&2
  exit 1
}

# says TEXT COMMAND..: the command must print TEXT, whether it succeeds or not.
says() {
  text=$1
  shift
  "$@" >output 2>&1 || true
  grep -qF -- "$text" output || fail "'$*' did not print '$text'"
}

varve serve data --kafka 9092 --http 8080 --set kafka.advertise=localhost:9092 \
  --set tls.certificate=server.pem --set tls.key=server.key 2>broker.log &
broker=$!
trap 'kill $broker' EXIT
until grep -q ' ready' broker.log; do
  kill -0 $broker || fail "the broker did not start"
  sleep 0.1
done
says varve cat /proc/$broker/comm

# The broker is no object store, but its response shows that the handshake has succeeded.
list_store() {
  AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=secret varve archive list s3://bucket/log --endpoint https://localhost:8080
}
export VARVE_BROKER=localhost:9092
says certificate varve topic list --tls
says "CA cert" list_store

cp server.pem /etc/pki/tls/certs/ca-bundle.crt
says "HTTP 4" list_store
varve topic create orders --tls
echo paid | varve produce orders --tls
says paid varve consume orders --group billing --tls
says healthy varve health --tls

# A job gets the user's variables, and none of the launcher's.
varve queue create jobs --tls
echo one | varve produce jobs --tls
says "SASL_PATH=own" env SASL_PATH=own varve queue work jobs --tls -- env
if grep -E 'SSL_CERT_FILE|PORTABLE' output; then fail "the job got the launcher's variables"; fi

cp -L /bin/varve copied
says "link to its bin/varve" ./copied --version
