# SPDX-License-Identifier: Apache-2.0
redis_sources += files('auth.c', 'clients.c', 'connection.c', 'contact.c', 'drain.c', 'meter.c')
