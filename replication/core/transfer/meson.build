# SPDX-License-Identifier: Apache-2.0
replication_other_sources += files('congestion.c', 'fetch_donor.c', 'fetch_stream.c',
  'piece_stage.c', 'pieces.c', 'splice.c')
