# SPDX-License-Identifier: Apache-2.0
# Authentication for nodes and clients. crypto.c loads Nettle at run time.
auth_sources = files('access.c', 'channel.c', 'crypto.c', 'crypto_ipsec.c', 'down_datagram.c',
  'guard.c', 'guard_receive.c', 'handshake.c', 'keyring.c', 'keyring_text.c', 'secret_file.c')
# Nodes and clients also share the code for bundles and segmentation offload.
auth_sources += files('../port/bundle.c', '../port/gso.c')
auth_lib = static_library('auth', auth_sources, include_directories: root,
  dependencies: replication_dep)
auth_dep = declare_dependency(link_with: auth_lib, dependencies: replication_dep)
