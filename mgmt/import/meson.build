# SPDX-License-Identifier: Apache-2.0
cairnctl_sources += files('kv_import.c')
subdir('redis')
