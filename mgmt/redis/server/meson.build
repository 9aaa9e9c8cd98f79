# SPDX-License-Identifier: Apache-2.0
redis_server_sources += files('barrier.c', 'client.c', 'cluster.c', 'listener.c', 'local_store.c',
  'loop.c', 'main.c', 'report.c', 'server.c', 'value_cache.c')
redis_shared_sources += files('local_node.c', 'local_space.c', 'sandbox.c')
