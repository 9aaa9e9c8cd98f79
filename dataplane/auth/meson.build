# SPDX-License-Identifier: Apache-2.0
# Authentication for nodes and clients. crypto.c loads Nettle at run time, so only its headers are
# needed here.
nettle_headers = dependency('nettle', include_type: 'system', version: '>=3.6',
  not_found_message: 'Install nettle-dev.').partial_dependency(compile_args: true)
auth_sources = files('access.c', 'channel.c', 'crypto.c', 'crypto_ipsec.c', 'guard.c',
  'guard_receive.c', 'handshake.c', 'keyring.c', 'keyring_text.c', 'secret_file.c')
auth_lib = static_library('auth', auth_sources, include_directories: root,
  dependencies: [replication_dep, nettle_headers])
auth_dep = declare_dependency(link_with: auth_lib, dependencies: replication_dep)
