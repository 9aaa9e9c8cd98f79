# SPDX-License-Identifier: Apache-2.0
redis_sources += files('acl.c', 'user.c')
