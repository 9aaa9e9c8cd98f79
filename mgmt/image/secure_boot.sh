#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# secure_boot.sh KEY.pem FILE...: signs updates (.efi) and disk images (.img) for Secure Boot, in
# place. KEY.pem holds a private key and its certificate. An update loses the signature of sign.sh,
# so run that afterwards. An image gets the certificate as cairn.cer, for the firmware's setup.
set -eu -o pipefail
pem=${1:-}
# shellcheck source=mgmt/image/files/usr/lib/cairn/signature
. "$(dirname "$0")/files/usr/lib/cairn/signature"
# shellcheck source=mgmt/image/files/usr/lib/cairn/secure-boot
. "$(dirname "$0")/files/usr/lib/cairn/secure-boot"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
	echo "secure_boot.sh: $*" >&2
	exit 1
}

# sign FILE: replaces the trailer of an update, and any earlier signature.
sign() {
	! is_intact "$1" || truncate -s "-$(trailer_bytes "$1")" "$1"
	while has_authenticode "$1"; do
		sbattach --remove "$1" 2> "$work/log" || fail "$(< "$work/log")"
	done
	{
		sbsign --key "$pem" --cert "$pem" --output "$1" "$1" && sbverify --cert "$pem" "$1"
	} > "$work/log" 2>&1 || fail "cannot sign with '$pem': $(< "$work/log")"
}

sign_update() {
	is_intact "$1" || fail "'$1' is not a complete update; use the image's .efi file"
	cp "$1" "$work/update"
	sign "$work/update"
	sum_line < "$work/update" > "$work/sum"
	cat "$work"/{update,sum} > "$1.new"
	mv "$1.new" "$1"
}

sign_image() {
	local sector start file boot=''
	for sector in 512 4096; do
		start=$(partx -g -r -n 1 -o START --sector-size "$sector" "$1" 2> /dev/null) &&
			mdir -i "$1@@$((start * 512))" ::/EFI/Linux &> /dev/null &&
			boot=@@$((start * 512))
	done
	[ -n "$boot" ] || fail "'$1' is not an appliance image; unpack it if it is compressed"
	rm -rf "$work/EFI"
	mcopy -s -m -i "$1$boot" ::/EFI "$work"
	for file in "$work"/EFI/{BOOT,Linux}/*; do
		sign "$file"
	done
	cp --sparse=always "$1" "$1.new"
	mcopy -s -o -i "$1.new$boot" "$work"/{EFI,cairn.cer} ::/
	mv "$1.new" "$1"
}

[ $# -ge 2 ] || fail "usage: secure_boot.sh KEY.pem FILE.efi|FILE.img..."
{ grep -qs 'PRIVATE KEY-----' "$pem" &&
	openssl x509 -in "$pem" -outform DER -out "$work/cairn.cer" 2> /dev/null; } ||
	fail "'$pem' must hold a private key and its certificate in PEM format." \
		"See docs/guides/secure-boot.md."
for file in "${@:2}"; do
	case $file in
	*.efi) sign_update "$file" ;;
	*.img) sign_image "$file" ;;
	*) fail "'$file' is neither an update (.efi) nor a disk image (.img)" ;;
	esac
done
