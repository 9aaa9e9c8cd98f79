# SPDX-License-Identifier: Apache-2.0
name: Release

# A tag that passes CI becomes a draft release, which publish.yml distributes once it has been
# published. Every week, the last release is rebuilt with Debian's current packages, and becomes
# another draft if any of them has changed. Other manual runs on a branch only build.
on:
  push:
    tags: ['v*']
  schedule:
    - cron: '17 4 * * 1'
  workflow_dispatch:
    inputs:
      rebuild:
        description: Rebuild the last release now
        type: boolean

permissions:
  contents: read

jobs:
  ci:
    if: github.ref_type == 'tag'
    uses: ./.github/workflows/ci.yml

  # The outputs are empty unless this run is a rebuild.
  plan:
    runs-on: ubuntu-latest
    permissions:
      contents: write  # to see drafts
    outputs:
      release: ${{ steps.plan.outputs.release }}
      previous: ${{ steps.plan.outputs.previous }}
      epoch: ${{ steps.plan.outputs.epoch }}
      tag: ${{ steps.plan.outputs.tag }}
    steps:
      - uses: actions/checkout@v6
      - id: plan
        if: github.event_name == 'schedule' || inputs.rebuild
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release list --limit 1000 --json tagName,isDraft,isPrerelease |
            mgmt/packaging/rebuild.py plan >> "$GITHUB_OUTPUT"

  build:
    needs: plan
    if: needs.plan.outputs.tag || github.event_name != 'schedule'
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
      EPOCH: ${{ needs.plan.outputs.epoch }}
    defaults:
      run:
        shell: bash
    steps:
      - name: Update the libraries that the RPM and the archive bundle
        run: apt-get update && apt-get dist-upgrade -y
      - name: Install Git, so that the version names the commit
        run: apt-get install -y git ca-certificates
      - uses: actions/checkout@v6
        with:
          ref: ${{ needs.plan.outputs.release }}
      - name: Give a rebuild a later version
        if: env.EPOCH
        run: echo "SOURCE_DATE_EPOCH=$EPOCH" >> "$GITHUB_ENV"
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
          cp "$base".{efi,iso,qcow2} "$base"*.cdx.json release/
          [ "$ARCH" != amd64 ] || cp "$base.ova" release/
          cp ".build/packages/$ARCH"/*.{deb,rpm,tar.gz,whl}{,.cdx.json} release/
          for suffix in tar tar.cdx.json; do
            cp ".build/container/cairn-$ARCH.$suffix" "release/cairn-container-$ARCH.$suffix"
          done
      - uses: actions/upload-artifact@v6
        with:
          name: release-${{ matrix.arch }}
          path: release
          compression-level: 0
      - uses: actions/upload-artifact@v6
        with:
          name: contents-${{ matrix.arch }}
          path: release/*.cdx.json

  compare:
    needs: [plan, build]
    if: needs.plan.outputs.tag
    runs-on: ubuntu-latest
    permissions:
      contents: write  # to see drafts
    outputs:
      changes: ${{ steps.compare.outputs.changes }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with:
          path: new
          pattern: contents-*
          merge-multiple: true
      - id: compare
        env:
          GH_TOKEN: ${{ github.token }}
          PREVIOUS: ${{ needs.plan.outputs.previous }}
        run: |
          gh release download "$PREVIOUS" --dir old --pattern '*.cdx.json'
          changes=$(mgmt/packaging/rebuild.py changes old new)
          [ -z "$changes" ] || printf '%s\n' 'changes<<END' "$changes" END >> "$GITHUB_OUTPUT"

  # Only this job can read the signing keys.
  draft:
    needs: [ci, plan, build, compare]
    if: >-
      !cancelled() && needs.build.result == 'success' &&
      (needs.compare.outputs.changes || needs.ci.result == 'success' && !needs.plan.outputs.tag)
    environment: release
    runs-on: ubuntu-latest
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      RELEASE: ${{ needs.plan.outputs.release || github.ref_name }}
      TAG: ${{ needs.plan.outputs.tag || github.ref_name }}
    steps:
      - uses: actions/checkout@v6
        with:
          ref: ${{ needs.plan.outputs.release }}
      - uses: actions/download-artifact@v7
        with:
          path: release
          pattern: release-*
          merge-multiple: true
      - name: Extract this release's notes
        if: env.TAG == env.RELEASE
        run: |
          mgmt/packaging/release_notes.sh "${GITHUB_REF_NAME#v}" \
            "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs" > "$RUNNER_TEMP/notes.md"
      - name: List what a rebuild has changed
        if: env.TAG != env.RELEASE
        env:
          CHANGES: ${{ needs.compare.outputs.changes }}
          PREVIOUS: ${{ needs.plan.outputs.previous }}
        run: |
          printf '%s\n\n' "Built from the tag $RELEASE, not from the source archives below." \
            "These Debian packages have changed since $PREVIOUS:" "$CHANGES" > "$RUNNER_TEMP/notes.md"
      - run: sudo apt-get update && sudo apt-get install -y apt-utils createrepo-c rpm signify-openbsd
      - name: Sign the appliance updates
        env:
          UPDATE_KEY: ${{ secrets.UPDATE_KEY }}
          UPDATE_PUBLIC_KEY: ${{ vars.UPDATE_PUBLIC_KEY }}
        run: |
          secret=$RUNNER_TEMP/update.sec
          trap 'rm -f "$secret"' EXIT
          (umask 077 && grep . <<< "${UPDATE_KEY:?see docs/development/releasing.md}" > "$secret")
          grep . <<< "${UPDATE_PUBLIC_KEY:?see docs/development/releasing.md}" > release/signers
          # shellcheck source=/dev/null
          . mgmt/image/files/usr/lib/cairn/signature
          check_signers release/signers
          for update in release/*.efi; do
            mgmt/image/sign.sh "$secret" "$update"
            is_signed_by release/signers "$update" ||
              { echo "UPDATE_PUBLIC_KEY does not belong to UPDATE_KEY." >&2 && exit 1; }
          done
      - name: Import the signing key
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
        run: gpg --batch --import <<< "${SIGNING_KEY:?see docs/development/releasing.md}"
      - name: Name the container image in the manifests and the chart
        run: |
          version=${RELEASE#v}
          image=ghcr.io/${GITHUB_REPOSITORY,,}:$version
          for file in compose.yaml kubernetes.yaml; do
            sed "s|cairn:$version|$image|" "mgmt/container/$file" > "release/$file"
          done
          docker compose --file release/compose.yaml config --quiet
          sed -i "s|repository: cairn$|repository: ${image%:*}|" mgmt/container/chart/values.yaml
          helm package mgmt/container/chart --destination release
      - name: Build the manual
        run: CAIRN_SOURCE_URL=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$RELEASE ./quickstart docs
      - name: Sign the release and create the repositories
        run: |
          mgmt/packaging/repositories.sh release site \
            "https://${GITHUB_REPOSITORY_OWNER,,}.github.io/${GITHUB_REPOSITORY#*/}"
          cp release/signers site
          [ ! -d .build/docs ] || cp -R .build/docs site/docs
          tar -chf release/repositories.tar -C site .
      - name: Create a draft release
        run: |
          gh release create "$TAG" --draft --title "Cairn ${TAG#v}" \
            --notes-file "$RUNNER_TEMP/notes.md" release/*
