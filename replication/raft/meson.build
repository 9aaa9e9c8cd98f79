# SPDX-License-Identifier: Apache-2.0
raft_sources += files('append.c', 'cold_start.c', 'conf.c', 'divergence.c', 'election.c', 'log.c',
  'old_copy.c', 'raft.c', 'read.c', 'reader.c', 'relay.c', 'reorder.c', 'seal.c', 'snapshot.c',
  'suspect.c', 'tally.c', 'witness.c')
