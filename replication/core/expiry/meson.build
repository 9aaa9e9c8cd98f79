# SPDX-License-Identifier: Apache-2.0
replication_other_sources += files('clocks.c', 'deadlines.c', 'outage.c')
