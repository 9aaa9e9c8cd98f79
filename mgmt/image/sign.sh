#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# sign.sh SECRET_KEY FILE.efi: signs an appliance update in place, replacing any earlier signature.
# files/usr/lib/cairn/signature describes the format.
set -eu -o pipefail
usage="usage: sign.sh SECRET_KEY FILE.efi"
secret=${1:?$usage} file=${2:?$usage}
# shellcheck source=mgmt/image/files/usr/lib/cairn/signature
. "$(dirname "$0")/files/usr/lib/cairn/signature"
work=$(mktemp -d "$file.XXXXXX")
trap 'rm -rf "$work"' EXIT

is_intact "$file" || {
	echo "sign.sh: '$file' is not a complete update; use the image's .efi file" >&2
	exit 1
}
head -c "-$(trailer_bytes "$file")" "$file" > "$work/signed"
sum_line < "$work/signed" > "$work/message"
signify-openbsd -S -s "$secret" -m "$work/message"
echo "cairn-signature $(tail -n 1 "$work/message.sig")" >> "$work/signed"
sum=$(sum_line < "$work/signed")
echo "$sum" >> "$work/signed"
mv "$work/signed" "$file"
