# Builds the files of a tag, tests them, and attaches them to a draft release.
name: release
on:
  push:
    tags: ["v[0-9]*"]

jobs:
  build:
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --privileged # the test makes Debian systems in mount namespaces
    timeout-minutes: 90
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD"
      - run: |
          home=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          ./dev release --homepage "$home" --url "$home/releases/download/$GITHUB_REF_NAME" \
            ${REGISTRY:+--registry "$REGISTRY"}
        env:
          REGISTRY: ${{ vars.VCPKG_REGISTRY }}
      - run: VARVE_DIST=build/dist tests/integration/release/run
      - run: VARVE_SITE=build/site tests/integration/manual/run
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: build/dist

  publish:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - run: |
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "varve ${GITHUB_REF_NAME#v}" \
            --notes "The .deb files are for Debian 12. On other systems, use the portable command." dist/*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
