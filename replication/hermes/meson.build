# SPDX-License-Identifier: Apache-2.0
replication_sources += files('answer.c', 'execute.c', 'expiry.c', 'hermes.c', 'hermes_shard.c',
  'op.c', 'outcome.c', 'promise.c', 'request.c', 'retransmit.c', 'timer.c', 'tombstone.c', 'view.c')
replication_other_sources += files('combine.c', 'compare.c', 'digest.c', 'donor.c', 'generation.c',
  'join.c', 'manifest.c', 'previous.c', 'prune.c', 'window.c',
  'reconcile.c', 'recover.c', 'sequence_steps.c', 'walk.c')
