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
        stage: [test, shipped, single, format, docs, lint, asan, tsan]
    uses: ./.github/workflows/stage.yml
    with:
      tier: ci
      stage: ${{ matrix.stage }}
      minutes: 60

  # The test programs need Linux, so this runs a C++ and a C program against an installed varve.
  macos:
    runs-on: macos-15
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        shared: ["OFF", "ON"]
    steps:
      - uses: actions/checkout@v4
      - run: brew install xxhash
      - name: Build and install the core and the C API
        run: |
          cmake -S . -B build/macos -DVARVE_WITH_C=ON -DBUILD_SHARED_LIBS=${{ matrix.shared }}
          cmake --build build/macos --parallel 3
          cmake --install build/macos --prefix "$PWD/build/prefix"
      - name: Run programs that use them
        run: |
          for project in find_package c_only; do
            cmake -S "tests/consumer/$project" -B "build/$project" -DCMAKE_PREFIX_PATH="$PWD/build/prefix"
            cmake --build "build/$project"
            (cd "build/$project" && ./hello)
          done
