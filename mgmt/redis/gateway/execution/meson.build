# SPDX-License-Identifier: Apache-2.0
redis_sources += files('chunk.c', 'convoy.c', 'direct.c', 'eval.c', 'eval_host.c',
  'eval_keyspace.c', 'flush.c', 'flush_gate.c', 'keyspace.c', 'library.c', 'pipeline.c',
  'scope.c', 'sequence.c', 'throttle.c', 'transaction.c')
