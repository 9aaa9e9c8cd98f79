# SPDX-License-Identifier: Apache-2.0
mgmt_sources += files('chain.c', 'copies.c', 'crypt.c', 'format.c', 'key_set.c', 'needs.c',
  'output.c', 'remotes.c', 'retention.c', 'versions.c')
