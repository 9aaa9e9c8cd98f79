# SPDX-License-Identifier: Apache-2.0
replication_sources += files('range.c', 'scan.c', 'wire.c')
replication_other_sources += files('raft_wire.c', 'squeeze.c')
