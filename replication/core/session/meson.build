# SPDX-License-Identifier: Apache-2.0
replication_sources += files('session.c')
replication_other_sources += files('mark.c', 'session_copy.c', 'session_gaps.c')
