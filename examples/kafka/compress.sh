#!/bin/sh
# usage: varve queue work QUEUE -- ./compress.sh
set -eu
name=$(cat)
case $name in
  '' | [.-]* | *[!A-Za-z0-9_.-]*)
    echo "$name: invalid name"
    exit 65 # reject the job
    ;;
esac
if [ ! -f "uploads/$name" ]; then
  echo "$name: delivery $VARVE_JOB_DELIVERY failed: no such file"
  exit 1 # retry it
fi
gzip <"uploads/$name" >"archive/$name.gz"
echo "$name: compressed"
