# SPDX-License-Identifier: Apache-2.0
# Hosted databases in a lab. The unit tests of cairn-host are in unit/hosted/test_host.c.
if not meson.is_cross_build() and get_option('b_sanitize') == 'none'
  hosted_programs = programs + [shared_library('skew', 'skew.c'),
    shared_library('stopped', 'stopped.c')]
  # name: [timeout, the pairs of engine and server with which it runs]
  hosted_tests = {
    'access': [300, ['hermes_redis', 'hermes_valkey']],
    'accounting': [300, ['hermes_redis', 'raft_valkey']],
    'applications': [300, ['hermes_redis', 'raft_valkey']],
    'backup_clocks': [600, ['hermes_redis', 'raft_redis']],
    'backup_sources': [600, ['hermes_redis']],
    'background': [900, ['hermes_redis', 'raft_valkey']],
    'bullmq_move': [600, ['hermes_valkey']],
    'clients': [900, ['hermes_valkey']],
    'compared': [600, ['hermes_redis', 'raft_valkey']],
    'continuous': [900, ['hermes_redis', 'raft_redis']],
    'cutover': [600, ['hermes_valkey']],
    'deletions': [600, ['hermes_redis']],
    'faults': [900, ['hermes_redis', 'raft_valkey']],
    'holding': [300, ['hermes_redis', 'hermes_valkey']],
    'idle': [300, ['hermes_redis', 'raft_redis']],
    'imported': [600, ['hermes_redis', 'raft_valkey']],
    'limits': [900, ['hermes_redis', 'raft_valkey']],
    'managed': [600, ['hermes_redis', 'raft_valkey']],
    'moved': [600, ['hermes_valkey', 'raft_redis']],
    'multiplexed': [300, ['hermes_redis', 'raft_valkey']],
    'newest': [600, ['hermes_valkey']],
    'queues': [1800, ['hermes_redis', 'raft_valkey']],
    'recovered': [300, ['hermes_redis', 'raft_redis']],
    'repaired': [300, ['hermes_redis', 'raft_redis']],
    'reserved': [1200, ['hermes_redis', 'raft_redis']],
    'partial_restore': [300, ['hermes_redis']],
    'restored': [300, ['hermes_redis', 'raft_redis']],
    'revoked': [300, ['hermes_redis', 'raft_valkey']],
    'rolling': [900, ['hermes_redis', 'raft_redis']],
    'services': [600, ['hermes_valkey', 'raft_redis']],
    'site_loss': [600, ['hermes_redis', 'raft_redis']],
    'space': [600, ['hermes_valkey', 'raft_redis']],
    'spilled': [900, ['hermes_redis', 'raft_valkey']],
    'starting': [300, ['hermes_redis', 'raft_valkey']],
    'suite': [3600, ['hermes_redis']],
    'undecided': [300, ['hermes_redis']],
    'upgraded': [1800, ['hermes_redis', 'raft_redis']],
    'upgraded_backups': [1800, ['hermes_redis', 'raft_redis']],
    'versions': [600, ['hermes_redis']],
  }
  foreach name, how : hosted_tests
    part = {'queues': 'hosted-queues', 'suite': 'hosted-suite', 'upgraded': 'upgrade',
      'upgraded_backups': 'upgrade'}.get(name, 'hosted')
    part = name in ['bullmq_move', 'clients'] ? 'hosted-queues' : part
    foreach pair : how[1]
      words = pair.split('_')
      test('hosted_' + name + '_' + pair, python,
        args: [files(name + '.py'), meson.project_build_root()], suite: ['smoke', part],
        env: ['CAIRN_SMOKE_ENGINE=' + words[0], 'CAIRN_HOSTED_SERVER=' + words[1]],
        depends: hosted_programs, is_parallel: false, timeout: how[0])
    endforeach
  endforeach
  # A lab uses read leases by default. With confirmed reads, all input waits for the users.
  foreach name : ['faults', 'holding', 'multiplexed']
    test('hosted_' + name + '_confirmed', python,
      args: [files(name + '.py'), meson.project_build_root()], suite: ['smoke', 'hosted'],
      env: ['CAIRN_SMOKE_ENGINE=hermes', 'CAIRN_HOSTED_SERVER=redis',
        'CAIRN_HOSTED_READS=confirmed'],
      depends: hosted_programs, is_parallel: false, timeout: hosted_tests[name][0])
  endforeach
  test('hosted_celery_control', python,
    args: [files('celery_control.py'), meson.project_build_root()],
    suite: ['smoke', 'hosted-queues'], depends: programs, is_parallel: false, timeout: 900)
endif
