# SPDX-License-Identifier: Apache-2.0
redis_sources += files('command.c', 'command_table.c', 'gateway.c', 'group.c', 'request.c',
  'share.c')
subdir('acl')
subdir('admin')
subdir('connection')
subdir('execution')
subdir('pubsub')
