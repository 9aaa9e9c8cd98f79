# SPDX-License-Identifier: Apache-2.0
name: Publish

# Distributes the files that release.yml attached to the draft, without building anything again.
on:
  release:
    types: [released]

permissions:
  contents: read

jobs:
  publish:
    runs-on: ubuntu-latest
    permissions:
      actions: write
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v6
      - name: Find the release, which differs from the tag for a rebuild
        id: source
        run: |
          gh release list --limit 1000 --json tagName,isDraft,isPrerelease |
            mgmt/packaging/rebuild.py source "$GITHUB_REF_NAME" >> "$GITHUB_OUTPUT"
      - name: Download the reviewed files
        run: gh release download "$GITHUB_REF_NAME" --dir release --pattern 'cairn-container-*.tar'
      - name: Publish one container image for both architectures
        env:
          RELEASE: ${{ steps.source.outputs.release }}
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${RELEASE#v}
          podman login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          podman manifest create cairn
          for arch in amd64 arm64; do
            podman manifest add cairn "oci-archive:release/cairn-container-$arch.tar"
          done
          podman manifest push --all cairn "docker://$image"
          [ "$RELEASE" = "$GITHUB_REF_NAME" ] ||
            podman manifest push --all cairn "docker://$image-${GITHUB_REF_NAME##*-}"
      # The module has a commit of its own, because it contains a copy of libcairn's source.
      - if: steps.source.outputs.release == github.ref_name
        name: Publish the Go module
        run: |
          mgmt/packaging/go_module.py "github.com/$GITHUB_REPOSITORY/go" go
          export GIT_INDEX_FILE=$RUNNER_TEMP/index
          git add go
          tag=refs/tags/go/$GITHUB_REF_NAME tree=$(git write-tree)
          published=$(git ls-remote origin "$tag")
          if [ -z "$published" ]; then
            commit=$(git -c user.name="$GITHUB_ACTOR" -c user.email= commit-tree "$tree" \
              -m "Publish the Go module of $GITHUB_REF_NAME")
            git push origin "$commit:$tag"
          else # an earlier run has published it, and Go's checksum database forbids a change
            git fetch origin "$tag"
            git diff --exit-code --stat FETCH_HEAD "$tree"
          fi
      # GitHub Pages ignores a deployment from a tag whose commit it has deployed before.
      - name: Publish the repositories from the default branch
        env:
          BRANCH: ${{ github.event.repository.default_branch }}
        run: gh workflow run repositories.yml --ref "$BRANCH" --raw-field "tag=$GITHUB_REF_NAME"
