# SPDX-License-Identifier: Apache-2.0
redis_sources += files('basics.c', 'claims.c', 'command_info.c', 'info.c', 'owners.c', 'sentinel.c', 'sentinel_peers.c',
  'settings.c', 'slot_map.c', 'slots.c')
redis_sources += files('logs.c')
