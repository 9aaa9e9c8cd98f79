# SPDX-License-Identifier: Apache-2.0
# A node on emulated PCI NICs. `./quickstart nics` tests more configurations.
if host_machine.cpu_family() == 'x86_64' and get_option('b_sanitize') == 'none'
  test('smoke_nics', files('nics.sh'), suite: ['smoke', 'appliance'], is_parallel: false, timeout: 700,
    args: [meson.project_build_root(), '--records', '1000', 'virtio:4:4', 'vmxnet3:4:4'],
    depends: [cairnctl, cairn_dataplane, cairnutil])
  test('smoke_pci_client', python, suite: ['smoke', 'appliance'],
    args: [files('client.py'), meson.project_build_root()], is_parallel: false, timeout: 600,
    depends: lab_programs + [cairn_bench, cairn_check, cairn_example_dpdk])
  foreach mode : ['active-backup', 'lacp']
    test('smoke_bond_' + mode.underscorify(), python, suite: ['smoke', 'appliance'],
      args: [files('bond.py'), meson.project_build_root(), mode], is_parallel: false, timeout: 600,
      depends: lab_programs + [cairn_check])
  endforeach
  foreach name : ['installer', 'server']
    test('smoke_' + name, python, suite: ['smoke', 'appliance'], is_parallel: false, timeout: 900,
      args: [files(name + '.py'), meson.project_build_root()], depends: lab_programs)
  endforeach
  foreach name : ['matrix', 'reset']
    test('smoke_pci_' + name, python, suite: ['smoke', 'appliance'],
      args: [files('pci.py'), meson.project_build_root(), name], is_parallel: false, timeout: 900,
      depends: lab_programs)
  endforeach
endif
if not meson.is_cross_build()
  test('driver_table', python, args: files('drivers/table.py'), suite: 'unit')
  test('promises', python, args: [files('promises_test.py'), cairn_check], suite: 'unit')
endif
