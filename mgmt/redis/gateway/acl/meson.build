# SPDX-License-Identifier: Apache-2.0
redis_sources += files('acl.c', 'server_commands.c', 'user.c')
