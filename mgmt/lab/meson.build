# SPDX-License-Identifier: Apache-2.0
switch_sources += files('switch.c', 'switch_control.c', 'switch_fault.c')
switch_program_sources += files('switch_bypass.c', 'switch_main.c')
cairnctl_sources += files('lab.c', 'lab_backup.c', 'lab_fault.c', 'lab_folder.c', 'lab_keys.c',
  'lab_links.c', 'lab_nodes.c',
  'lab_options.c', 'lab_process.c', 'lab_state.c', 'switch_fault.c')
