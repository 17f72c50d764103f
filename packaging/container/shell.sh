#!/bin/bash
# Adds static builds of Bash and BusyBox, and the public CA certificates, to the root of an image. They come from this host's package sources.
#
#   packaging/container/shell.sh ROOT DEBIAN_ARCH
set -euo pipefail
umask 022

root=$(realpath "$1") arch=$2
bin=$root/usr/bin work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# With its own lists, apt needs neither root nor a host that knows the architecture.
mkdir -p "$work"/{lists/partial,cache}
apt=(apt-get -qq -o "APT::Architecture=$arch" -o "APT::Architectures::=$arch" -o "Dir::State::Lists=$work/lists"
    -o "Dir::Cache=$work/cache" -o Dir::State::Status=/dev/null -o "APT::Sandbox::User=$(id -un)")
"${apt[@]}" update
(cd "$work" && "${apt[@]}" download bash-static busybox-static ca-certificates)
for package in "$work"/*.deb; do
    name=$(dpkg-deb --field "$package" Package)
    dpkg-deb --extract "$package" "$work/$name"
    install -D -m 644 -t "$root/usr/share/doc/$name" "$work/$name/usr/share/doc/$name/copyright"
    dpkg-deb --field "$package" Package Version Source Built-Using > "$root/usr/share/doc/$name/source"
done
install -D "$(find "$work/bash-static" -type f -path '*/bin/bash-static')" "$bin/bash"
install "$(find "$work/busybox-static" -type f -path '*/bin/busybox')" "$bin/busybox"
# The bundle of this host may have private CAs. Awk ends a last line that lacks its newline.
install -d "$root/etc/ssl/certs"
find "$work/ca-certificates" -name '*.crt' -path '*/mozilla/*' -print0 | LC_ALL=C sort -z |
    xargs -0 awk 1 > "$root/etc/ssl/certs/ca-certificates.crt"

ln -s bash "$bin/sh"
for name in awk base64 basename cat chmod chown cp cut date dirname echo env false grep head hostname id ls mkdir mv \
    netstat printf ps rm sed seq sleep tail tee test timeout touch tr true wc xargs; do
    ln -s busybox "$bin/$name"
done
ln -s usr/bin "$root/bin"
