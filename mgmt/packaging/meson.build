# SPDX-License-Identifier: Apache-2.0
# Man pages, shell completions, the example configuration and the systemd units. All but the units
# are generated from the headers and from the programs' own help.
library_manual = find_program('library_manual.py')
header_names = [
  'cairn.h',
  'cairn_bridge.h',
  'cairn_lease.h',
  'cairn_log.h',
  'cairn_scan.h',
  'cairn_transport.h',
  'cairn_txn.h',
  'cairn_watch.h',
]
if not client_only
  header_names += 'cairn_dpdk.h'
endif
public_headers = []
foreach name : header_names
  public_headers += files('../../dataplane/client/include' / name)
endforeach
product += custom_target('library-manual', input: public_headers, install: true,
  depend_files: 'manual.py',
  output: run_command(library_manual, '--list', public_headers, check: true).stdout().split(),
  install_dir: get_option('prefix') / get_option('mandir') / 'man3',
  command: [library_manual, meson.project_version(), '@OUTDIR@', '@INPUT@'])
if client_only
  subdir_done()
endif

manual = find_program('manual.py')
bindir = get_option('prefix') / get_option('bindir')
datadir = get_option('prefix') / get_option('datadir')
bash_dir = datadir / 'bash-completion' / 'completions'

# For `cairnctl help PAGE`, which shows only text.
install_subdir('../../docs', install_dir: get_option('prefix') / 'share' / 'cairn-tools',
  exclude_directories: 'reference/results',
  exclude_files: ['design/architecture.svg', 'guides/status-page.png'])

# program: section, summary
manuals = {
  'cairnctl': ['1', 'manage a Cairn cluster and read and write its data'],
  'cairnutil': ['8', 'formats, inspects and recovers the data directory of a Cairn node'],
  'cairnd': ['8', 'control daemon of a Cairn node'],
  'cairn-dataplane': ['8', 'storage and replication process of a Cairn node'],
  'cairn-redis': ['8', 'Redis protocol gateway for a Cairn cluster'],
  'cairn-host': ['8', 'runs a hosted Valkey or Redis database on a Cairn node'],
  'cairn-switch': ['8', 'software switch for a single-machine Cairn lab'],
  'cairn-bench': ['1', 'benchmarks a Cairn cluster and the underlying hardware'],
  'cairn-check': ['1', 'checks that a recorded history is linearizable'],
}
programs_made = {
  'cairnctl': cairnctl, 'cairnutil': cairnutil, 'cairnd': cairnd,
  'cairn-dataplane': cairn_dataplane, 'cairn-switch': cairn_switch, 'cairn-bench': cairn_bench,
  'cairn-redis': cairn_redis, 'cairn-host': cairn_host, 'cairn-check': cairn_check,
}
foreach name, about : manuals
  section = about[0]
  man_dir = get_option('prefix') / get_option('mandir') / 'man' + section
  inputs = [custom_target(name + '-help', output: name + '.help', capture: true,
    command: [programs_made[name], '--help'])]
  outputs = [name, name + '.' + section]
  directories = [bash_dir, man_dir]
  if name == 'cairnctl'
    inputs += custom_target('commands', output: 'commands.json', capture: true,
      command: [cairnctl, '--dump-commands'])
    outputs += ['_' + name, name + '.fish']
    directories += [datadir / 'zsh' / 'vendor-completions', datadir / 'fish' / 'vendor_completions.d']
  endif
  product += custom_target(name + '-manual', input: inputs, output: outputs, install: true,
    install_dir: directories,
    command: [manual, '@OUTDIR@', meson.project_version(), name, section, about[1], '@INPUT@'])
endforeach

example = custom_target('configuration', output: 'example.toml', capture: true, install: true,
  install_dir: get_option('sysconfdir') / 'cairn', command: [cairnd, '--print-config-reference'])
product += example
product += custom_target('configuration-manual', input: example, output: 'cairn-node.toml.5',
  install: true, install_dir: get_option('prefix') / get_option('mandir') / 'man5',
  command: [manual, '@OUTDIR@', meson.project_version(), 'cairn-node.toml', '5',
    'configuration of a Cairn node, /etc/cairn/node.toml', '@INPUT@'])

units_dir = get_option('prefix') / 'lib' / 'systemd' / 'system'
configure_file(input: 'cairn.service.in', output: 'cairn.service', install: true,
  install_dir: units_dir,
  configuration: {'bindir': bindir, 'sysconfdir': get_option('prefix') / get_option('sysconfdir')})
