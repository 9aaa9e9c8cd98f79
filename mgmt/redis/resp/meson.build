# SPDX-License-Identifier: Apache-2.0
redis_layout_sources += files('buffer.c', 'glob.c', 'pool.c', 'text.c')
redis_sources += files('outbox.c', 'query.c', 'reply.c', 'table.c')
