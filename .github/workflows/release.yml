name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  check:
    uses: ./.github/workflows/ci.yml

  publish:
    needs: check
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the binary takes its version from the tag
      - uses: actions/setup-go@v5
        with:
          go-version: "1.26.x"
      - run: .ci/release "$RUNNER_TEMP/release"
      - name: Publish the binaries
        env:
          GH_TOKEN: ${{ github.token }}
        run: >-
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes
          "$RUNNER_TEMP"/release/baton-* "$RUNNER_TEMP/release/SHA256SUMS"
