name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    # The images take some programs from Debian's packages, and buildah needs the privileges.
    container:
      image: rust:1.95-bookworm
      options: --privileged
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag names the version
        run: grep --line-regexp --fixed-strings "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - uses: mamba-org/setup-micromamba@v2
      - name: Install the tools
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install --yes buildah jq llvm patch pipx rpm
          PIPX_BIN_DIR=/usr/local/bin pipx install --include-deps cargo-zigbuild
          micromamba create --yes --prefix /opt/tools --channel conda-forge kubernetes-helm syft
          echo /opt/tools/bin >> "$GITHUB_PATH"
          rustup target add x86_64-unknown-linux-musl aarch64-unknown-linux-musl
          rustup component add llvm-tools
      - name: Build the packages, both images and the chart
        env:
          # A variable of the repository, with the name and email address of the deb's maintainer.
          PACKAGER: ${{ vars.PACKAGER }}
        run: packaging/build.sh
      - uses: actions/upload-artifact@v4
        with:
          name: ringlog-${{ github.ref_name }}
          path: target/packages
          if-no-files-found: error
