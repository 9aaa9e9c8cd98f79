# SPDX-License-Identifier: Apache-2.0
name: Repositories

# Deploys a published release's package repositories and manual. publish.yml starts this workflow.
on:
  workflow_dispatch:
    inputs:
      tag:
        description: The tag of a published release or rebuild
        required: true

concurrency: repositories

jobs:
  deploy:
    runs-on: ubuntu-latest
    environment: github-pages
    permissions:
      contents: read  # so it cannot see drafts
      pages: write
      id-token: write
    steps:
      - name: Download the reviewed files
        env:
          GH_TOKEN: ${{ github.token }}
          TAG: ${{ inputs.tag }}
        run: |
          gh release download "$TAG" --repo "$GITHUB_REPOSITORY" --pattern repositories.tar
          mkdir site && tar -xf repositories.tar -C site
      - uses: actions/upload-pages-artifact@v5
        with:
          name: site-${{ github.run_attempt }}
          path: site
      - id: pages
        uses: actions/deploy-pages@v5
        with:
          artifact_name: site-${{ github.run_attempt }}
      # A deployment can succeed without being served. Caches keep a file for ten minutes.
      - env:
          SITE: ${{ steps.pages.outputs.page_url }}
        name: Compare the public index
        run: |
          for _ in {1..30}; do
            curl -fsSL --max-time 30 "${SITE%/}/apt/InRelease" | cmp - site/apt/InRelease && exit
            sleep 30
          done
          echo "$SITE still serves another index. Run this workflow again." >&2
          exit 1
