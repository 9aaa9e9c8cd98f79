# SPDX-License-Identifier: Apache-2.0
cairnctl_sources += files('import_filter.c', 'kv_import.c')
subdir('redis')
