#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# release_notes.sh VERSION DOCS_URL: prints one release's section of the changelog.
# Relative links get the prefix DOCS_URL, because the notes are published outside the manual.
set -euo pipefail

usage="usage: release_notes.sh VERSION DOCS_URL"
version=${1:?$usage}
url=${2:?$usage}
notes=$(awk -v version="$version" '/^## / { wanted = $2 == version; next } wanted' \
	"$(dirname "$0")/../../docs/CHANGELOG.md")
if [ -z "$notes" ]; then
	echo "docs/CHANGELOG.md has no notes for $version: add a section \"## $version\"" >&2
	exit 1
fi
sed -E "s|\]\(([^):#][^):]*)\)|]($url/\1)|g" <<< "$notes"
