# SPDX-License-Identifier: Apache-2.0
mgmt_sources += files('shared_state.c')
cairnctl_sources += files('shared_config.c', 'shared_settings.c')
cairnd_sources += files('shared_config.c', 'shared_settings.c')
