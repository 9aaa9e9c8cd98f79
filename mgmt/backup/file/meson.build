# SPDX-License-Identifier: Apache-2.0
mgmt_sources += files('chain.c', 'copies.c', 'crypt.c', 'deltas.c', 'format.c', 'key_set.c', 'needs.c',
  'merge.c', 'moment.c', 'output.c', 'remotes.c', 'retention.c', 'versions.c')
