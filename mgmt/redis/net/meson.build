# SPDX-License-Identifier: Apache-2.0
redis_shared_sources += files('batch_io.c', 'socket.c', 'stream.c', 'tls.c', 'tls_files.c')
cairnctl_sources += files('tls_files.c')
