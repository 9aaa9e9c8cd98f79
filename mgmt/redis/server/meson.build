# SPDX-License-Identifier: Apache-2.0
redis_server_sources += files('cluster.c', 'listener.c', 'local_store.c', 'loop.c', 'main.c',
  'report.c', 'server.c', 'stream.c')
redis_shared_sources += files('batch_io.c', 'local_node.c', 'sandbox.c', 'tls.c')
