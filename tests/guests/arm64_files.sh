#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# arm64_files.sh: prints the directories of Debian's arm64 kernel and BusyBox, downloading them if
# necessary.
set -eu

arch=arm64
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck source=mgmt/image/debian.sh
. "$(dirname "$0")/../../mgmt/image/debian.sh"
meta=$(debian_unpack "linux-image-cloud-$arch")
debian_unpack "$(awk '/^Depends:/ { print $2 }' "$meta/DEBIAN/control" | tr -d ,)"
debian_unpack busybox-static
