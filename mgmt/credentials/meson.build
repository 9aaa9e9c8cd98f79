# SPDX-License-Identifier: Apache-2.0
mgmt_sources += files('key_file.c', 'key_history.c', 'paxos.c')
node_sources += files('key_sync.c')
