# SPDX-License-Identifier: Apache-2.0
# The executables and their support libraries. They are all defined here rather than in their
# subdirectories, so that BUILD/mgmt/cairnctl is the executable and BUILD/mgmt can go on the PATH.
embed = find_program('embed.py')

# Management code is not on the request path, so -O3 would only slow down the build.
mgmt_options = get_option('optimization') == '3' ? ['optimization=2'] : []

# Each directory adds its sources to the lists of the targets that need them.
backup_sources = []
cairnctl_sources = []
cairnd_sources = []
cairnutil_sources = []
cli_sources = []
host_core_sources = []
host_sources = []
kv_text_sources = []
mgmt_sources = []
node_sources = []
redis_import_sources = []
redis_layout_sources = []
redis_server_sources = []
redis_shared_sources = []
redis_sources = []
status_sources = []
survivor_sources = []
switch_program_sources = []
switch_sources = []
telemetry_sources = []
foreach directory : ['backup', 'cli', 'common', 'credentials', 'dataplane', 'formats', 'hosted',
    'import', 'kv', 'lab', 'redis', 'shared', 'status', 'telemetry']
  subdir(directory)
endforeach

cairnctl_sources += custom_target(input: 'cairnctl/provision/installer.sh',
  output: 'installer_sh.c', command: [embed, 'installer_sh', '@OUTPUT@', '@INPUT@'])

# subdir() would create a build directory at the path of an executable, so these directories
# list their sources in sources.txt.
foreach variable, directories : {
    'cairnctl_sources': ['cairnctl', 'cairnctl/backups', 'cairnctl/cluster', 'cairnctl/config',
      'cairnctl/context', 'cairnctl/credentials', 'cairnctl/hosted', 'cairnctl/monitoring',
      'cairnctl/nic', 'cairnctl/provision', 'cairnctl/remote', 'cairnctl/bench'],
    'cairnd_sources': ['cairnd/api', 'cairnd/cluster', 'cairnd/config', 'cairnd/daemon',
      'cairnd/http', 'cairnd/monitoring', 'cairnd/node', 'cairnd/supervision'],
    'cairnutil_sources': ['cairnutil'],
    'survivor_sources': ['cairnutil/salvage'],
  }
  foreach directory : directories
    foreach name : fs.read(directory / 'sources.txt').split()
      set_variable(variable, get_variable(variable) + files(directory / name))
    endforeach
  endforeach
endforeach

# The commit ID is confined to one file, so a new commit only causes relinking.
version_c = vcs_tag(input: 'common/version.c.in', output: 'version.c', fallback: 'unknown',
  command: ['git', '-c', 'safe.directory=*', 'describe', '--always', '--dirty', '--abbrev=8',
    '--exclude=*'])
version_lib = static_library('version', version_c, include_directories: root,
  c_args: '-DCAIRN_RELEASE="@0@"'.format(meson.project_version()))

subdir('os')

# A program names one of these among its sources, which overrides libcairn's silent must_failed.
must_print = files('os/must.c')
must_log = files('common/must_log.c')
redis_server_sources += must_log

# Code shared by the executables. It needs only libc.
mgmt_lib = static_library('mgmt', mgmt_sources, include_directories: root,
  dependencies: storage_dep, override_options: mgmt_options)
mgmt_dep = declare_dependency(link_with: [mgmt_lib, os_lib, version_lib], include_directories: root,
  dependencies: auth_dep)

jansson_dep = dependency('jansson', include_type: 'system')
microhttpd_dep = dependency('libmicrohttpd', include_type: 'system')
lua_dep = [dependency('lua5.1-bitop', include_type: 'system'),
  dependency('lua5.1', include_type: 'system')]
# Static, because the soname differs between Debian 12 and 13 and the packages install on both.
hiredis_dep = dependency('hiredis', static: true, include_type: 'system')

# The parser of a node's status.
status_lib = static_library('status', status_sources, dependencies: [mgmt_dep, jansson_dep],
  override_options: mgmt_options)
status_dep = declare_dependency(link_with: status_lib, dependencies: [mgmt_dep, jansson_dep])

backup_deps = [mgmt_dep, dependency('libcrypto', include_type: 'system')]
backup_lib = static_library('backup', backup_sources, dependencies: backup_deps,
  override_options: mgmt_options)
backup_dep = declare_dependency(link_with: backup_lib, dependencies: backup_deps)

# Metrics, alerts and traces for cairnd and cairnctl. This code does no I/O.
page_c = custom_target('page', input: 'telemetry/page.html', output: 'page.c',
  command: [embed, 'page_html', '@OUTPUT@', '@INPUT@'])
telemetry_lib = static_library('telemetry', telemetry_sources, page_c, include_directories: root,
  dependencies: [status_dep, dataplane_core_dep], override_options: mgmt_options)
telemetry_dep = declare_dependency(link_with: telemetry_lib,
  dependencies: [status_dep, dataplane_core_dep])

# Everything except main() is a library, which the unit tests link.
cairnd_lib = static_library('cairnd', cairnd_sources, '../dataplane/port/netdev_device.c',
  '../dataplane/port/netdev_ethtool.c',
  '../dataplane/port/netdev_eal.c', '../dataplane/port/netdev_none.c',
  '../dataplane/port/xdp_filter.c', include_directories: root,
  dependencies: [telemetry_dep, microhttpd_dep, nic_ids_dep, dependency('libbpf', include_type: 'system')],
  override_options: mgmt_options)
# cairnd predicts capacities with the log's own formulas, whose files also refer to the disk.
cairnd_dep = declare_dependency(link_with: cairnd_lib, include_directories: root,
  dependencies: [telemetry_dep, microhttpd_dep, client_core_dep, blockdev_file_dep])
cairnd = executable('cairnd', 'cairnd/main.c', must_log, dependencies: cairnd_dep,
  install: true)

# Node start-up, shared with the benchmarks.
node_lib = static_library('node', node_sources, link_with: cairn_static, include_directories: root,
  override_options: mgmt_options)
subdir('tuning')
cairn_dataplane = executable('cairn-dataplane', 'dataplane/main.c', tuned_worker, link_with: node_lib,
  dependencies: [mgmt_dep, dataplane_dep, blockdev_file_dep], install: true)

# The Redis gateway. Everything but server/ is a library, which the tests link.
openssl_dep = dependency('openssl', include_type: 'system')
# cjson bypasses Lua's allocator. This partial link redirects its allocations, and no others, to
# redis/script/runtime.c, which enforces the memory limit.
cc.find_library('lua5.1-cjson', static: true)
cjson_object = custom_target('cjson', output: 'cjson.o',
  command: [cc.cmd_array(), '-r', '-nostdlib', '-o', '@OUTPUT@',
    '-Wl,--wrap=malloc,--wrap=realloc,--wrap=free,--undefined=luaopen_cjson',
    '-l:liblua5.1-cjson.a'])
redis_deps = [mgmt_dep, cairn_dep, client_core_dep, openssl_dep, lua_dep, cc.find_library('m')]
# The gateway's storage layout, which imports from Redis also need.
redis_layout_lib = static_library('redis_layout', redis_layout_sources, include_directories: root)
redis_layout_dep = declare_dependency(link_with: redis_layout_lib, dependencies: openssl_dep)
redis_lib = static_library('redis', redis_sources, cjson_object, link_with: redis_layout_lib,
  include_directories: root, dependencies: redis_deps)
redis_dep = declare_dependency(link_with: redis_lib, dependencies: redis_deps)
redis_server_deps = [redis_dep, dataplane_core_dep, liburing_dep, dependency('threads')]
# The parts of the server that cairn-host also uses.
redis_shared_lib = static_library('redis_shared', redis_shared_sources, include_directories: root,
  dependencies: redis_server_deps)
redis_server_deps += declare_dependency(link_with: redis_shared_lib)
cairn_redis = executable('cairn-redis', redis_server_sources, dependencies: redis_server_deps,
  install: true)

# Hosted databases. The library does no I/O, and the unit tests link it.
host_lib = static_library('host', host_core_sources, include_directories: root,
  dependencies: redis_dep)
host_dep = declare_dependency(link_with: host_lib, dependencies: redis_dep)
cairn_host = executable('cairn-host', host_sources, must_log,
  dependencies: [host_dep, redis_server_deps], install: true)

# Log inspection and unsafe recovery, shared with the simulator.
survivor_lib = static_library('survivor', survivor_sources,
  include_directories: root, dependencies: storage_dep)
survivor_dep = declare_dependency(link_with: survivor_lib, dependencies: [mgmt_dep, storage_dep])
cairnutil = executable('cairnutil', cairnutil_sources, must_print,
  dependencies: [backup_dep, survivor_dep, blockdev_file_dep, jansson_dep], install: true,
  override_options: mgmt_options)

# The lab switch, which cairn-bench also embeds.
switch_lib = static_library('switch', switch_sources, include_directories: root,
  dependencies: dataplane_core_dep)
switch_dep = declare_dependency(link_with: switch_lib, include_directories: root)
cairn_switch = executable('cairn-switch', switch_program_sources, must_print,
  dependencies: [switch_dep, dataplane_links_dep, os_dep], install: true)

# The import and export formats.
kv_text_lib = static_library('kv_text', kv_text_sources, include_directories: root,
  dependencies: [cairn_dep, jansson_dep, os_dep])
kv_text_dep = declare_dependency(link_with: kv_text_lib, include_directories: root,
  dependencies: [cairn_dep, jansson_dep])

# cairnctl does not link DPDK, and loads libcurl only when it queries a daemon (cli/http_client.c).
curl_dep = [dependency('libcurl', include_type: 'system').partial_dependency(compile_args: true),
  dependency('dl')]
smartcols_dep = dependency('smartcols', include_type: 'system')
cli_deps = [backup_dep, status_dep, curl_dep, smartcols_dep, cc.find_library('m')]
cli_lib = static_library('cli', cli_sources, dependencies: cli_deps, override_options: mgmt_options)
cli_dep = declare_dependency(link_with: cli_lib, dependencies: cli_deps)

# Imports from Redis.
redis_import_deps = [kv_text_dep, hiredis_dep, openssl_dep]
redis_import_lib = static_library('redis_import', redis_import_sources, link_with: redis_layout_lib,
  dependencies: redis_import_deps, override_options: mgmt_options)
redis_import_dep = declare_dependency(link_with: redis_import_lib, dependencies: redis_import_deps)
cairnctl = executable('cairnctl', cairnctl_sources, must_print, '../dataplane/port/netdev_none.c',
  dependencies: [telemetry_dep, cairn_dep, kv_text_dep, nic_ids_dep, redis_import_dep, cli_dep,
  blockdev_file_dep, dependency('threads')], install: true, override_options: mgmt_options)
