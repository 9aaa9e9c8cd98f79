# SPDX-License-Identifier: Apache-2.0
cli_sources += files('access_error.c', 'add_node.c', 'args.c', 'ask.c', 'backup_argument.c',
  'backup_promise.c', 'catalog.c', 'change.c', 'chart.c', 'chosen.c', 'effect.c', 'fit.c',
  'hosts.c', 'http_client.c', 'lab_file.c', 'local_node.c', 'members.c', 'outage.c', 'output.c',
  'pool.c', 'process.c', 'ssh.c', 'sweep_plan.c', 'user.c')
cairnctl_sources += files('backup_load.c', 'load_space.c')
