# SPDX-License-Identifier: Apache-2.0
membership_sources += files('address.c', 'cadence.c', 'capacities.c', 'command.c',
  'confirmation.c', 'copies.c', 'data_peers.c', 'disk_stall.c',
  'evidence.c', 'founding.c', 'identity.c', 'lease.c', 'log.c', 'membership.c',
  'plan.c', 'restart.c', 'resumption.c', 'shard_voters.c', 'split_brain.c', 'stall.c', 'state.c',
  'trust.c', 'usage.c', 'version.c', 'watch.c', 'wire.c')
