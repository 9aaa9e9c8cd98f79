# SPDX-License-Identifier: Apache-2.0
replication_sources += files('reserve.c')
