# SPDX-License-Identifier: Apache-2.0
host_core_sources += files('admission.c', 'changes.c', 'command_head.c', 'compare_script.c',
  'dialog.c', 'framer.c', 'gauge.c', 'hold.c', 'login.c', 'session.c', 'users.c', 'writers.c')
host_sources += files('admin.c', 'child.c', 'cluster.c', 'compare.c', 'confine.c', 'handover.c', 'host.c',
  'link.c', 'listeners.c', 'main.c', 'mux.c', 'peers.c', 'primary.c', 'relay.c', 'rest.c', 'snapshot.c',
  'standby.c', 'status.c')
foreach name : ['compare_check', 'compare_step']
  host_core_sources += custom_target(input: ['compare_shared.lua', name + '.lua'],
    output: name + '_lua.c', command: [embed, name + '_lua', '@OUTPUT@', '@INPUT@'])
endforeach
