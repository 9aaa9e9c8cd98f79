# SPDX-License-Identifier: Apache-2.0
# Tests of the appliance's scripts that need no virtual machine, and of the documented QEMU commands.
if not meson.is_cross_build() and get_option('b_sanitize') == 'none'
  test('image_values', python, args: [files('values.py'), meson.project_build_root()],
    suite: ['smoke', 'appliance'], depends: cairnd, timeout: 300)
  test('first_boot', python, args: [files('first_boot.py'), meson.project_build_root()],
    suite: ['smoke', 'appliance'], depends: [cairnctl, cairnd, cairnutil],
    timeout: 600)
  test('nocloud', python, args: [files('nocloud.py'), meson.project_build_root()],
    suite: ['smoke', 'appliance'], depends: [cairnctl, cairnd, cairnutil], timeout: 600)
  test('nocloud_beside_cloud_init', python,
    args: [files('beside_cloud_init.py'), meson.project_source_root() / '.build/peers'],
    suite: ['smoke', 'appliance'], timeout: 900)
  test('image_growth', python, args: [files('growth.py'), meson.project_build_root()],
    suite: ['smoke', 'appliance'], timeout: 600)
  test('image_starting_services', python,
    args: [files('starting_services.py'), meson.project_build_root()],
    suite: ['smoke', 'appliance'], timeout: 120)
  test('image_virtual', python, args: files('virtual.py'), suite: ['smoke', 'appliance'], timeout: 300)
  test('image_disk', python, args: [files('disk.py'), meson.project_build_root()],
    suite: ['smoke', 'appliance'], timeout: 600)
  test('image_encryption', python, args: [files('encryption.py'), meson.project_build_root()],
    suite: ['smoke', 'appliance'], timeout: 1800)
  test('system', python, args: [files('system.py'), meson.project_build_root()],
    suite: ['smoke', 'appliance'], depends: [cairnctl, cairnd], timeout: 600)
  if host_machine.cpu_family() == 'x86_64'
    test('image_qemu', python, args: files('qemu.py'), suite: ['smoke', 'appliance'], timeout: 120)
  endif
endif
