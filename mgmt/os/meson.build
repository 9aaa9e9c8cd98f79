# SPDX-License-Identifier: Apache-2.0
# Files, child processes and clocks. This library needs only libc.
os_lib = static_library('os', 'fan_out.c', 'file.c', 'netlink.c', 'process.c', 'quote.c',
  'saved_text.c', 'waiter.c', include_directories: root, override_options: mgmt_options)
os_dep = declare_dependency(link_with: os_lib, include_directories: root)
