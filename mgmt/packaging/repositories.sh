#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# repositories.sh RELEASE_DIR SITE_DIR URL: signs the RPMs in RELEASE_DIR and adds signed checksums
# of all its files. Creates SITE_DIR with signed apt and RPM repositories, to be served at URL.
# GnuPG's keyring must hold exactly one secret key.
set -euo pipefail
if [ $# -ne 3 ]; then
	echo "usage: repositories.sh RELEASE_DIR SITE_DIR URL" >&2
	exit 2
fi
release=$(realpath "$1") site=$(realpath "$2") url=${3%/}
mapfile -t keys < <(gpg --list-secret-keys --with-colons | awk -F: '$1 == "sec" { print $5 }')
if [ ${#keys[@]} -ne 1 ]; then
	echo "repositories.sh: GnuPG has ${#keys[@]} secret keys. Import only the release key." >&2
	exit 1
fi

sign() {
	gpg --batch --yes --local-user "${keys[0]}" --digest-algo SHA256 --armor "$@"
}

mkdir "$site" "$site/apt" "$site/rpm"
cd "$release"
gpg --export --armor "${keys[0]}" | tee cairn.asc > "$site/cairn.asc"
rpmsign --addsign --define "__gpg $(command -v gpg)" --define "_gpg_name ${keys[0]}" \
	--define '_gpg_digest_algo sha256' ./*.rpm
rm -f SHA256SUMS SHA256SUMS.asc
sums=$(sha256sum -- *)
echo "$sums" > SHA256SUMS
sign --detach-sign SHA256SUMS
cp ./*.deb "$site/apt"
cp ./*.rpm "$site/rpm"

cd "$site/apt"
apt-ftparchive packages . | sed 's|^Filename: \./|Filename: |' > Packages
index=$(apt-ftparchive -o APT::FTPArchive::Release::Origin=Cairn release .)
sign --clearsign <<< "$index" > InRelease
cat > ../cairn.sources <<END
Types: deb
URIs: $url/apt
Suites: ./
Signed-By:
$(sed 's/^$/./; s/^/ /' ../cairn.asc)
END

cd "$site/rpm"
createrepo_c --quiet .
sign --detach-sign repodata/repomd.xml
cat > ../cairn.repo <<END
[cairn]
name=Cairn
baseurl=$url/rpm
gpgcheck=1
repo_gpgcheck=1
gpgkey=$url/cairn.asc
END
