# SPDX-License-Identifier: Apache-2.0
# The manual as a site, which `./quickstart docs` builds. It also works from a local directory.
site_name: Cairn
docs_dir: ../../../docs
site_dir: ../../../.build/docs
use_directory_urls: false
strict: true
theme:
  name: null
  custom_dir: theme
plugins: []  # the standard search needs a web server, so hooks.py writes the index
hooks: [hooks.py]
markdown_extensions:
  - toc:
      toc_depth: 2
