# SPDX-License-Identifier: Apache-2.0
redis_sources += files('acl.c', 'databases.c', 'user.c')
redis_layout_sources += files('user_line.c')
