# SPDX-License-Identifier: Apache-2.0
redis_import_sources += files('rdb_reader.c', 'rdb_translate.c', 'redis_activity.c',
  'redis_keepalive.c', 'redis_settings.c', 'redis_usage.c')
redis_import_sources += files('rdb_server.c', 'rdb_source.c', 'redis_copy.c', 'redis_entry.c',
  'redis_import.c', 'redis_info.c', 'redis_link.c', 'redis_scan.c', 'redis_target.c', 'redis_url.c')
