# SPDX-License-Identifier: Apache-2.0
mgmt_sources += files('chain.c', 'format.c', 'key_set.c', 'output.c', 'retention.c', 'versions.c')
