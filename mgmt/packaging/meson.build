# SPDX-License-Identifier: Apache-2.0
# What is installed beside programs and library: man pages and completion, made at build time from
# what the programs say of themselves; the systemd unit; the reference of the configuration.
manual = find_program('manual.py')
bindir = get_option('prefix') / get_option('bindir')
datadir = get_option('prefix') / get_option('datadir')
bash_dir = datadir / 'bash-completion' / 'completions'

# program: section, summary
manuals = {
  'cairnctl': ['1', 'manages a Cairn cluster, and reads and writes its data'],
  'cairnutil': ['8', 'formats, inspects and recovers the data folder of a Cairn node'],
  'cairnd': ['8', 'control daemon of a Cairn node'],
  'cairn-dataplane': ['8', 'the process of a Cairn node that holds its data'],
  'cairn-redis': ['8', 'lets clients of Redis use a Cairn cluster'],
  'cairn-switch': ['8', 'links the nodes of a Cairn lab on one machine'],
  'cairn-bench': ['1', 'measures a Cairn cluster, and what the machine allows at best'],
}
programs_made = {
  'cairnctl': cairnctl, 'cairnutil': cairnutil, 'cairnd': cairnd,
  'cairn-dataplane': cairn_dataplane, 'cairn-switch': cairn_switch, 'cairn-bench': cairn_bench,
  'cairn-redis': cairn_redis,
}
foreach name, about : manuals
  section = about[0]
  man_dir = get_option('prefix') / get_option('mandir') / 'man' + section
  said = [custom_target(name + '-help', output: name + '.help', capture: true,
    command: [programs_made[name], '--help'])]
  outputs = [name, name + '.' + section]
  folders = [bash_dir, man_dir]
  if name == 'cairnctl'
    said += custom_target('commands', output: 'commands.json', capture: true,
      command: [cairnctl, '--dump-commands'])
    outputs += ['_' + name, name + '.fish']
    folders += [datadir / 'zsh' / 'vendor-completions', datadir / 'fish' / 'vendor_completions.d']
  endif
  product += custom_target(name + '-manual', input: said, output: outputs, install: true,
    install_dir: folders,
    command: [manual, '@OUTDIR@', meson.project_version(), name, section, about[1], '@INPUT@'])
endforeach

library_manual = find_program('library_manual.py')
header = files('../../dataplane/client/cairn.h')
product += custom_target('library-manual', input: header, install: true,
  depend_files: ['manual.py', '../../dataplane/client/cairn_scan.h'],
  output: run_command(library_manual, header, '--list', check: true).stdout().split(),
  install_dir: get_option('prefix') / get_option('mandir') / 'man3',
  command: [library_manual, '@INPUT@', meson.project_version(), '@OUTDIR@'])

example = custom_target('configuration', output: 'example.toml', capture: true, install: true,
  install_dir: get_option('sysconfdir') / 'cairn', command: [cairnd, '--print-config-reference'])
product += example
product += custom_target('configuration-manual', input: example, output: 'cairn-node.toml.5',
  install: true, install_dir: get_option('prefix') / get_option('mandir') / 'man5',
  command: [manual, '@OUTDIR@', meson.project_version(), 'cairn-node.toml', '5',
    'configuration of a Cairn node, /etc/cairn/node.toml', '@INPUT@'])

units_dir = get_option('prefix') / 'lib' / 'systemd' / 'system'
foreach unit : ['cairn.service', 'cairn-backup.service']
  configure_file(input: unit + '.in', output: unit, install: true, install_dir: units_dir,
    configuration: {'bindir': bindir, 'sysconfdir': get_option('prefix') / get_option('sysconfdir')})
endforeach
install_data('cairn-backup.timer', install_dir: units_dir)
