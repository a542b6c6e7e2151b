# Runs one stage of ./dev ci or ./dev soak on Debian 12, with a saved ccache.
name: stage
on:
  workflow_call:
    inputs:
      tier: { type: string, required: true }
      stage: { type: string, required: true }
      minutes: { type: number, required: true }

jobs:
  run:
    runs-on: ubuntu-latest
    container: debian:12
    timeout-minutes: ${{ inputs.minutes }}
    env:
      CCACHE_DIR: /tmp/ccache
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD"
      - uses: actions/cache@v4
        with:
          path: /tmp/ccache
          key: ccache-${{ inputs.tier }}-${{ inputs.stage }}-${{ github.sha }}
          restore-keys: ccache-${{ inputs.tier }}-${{ inputs.stage }}-
      - run: ./dev ${{ inputs.tier }} ${{ inputs.stage }}
