# SPDX-License-Identifier: Apache-2.0
# The protocol core. It does no I/O and has no dependencies.

# A Hermes step passes through all of these files. They form one translation unit so that the
# compiler can inline the calls between them.
replication_sources = files('core/edit.c', 'core/lock.c', 'core/reserve.c',
  'core/number.c', 'core/program.c', 'core/replica_common.c', 'core/scan.c',
  'core/session.c', 'core/slot.c', 'core/types.c', 'core/value_meta.c', 'core/wire.c',
  'hermes/answer.c', 'hermes/execute.c', 'hermes/expiry.c', 'hermes/hermes.c', 'hermes/retransmit.c',
  'hermes/hermes_shard.c', 'hermes/op.c', 'hermes/outcome.c', 'hermes/promise.c',
  'hermes/request.c', 'hermes/timer.c', 'hermes/tombstone.c', 'hermes/view.c', 'replica.c')
replication_lib = static_library('replication', replication_sources, include_directories: root,
  override_options: ['unity=on', 'unity_size=100'])

# The remaining files are compiled separately, so that they do not affect inlining above.
replication_other_sources = files('core/fetch_stream.c', 'core/pieces.c', 'core/raft_wire.c',
  'core/session_copy.c', 'core/session_gaps.c', 'core/squeeze.c', 'core/piece_stage.c',
  'core/clocks.c', 'core/deadlines.c', 'core/replica_locks.c', 'hermes/donor.c', 'hermes/generation.c', 'hermes/join.c',
  'hermes/compare.c', 'hermes/digest.c', 'hermes/walk.c', 'hermes/combine.c', 'hermes/manifest.c',
  'core/batch.c', 'core/sequence.c', 'hermes/sequence_steps.c',
  'hermes/prune.c', 'hermes/reconcile.c', 'hermes/recover.c', 'replica_progress.c', 'replica_read.c')
raft_sources = files('raft/append.c', 'raft/cold_start.c', 'raft/conf.c', 'raft/divergence.c',
  'raft/reorder.c', 'raft/old_copy.c', 'raft/election.c', 'raft/log.c',
  'raft/raft.c', 'raft/read.c', 'raft/relay.c', 'raft/seal.c', 'raft/snapshot.c',
  'raft/suspect.c')
membership_sources = files('membership/command.c', 'membership/copies.c', 'membership/shard_voters.c',
  'membership/version.c', 'membership/evidence.c', 'membership/resumption.c',
  'membership/data_peers.c', 'membership/trust.c', 'membership/usage.c', 'membership/lease.c',
  'membership/identity.c', 'membership/stall.c', 'membership/log.c', 'membership/membership.c', 'membership/address.c',
  'membership/plan.c', 'membership/restart.c', 'membership/split_brain.c', 'membership/state.c', 'membership/watch.c', 'membership/wire.c')
raft_shard_sources = files('raft_shard/apply.c', 'raft_shard/body.c', 'raft_shard/delete.c', 'raft_shard/effects.c',
  'raft_shard/cancel.c', 'raft_shard/group.c', 'raft_shard/group_leader.c', 'raft_shard/lock_owner.c', 'raft_shard/lock_wait.c',
  'raft_shard/expiry.c', 'raft_shard/offline.c', 'raft_shard/peer.c',
  'raft_shard/pending.c', 'raft_shard/placement.c', 'raft_shard/raft_shard.c',
  'raft_shard/connectivity.c', 'raft_shard/read.c', 'raft_shard/recover.c', 'raft_shard/request.c',
  'raft_shard/snapshot_backlog.c', 'raft_shard/snapshot_deletes.c', 'raft_shard/snapshot_merge.c',
  'raft_shard/snapshot_receive.c', 'raft_shard/snapshot_send.c', 'raft_shard/throttle.c')
consensus_lib = static_library('consensus', replication_other_sources, raft_sources,
  membership_sources, raft_shard_sources, include_directories: root, link_with: replication_lib)
replication_dep = declare_dependency(link_with: [consensus_lib, replication_lib],
  include_directories: root)
