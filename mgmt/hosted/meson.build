# SPDX-License-Identifier: Apache-2.0
mgmt_sources += files('hosted_catalog.c', 'owner.c', 'service_names.c')
subdir('host')
