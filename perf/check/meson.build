# SPDX-License-Identifier: Apache-2.0
# Sanitized and emulated builds check fewer histories and abandon a search earlier.
few = meson.is_cross_build() or get_option('b_sanitize') != 'none'
history_lib = static_library('history', 'brute.c', 'check.c', 'check_absent.c', 'check_file.c',
  'check_hidden.c', 'check_sort.c', 'check_text.c', 'make.c', include_directories: root,
  c_args: few ? ['-DCHECK_SEARCH_MAX=100000000ull'] : [])
cairn_check = executable('cairn-check', 'main.c', must_print, link_with: history_lib,
  dependencies: replication_dep, include_directories: root, install: true)
