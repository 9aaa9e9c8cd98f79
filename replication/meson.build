# SPDX-License-Identifier: Apache-2.0
# The protocol core. It does no I/O and has no dependencies.

# Each directory adds its sources to these lists.
membership_sources = []
raft_shard_sources = []
raft_sources = []
replication_other_sources = []
replication_sources = []
subdir('core')
subdir('hermes')
subdir('membership')
subdir('raft')
subdir('raft_shard')

# A Hermes step passes through all of replication_sources. They form one translation unit so that
# the compiler can inline the calls between them.
replication_sources += files('replica.c')
replication_lib = static_library('replication', replication_sources, include_directories: root,
  override_options: ['unity=on', 'unity_size=100'])

# The remaining files are compiled separately, so that they do not affect inlining above.
replication_other_sources += files('replica_deny.c', 'replica_prefetch.c', 'replica_progress.c',
  'replica_read.c')
consensus_lib = static_library('consensus', replication_other_sources, raft_sources,
  membership_sources, raft_shard_sources, include_directories: root, link_with: replication_lib)
replication_dep = declare_dependency(link_with: [consensus_lib, replication_lib],
  include_directories: root)
