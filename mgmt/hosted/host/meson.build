# SPDX-License-Identifier: Apache-2.0
host_core_sources += files('changes.c', 'compare_script.c', 'dialog.c', 'framer.c',
  'hold.c', 'session.c', 'users.c', 'writers.c')
host_sources += files('admin.c', 'child.c', 'cluster.c', 'compare.c', 'confine.c', 'handover.c', 'host.c',
  'link.c', 'listeners.c', 'main.c', 'mux.c', 'peers.c', 'primary.c', 'relay.c', 'rest.c', 'snapshot.c',
  'standby.c', 'status.c')
