# SPDX-License-Identifier: Apache-2.0
# The cluster commands on servers in namespaces. tests/guests/created.py covers appliances.
if not meson.is_cross_build() and get_option('b_sanitize') == 'none'
  test('provision_guide', python, args: [files('guide.py'), meson.project_build_root()],
    suite: ['smoke', 'provision'], is_parallel: false, timeout: 900, depends: product)
  test('provision_interrupted', python, args: [files('interrupted.py'), meson.project_build_root()],
    suite: ['smoke', 'provision'], is_parallel: false, timeout: 2400, depends: product)
  foreach name : ['data_network', 'device', 'first_year', 'fresh', 'lifecycle', 'portable',
      'rolling_upgrade', 'shared_config']
    test('provision_' + name, python, args: [files(name + '.py'), meson.project_build_root()],
      suite: ['smoke', 'provision'], is_parallel: false, timeout: 2400, depends: product)
  endforeach
  test('provision_code', python, args: [files('one_time_code.py'), meson.project_build_root()],
    suite: ['smoke', 'provision'], timeout: 300, depends: [cairnctl, cairnd])
  test('provision_appliance', python, args: [files('appliance_steps.py'), meson.project_build_root()],
    suite: ['smoke', 'provision'], timeout: 300, depends: product)
endif
