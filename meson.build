# SPDX-License-Identifier: Apache-2.0
project('cairn', 'c', 'cpp',
  version: '0.1.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: [
    'c_std=gnu17', 'cpp_std=gnu++17', 'warning_level=3', 'werror=true', 'buildtype=release',
    'b_ndebug=false', 'b_pie=true',
  ])

cc = meson.get_compiler('c')
add_project_arguments(cc.get_supported_arguments([
    '-Wshadow', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wswitch-enum', '-Wvla',
    '-Wconversion', '-Wno-sign-conversion', '-Wimplicit-fallthrough', '-Wpointer-arith',
    '-fno-strict-aliasing', '-fno-omit-frame-pointer', '-fno-common', '-fno-semantic-interposition',
    # `inline` at the definition of a function that a header declares is a hint for its own unit.
    '-Wno-static-in-inline',
  ]), language: 'c')
add_project_arguments('-D_GNU_SOURCE', language: ['c', 'cpp'])
if get_option('buildtype').startswith('debug')
  add_project_arguments('-DCAIRN_DEBUG', language: ['c', 'cpp'])
endif

# One machine level per architecture: CRC32C instructions and C11 atomics, nothing newer.
if host_machine.cpu_family() == 'x86_64'
  add_project_arguments('-march=x86-64-v2', language: ['c', 'cpp'])
elif host_machine.cpu_family() == 'aarch64'
  add_project_arguments('-march=armv8-a+crc', '-moutline-atomics', language: ['c', 'cpp'])
else
  error('Cairn builds for x86-64 and arm64 only')
endif

root = include_directories('.')

# Dependency order; arrows only to the left (docs/internals/architecture.md).
fs = import('fs')
foreach folder : ['replication', 'storage', 'dataplane', 'mgmt', 'perf']
  if fs.is_file(folder / 'meson.build')
    subdir(folder)
  endif
endforeach

# The product: all that is installed, and nothing else: "ninja product". Instrumented programs are
# not installed; building must not run them.
product = [cairn_static, cairn_shared]
if get_option('b_sanitize') == 'none' and not get_option('b_coverage')
  subdir('mgmt/packaging')
endif
alias_target('product', product)

# With -Dauto_features=disabled "meson install" builds the product alone; with =enabled there are also
# the tests with deliberate faults in them, which take as long to build as all else.
if not get_option('auto_features').disabled()
  subdir('tests')
endif

summary({
  'machine': host_machine.cpu_family(),
  'compiler': cc.get_id() + ' ' + cc.version(),
  'sanitizers': get_option('b_sanitize'),
}, section: 'Cairn')
