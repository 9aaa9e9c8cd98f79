# SPDX-License-Identifier: Apache-2.0
status_sources += files('node_status.c', 'status_set.c')
