name: soak
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

jobs:
  soak:
    strategy:
      fail-fast: false
      matrix:
        stage: [long, asan, tsan, gcc, noexcept, shared, analyze, sim, cluster-sim, crash, fuzz, mutants]
    uses: ./.github/workflows/stage.yml
    with:
      tier: soak
      stage: ${{ matrix.stage }}
      minutes: 360
  consumer:
    uses: ./.github/workflows/stage.yml
    with:
      tier: integration
      stage: consumer
      minutes: 90
