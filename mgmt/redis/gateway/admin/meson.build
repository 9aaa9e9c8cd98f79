# SPDX-License-Identifier: Apache-2.0
redis_sources += files('command_info.c', 'info.c', 'owners.c', 'sentinel.c', 'settings.c')
