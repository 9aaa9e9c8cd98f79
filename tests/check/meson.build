# SPDX-License-Identifier: Apache-2.0
check_lib = static_library('check', 'check_edit.c', 'check_txn.c', link_with: history_lib,
  include_directories: root)
check_dep = declare_dependency(link_with: check_lib, dependencies: [replication_dep],
  include_directories: root)

# The other test directories use these too.
bash = find_program('bash')
cmocka_dep = dependency('cmocka')

test_check = executable('test_check',
  ['../unit/test_check.c', '../unit/must.c'],
  dependencies: [check_dep, cmocka_dep], include_directories: root)
# The case that exhausts the search limit is left to the long suite.
test('check', test_check, args: few ? ['10000'] : ['10000', 'test_undecided'], suite: 'unit',
  timeout: 300, priority: 1)
if not few
  test('check_all', test_check, args: '1000000', suite: ['unit', 'long'], timeout: 300)
endif
test('check_file', executable('test_check_file', ['../unit/test_check_file.c', '../unit/must.c'],
  dependencies: [check_dep, cmocka_dep], include_directories: root), suite: 'unit')
test('check_edit', executable('test_check_edit', ['../unit/test_check_edit.c', '../unit/must.c'],
  dependencies: [check_dep, cmocka_dep], include_directories: root), suite: 'unit')
test('check_absences', cairn_check, args: ['--log', files('absences.txt')], suite: 'unit')
test('check_chains', cairn_check, args: ['--log', files('chains.txt')], suite: 'unit')
test('check_places', cairn_check, args: ['--log', files('places.txt')], suite: 'unit')
if not meson.is_cross_build()
  test('check_gives_up', bash, suite: 'unit', timeout: 300, depends: cairn_check,
    args: ['-c', '"$0" --dense "$1" | grep ": undecided: "', cairn_check.full_path(),
      files('gives_up.txt')])
endif
benchmark('check', cairn_check, args: '--bench', timeout: 300)
test('histogram', executable('test_histogram',
  ['../../perf/load/histogram.c', '../unit/test_histogram.c', '../unit/must.c'],
  dependencies: [cmocka_dep, replication_dep], include_directories: root), suite: 'unit')
