# SPDX-License-Identifier: Apache-2.0
raft_shard_sources += files('apply.c', 'body.c', 'cancel.c', 'connectivity.c', 'deferred.c',
  'delete.c', 'effects.c', 'expiry.c', 'group.c', 'group_leader.c', 'lock_owner.c', 'offline.c',
  'offline_sessions.c', 'peer.c', 'pending.c', 'placement.c', 'proposal.c', 'raft_shard.c',
  'read.c', 'recover.c', 'request.c', 'sharing.c',
  'snapshot_backlog.c', 'snapshot_deletes.c', 'snapshot_merge.c', 'snapshot_receive.c',
  'snapshot_send.c', 'throttle.c', 'verdict.c')
