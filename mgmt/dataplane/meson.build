# SPDX-License-Identifier: Apache-2.0
node_sources += files('node.c', 'node_damage.c', 'node_evidence.c', 'node_keys.c', 'node_life.c',
  'node_io_core.c',
  'node_local.c', 'node_log.c', 'node_memory.c', 'node_open.c', 'node_ports.c', 'node_regions.c',
  'node_resolver.c', 'node_shm.c', 'node_store.c', 'node_timers.c', 'node_trust.c',
  'node_shared.c', 'node_spill.c', 'node_workers.c', 'populator.c', 'port_restart.c', 'port_suspension.c')
