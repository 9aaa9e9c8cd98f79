# SPDX-License-Identifier: Apache-2.0
name: Release

# A tag that passes CI becomes a draft release, which publish.yml distributes once it has been
# published. A manual run only builds.
on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    if: github.ref_type == 'tag'
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ubuntu-latest
    strategy:
      matrix:
        arch: [amd64, arm64]
    # The appliance is compiled in a chroot, and the container test creates namespaces.
    container:
      image: debian:12
      options: --privileged --init
    env:
      ARCH: ${{ matrix.arch }}
    defaults:
      run:
        shell: bash
    steps:
      - name: Install Git, so that the version names the commit
        run: apt-get update && apt-get install -y git ca-certificates
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Check that the tag is the version in meson.build
        if: github.ref_type == 'tag'
        run: |
          grep -F "version: '${GITHUB_REF_NAME#v}'" meson.build
      - name: Build the packages and the container image
        run: ./quickstart package "$ARCH" && ./quickstart container "$ARCH"
      - name: Test the container image
        if: matrix.arch == 'amd64'
        run: |
          apt-get install -y --no-install-recommends runc umoci
          tests/container/run.py .build/container/cairn-amd64.tar
      - name: Build the appliance images
        run: |
          ./quickstart image "$ARCH"
          base=.build/image/cairn-$ARCH
          mkdir release
          variant() {
            mgmt/image/variant.sh "$base.img" "$base-$1.img" "$2" "$3"
            xz -1 -T0 -c "$base-$1.img" > "release/cairn-$ARCH-$1.img.xz"
            rm "$base-$1.img"
          }
          variant 4096 4096 ''
          if [ "$ARCH" = arm64 ]; then
            for board in mgmt/image/boards/*; do
              variant "${board##*/}" 512 "${board##*/}"
            done
          fi
          xz -1 -T0 -c "$base.img" > "release/cairn-$ARCH.img.xz"
          cp "$base".{efi,iso} ".build/packages/$ARCH"/*.{deb,rpm,tar.gz,whl} release/
          cp ".build/container/cairn-$ARCH.tar" "release/cairn-container-$ARCH.tar"
      - uses: actions/upload-artifact@v6
        with:
          name: release-${{ matrix.arch }}
          path: release
          compression-level: 0

  draft:
    if: github.ref_type == 'tag'
    needs: [ci, build]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with:
          path: release
          pattern: release-*
          merge-multiple: true
      - name: Extract this release's notes
        run: |
          mgmt/packaging/release_notes.sh "${GITHUB_REF_NAME#v}" \
            "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs" > "$RUNNER_TEMP/notes.md"
      - name: Import the signing key
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
        run: gpg --batch --import <<< "${SIGNING_KEY:?see docs/development/releasing.md}"
      - name: Name the container image in the manifests and the chart
        run: |
          version=${GITHUB_REF_NAME#v}
          image=ghcr.io/${GITHUB_REPOSITORY,,}:$version
          for file in compose.yaml kubernetes.yaml; do
            sed "s|cairn:$version|$image|" "mgmt/container/$file" > "release/$file"
          done
          docker compose --file release/compose.yaml config --quiet
          sed -i "s|repository: cairn$|repository: ${image%:*}|" mgmt/container/chart/values.yaml
          helm package mgmt/container/chart --destination release
      - name: Sign the release and create the repositories
        run: |
          sudo apt-get update && sudo apt-get install -y apt-utils createrepo-c rpm
          mgmt/packaging/repositories.sh release site \
            "https://${GITHUB_REPOSITORY_OWNER,,}.github.io/${GITHUB_REPOSITORY#*/}"
          tar -chf release/repositories.tar -C site .
      - name: Create a draft release
        run: |
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag \
            --title "Cairn ${GITHUB_REF_NAME#v}" --notes-file "$RUNNER_TEMP/notes.md" release/*
