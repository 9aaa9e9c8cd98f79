# SPDX-License-Identifier: Apache-2.0
# Upgrades from the previous release, also by Debian packages, and the stored data of every release.
if not meson.is_cross_build() and get_option('b_sanitize') == 'none'
  upgrade_programs = [cairn_check, cairnctl, cairnd, cairn_dataplane, cairn_recorder, cairn_switch,
    cairnutil]
  test('upgrade_releases', python, args: [files('upgrade.py'), meson.project_build_root(),
    '--build-only'], suite: ['smoke', 'upgrade'], priority: 1, is_parallel: false, timeout: 1200)
  foreach engine : ['hermes', 'raft']
    test('upgrade_' + engine, python,
      args: [files('upgrade.py'), meson.project_build_root(), '--engine', engine], suite: ['smoke', 'upgrade'], is_parallel: false, timeout: 450,
      depends: [upgrade_programs, cairn_redis])
    test('upgrade_absent_' + engine, python,
      args: [files('upgrade.py'), meson.project_build_root(), '--engine', engine, '--absent'],
      suite: ['smoke', 'upgrade'], is_parallel: false, timeout: 600,
      depends: [upgrade_programs, cairn_redis])
    test('upgrade_stored_clusters_' + engine, python,
      args: [files('stored_clusters.py'), meson.project_build_root()], suite: ['smoke', 'upgrade'],
      env: ['CAIRN_SMOKE_ENGINE=' + engine, 'CAIRN_SMOKE_TOLERANT=1'], is_parallel: false,
      timeout: 900, depends: product)
    test('upgrade_full_log_' + engine, python, args: [files('full_log.py'), meson.project_build_root()],
      suite: ['smoke', 'upgrade'], env: ['CAIRN_SMOKE_ENGINE=' + engine],
      is_parallel: false, timeout: 900, depends: upgrade_programs)
    test('upgrade_secure_' + engine, python, args: [files('secure.py'), meson.project_build_root()],
      suite: ['smoke', 'upgrade'], env: ['CAIRN_SMOKE_ENGINE=' + engine, 'CAIRN_SMOKE_TOLERANT=1'],
      is_parallel: false, timeout: 300, depends: [upgrade_programs, cairn_redis, cairn_shared])
    test('upgrade_witness_copies_' + engine, python,
      args: [files('witness_copies.py'), meson.project_build_root()],
      suite: ['smoke', 'upgrade'], env: ['CAIRN_SMOKE_ENGINE=' + engine, 'CAIRN_SMOKE_TOLERANT=1'],
      is_parallel: false, timeout: 300, depends: upgrade_programs)
    test('upgrade_revocation_' + engine, python,
      args: [files('revocation.py'), meson.project_build_root()],
      suite: ['smoke', 'upgrade'], env: ['CAIRN_SMOKE_ENGINE=' + engine, 'CAIRN_SMOKE_TOLERANT=1'],
      is_parallel: false, timeout: 600, depends: [upgrade_programs, cairn_redis])
  endforeach
  test('upgrade_floor', python, args: [files('floor.py'), meson.project_build_root()],
    suite: ['smoke', 'upgrade'], env: 'CAIRN_SMOKE_TOLERANT=1', is_parallel: false, timeout: 600,
    depends: upgrade_programs)
  test('upgrade_stored_backups', python,
    args: [files('stored_backups.py'), meson.project_build_root()], suite: ['smoke', 'upgrade'],
    depends: cairnutil)
  test('upgrade_stored_settings', python,
    args: [files('stored_settings.py'), meson.project_build_root()], suite: ['smoke', 'upgrade'],
    depends: cairnd)
  # These tests of the previous release use the commands, settings and JSON that scripts rely on.
  foreach name, words : {
    'commands': ['smoke_bad_input', 'smoke_capacity', 'smoke_claims', 'smoke_cluster',
      'smoke_health_checks', 'smoke_keys', 'smoke_limits', 'smoke_memory', 'smoke_mistakes',
      'smoke_operators', 'smoke_remote_short', 'smoke_settings', 'smoke_supervised',
      'smoke_targets'],
    'clients': ['smoke_backup_short', 'smoke_encrypted_backups', 'smoke_leases_short',
      'smoke_locks', 'redis_first_use'],
    'nodes': ['smoke_addresses', 'smoke_confirmed', 'smoke_damaged', 'smoke_membership',
      'smoke_networks', 'smoke_rebuilt', 'smoke_recovery', 'smoke_removed', 'smoke_start',
      'smoke_survivors'],
    'services': ['hosted_backup_sources_hermes_redis', 'operator_access', 'redis_addresses',
      'redis_operated', 'redis_sentinel', 'redis_sharding']}
    test('previous_' + name, python,
      args: [files('previous_tests.py'), meson.project_build_root(), words],
      suite: ['smoke', 'previous'], is_parallel: false, timeout: 2400, depends: product)
  endforeach
  test('upgrade_packages', python, args: [files('packages.py'), meson.project_build_root()],
    suite: ['smoke', 'upgrade'], is_parallel: false, timeout: 900,
    depends: product)
endif
