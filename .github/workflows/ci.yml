name: ci
on:
  push:
    branches: [main]
  pull_request:

jobs:
  ci:
    strategy:
      fail-fast: false
      matrix:
        stage: [test, format, lint, asan, tsan]
    uses: ./.github/workflows/stage.yml
    with:
      tier: ci
      stage: ${{ matrix.stage }}
      minutes: 45
