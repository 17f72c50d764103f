name: CI

on:
  pull_request:
  push:
    branches: [main]
  # Once a week, also run the long trials, the other configurations and the instruction counts.
  schedule:
    - cron: "17 2 * * 6"

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ github.event_name == 'schedule' && 360 || 120 }}
    steps:
      - uses: actions/checkout@v4
        with:
          # With another toolchain, the instruction counts are compared with those of the commit that recorded the baseline.
          fetch-depth: 0
      - name: Install Rust
        run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$version" --profile minimal --component clippy,rustfmt
          rustup default "$version"
      # The tests install MinIO and the dependency checkers from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
      # The tests of full disks and power cuts mount file systems, which needs root.
      - name: Run the checks
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run ${{ github.event_name == 'schedule' && '--long' || '' }}
