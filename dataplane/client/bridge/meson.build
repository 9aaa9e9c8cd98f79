# SPDX-License-Identifier: Apache-2.0
# The part of libcairn that the Python and Go packages use.
cairn_sources += files('bridge.c', 'bridge_key.c', 'bridge_lease.c', 'bridge_lock.c',
  'bridge_message.c', 'bridge_monitor.c', 'bridge_observer.c', 'bridge_scan.c', 'bridge_session.c',
  'bridge_stream.c', 'bridge_txn.c', 'bridge_watch.c')
install_headers('../include/cairn_bridge.h')
install_subdir('../go', install_dir: get_option('datadir') / 'gocode/src/cairn', strip_directory: true)
