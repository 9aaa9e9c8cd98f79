# SPDX-License-Identifier: Apache-2.0
cli_sources += files('access_error.c', 'catalog.c', 'chart.c', 'outage.c', 'sweep_plan.c')
cli_sources += files('add_node.c', 'args.c', 'ask.c', 'backup_file.c', 'change.c', 'effect.c', 'pool.c',
  'fit.c', 'hosts.c', 'http_client.c', 'lab_file.c', 'local_node.c', 'members.c', 'output.c', 'process.c',
  'ssh.c', 'user.c')
cli_sources += files('backup_replay.c', 'backup_source.c', 'backup_store.c')
