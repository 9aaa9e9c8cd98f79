# SPDX-License-Identifier: Apache-2.0
replication_sources += files('lock.c', 'program.c')
replication_other_sources += files('batch.c', 'replica_locks.c', 'sequence.c')
