# SPDX-License-Identifier: Apache-2.0
# dataplane_core uses neither DPDK nor system calls, so the simulator can link it.
# dataplane adds the real network port and the polling threads.

dataplane_core_sources = files(
  'background.c', 'base/metering.c', 'base/tapping.c',
  'rx/gather.c', 'shards/fetch_queue.c', 'telemetry/loop.c',
  'large/copy_space.c', 'large/exclusive.c', 'large/fetch.c', 'large/from_client.c', 'large/local_body.c',
  'large/pushed.c', 'large/raft_hold.c',
  'large/serve.c', 'large/spliced.c', 'large/transfer.c', 'large/transfer_queue.c',
  'links/arp.c', 'links/links.c', 'links/neighbour.c', 'links/path.c',
  'log/content_hash.c', 'log/integrity.c', 'log/spilling.c', 'log/splicing.c',
  'log/body_retention.c', 'log/body_location.c', 'log/records.c', 'log/compaction.c', 'log/space.c',
  'port/frame.c',
  'rx/burst.c', 'rx/rx.c', 'rx/unbundle.c', 'rx/unseal.c',
  'sequencer/holds.c', 'sequencer/keys.c', 'sequencer/leader.c', 'sequencer/parts.c',
  'sequencer/queue.c', 'sequencer/record.c', 'sequencer/select.c', 'sequencer/sequencer.c',
  'sequencer/upload.c', 'sequencer/groups.c', 'sequencer/check.c',
  'service/notices.c',
  'service/service.c', 'service/status.c', 'service/view_board.c',
  'shards/fence.c', 'shards/results.c',
  'shards/prefetch.c', 'shards/scan_index.c', 'shards/scan_search.c',
  'shards/flush_guard.c',
  'shards/census.c',
  'shards/deliver.c', 'shards/expiry.c', 'shards/locks/lock_monitor.c', 'shards/locks/lock_queue.c', 'shards/scan.c', 'shards/shards.c', 'shards/step.c', 'shards/sweep.c',
  'shards/locks/excerpt.c', 'shards/feed.c', 'shards/get_many.c', 'shards/readers.c', 'shards/sample.c', 'shards/watchers.c', 'shards/write_pause.c',
  'space/admission.c', 'space/commit_space.c', 'space/hosted_space.c', 'space/log_capacity.c',
  'space/quota.c',
  'tx/bundler.c', 'tx/held_reads.c', 'tx/long_value.c', 'tx/push.c', 'tx/routes.c', 'tx/seal.c',
  'tx/splice_stage.c', 'tx/tx.c',
  'telemetry/activity.c',
  'telemetry/control.c', 'telemetry/sampler.c', 'telemetry/latency.c', 'telemetry/tap.c',
  'verify/judge.c', 'verify/pass.c', 'verify/serve.c', 'verify/verify.c',
  'worker.c', 'worker_publish.c', 'worker_recover.c', 'worker_start.c',
)
dataplane_core_lib = static_library('dataplane_core', dataplane_core_sources,
  include_directories: root, dependencies: storage_dep)
dataplane_core_dep = declare_dependency(link_with: dataplane_core_lib, include_directories: root,
  dependencies: [storage_dep, auth_dep])

# Only DPDK's headers come from pkg-config. Its drivers register themselves in constructors, so the
# selected ones are linked statically as whole archives; a shared build would load about 120 plug-ins
# at every start. Each list is one linker argument, so that Meson cannot reorder it. The libraries
# of NVIDIA's drivers are static too, except libnl, which is under the LGPL.
dpdk = dependency('libdpdk', include_type: 'system', version: '>=22.11',
  not_found_message: 'Install libdpdk-dev, or pass -Dclient_only=true to build only libcairn.')
if dpdk.version().version_compare('>=26')
  warning('Cairn supports DPDK 22.11 to 25.11. With DPDK ' + dpdk.version() +
    ', the library lists in dataplane/meson.build may need changes.')
endif
dpdk_headers = dpdk.partial_dependency(compile_args: true, includes: true)
dpdk_links = ['bus_vdev', 'bus_pci', 'mempool_ring', 'net_memif', 'net_af_packet', 'net_af_xdp',
  'net_bond']
dpdk_nics = [
  'net_virtio', 'net_vmxnet3', 'net_e1000', 'net_ixgbe', 'net_i40e', 'net_ice',
  'net_iavf', 'net_mlx4', 'net_mlx5', 'common_mlx5', 'bus_auxiliary', 'net_bnxt',
  'net_ena', 'net_gve', 'net_netvsc', 'bus_vmbus',
]
dpdk_parts = [
  'rte_security', 'rte_cryptodev', 'rte_ethdev', 'rte_hash', 'rte_net', 'rte_meter', 'rte_mbuf',
  'rte_mempool', 'rte_ring', 'rte_rcu', 'rte_pci', 'rte_timer', 'rte_eal', 'rte_telemetry',
  'rte_kvargs',
]
if dpdk.version().version_compare('>=23.11')
  dpdk_parts += 'rte_log' # part of rte_eal in earlier versions
endif
# Debian 12 does not build the MANA driver, and the idpf driver is incomplete before 24.11.
if dpdk.version().version_compare('>=24.11')
  dpdk_nics += 'net_idpf'
endif
# Later versions have merged these into the drivers above.
foreach name : ['net_igc', 'common_iavf'] + ('net_idpf' in dpdk_nics ? ['common_idpf'] : [])
  if cc.find_library('rte_' + name, static: true, required: false).found()
    dpdk_nics += name
  endif
endforeach
if dpdk.version().version_compare('>=25.11')
  dpdk_parts += 'rte_argparse'
endif
if cc.find_library('rte_net_mana', static: true, required: false).found()
  dpdk_nics += 'net_mana'
endif
dpdk_nic_parts = ['mana', 'mlx4', 'mlx5', 'ibverbs']
dpdk_libs = [cc.find_library('bsd'), cc.find_library('numa'), cc.find_library('dl'),
  cc.find_library('m'), dependency('threads'), dependency('libxdp', include_type: 'system'),
  dependency('libbpf', include_type: 'system')]
# port/netdev_dpdk.c intercepts these calls to survive the exit of a memif peer.
dpdk_wrap = '-Wl,--wrap=memif_free_regions,--wrap=memif_connect,--wrap=sendmsg,--wrap=recvmsg'
dpdk_wrap += ',--wrap=poll,--wrap=connect' # port/netdev_nowait.c
dpdk_wrap += ',--wrap=xsk_socket__create,--wrap=xsk_umem__create' # port/netdev_xdp.c
dpdk_wrap += ',--wrap=rte_memzone_reserve,--wrap=rte_memzone_reserve_aligned' # port/netdev_pool.c

dpdk_whole = '-Wl,--whole-archive,-l:librte_' + '.a,-l:librte_'.join(dpdk_links)
dpdk_rest = '-Wl,--start-group,-l:lib' + '.a,-l:lib'.join(dpdk_parts)
dpdk_links_dep = declare_dependency(dependencies: dpdk_libs,
  link_args: [dpdk_whole + '.a,--no-whole-archive', dpdk_rest + '.a,--end-group', dpdk_wrap])

dpdk_whole += '.a,-l:librte_' + '.a,-l:librte_'.join(dpdk_nics)
# For libcairn-dpdk. The static libraries of rdma-core are not position-independent.
dpdk_shared_dep = declare_dependency(sources: files('port/netdev_drivers.c'),
  compile_args: '-DCAIRN_SHARED_VERBS', dependencies: dpdk_libs,
  link_args: [dpdk_whole + '.a,--no-whole-archive', dpdk_rest + '.a,--end-group', dpdk_wrap,
    '-Wl,--wrap=rte_vmbus_map_device,-l' + ',-l'.join(dpdk_nic_parts)])
dpdk_rest += '.a,-l:lib' + '.a,-l:lib'.join(dpdk_nic_parts)
dpdk_dep = declare_dependency(sources: files('port/netdev_drivers.c'),
  dependencies: [dpdk_libs, cc.find_library('nl-route-3'), cc.find_library('nl-3')],
  link_args: [dpdk_whole + '.a,--no-whole-archive', dpdk_rest + '.a,--end-group', dpdk_wrap,
    '-Wl,--wrap=rte_vmbus_map_device']) # netdev_drivers.c

# The PCI IDs that these drivers support, for programs that do not link DPDK.
nic_ids_c = custom_target('nic_ids', output: 'nic_ids.c', input: 'port/nic_ids.py',
  command: [find_program('python3'), '@INPUT@', '@OUTPUT@', dpdk_nics, '--', cc.cmd_array()])
nic_ids_dep = declare_dependency(include_directories: root,
  link_with: static_library('nic_ids', nic_ids_c, 'port/iommu_group.c', include_directories: root))

dataplane_lib = static_library('dataplane',
  'local/gateway_udp.c', 'port/hugepage.c', 'port/idle.c', 'local/local.c', 'numa_placement.c', 'port/netdev_device.c', 'port/netdev_ethtool.c', 'port/netdev_dpdk.c',
  'port/netdev_eal.c', 'port/netdev_log.c', 'port/netdev_status.c', 'port/netdev_memif.c', 'port/netdev_plan.c', 'port/netdev_queue.c', 'port/netdev_setup.c',
  'port/netdev_bond.c', 'port/netdev_flow.c', 'port/netdev_probe.c',
  'port/netdev_pool.c', 'port/netdev_watchdog.c', 'port/watchdog.c',
  'port/cable.c', 'port/netdev_mesh.c', 'port/netdev_nowait.c', 'port/packet_socket.c',
  'port/netdev_reconnect.c', 'port/netdev_udp.c', 'port/udp_socket.c',
  'port/netdev_xdp.c', 'port/xdp_filter.c',
  'port/netdev_wake.c', 'poller.c', 'port/sleeper.c', 'port/shm_queue.c', 'local/shm_server.c',
  include_directories: root,
  dependencies: [storage_dep, nic_ids_dep, dpdk_headers, dependency('libxdp', include_type: 'system'),
    dependency('libbpf', include_type: 'system')])
dataplane_dep = declare_dependency(link_with: dataplane_lib, include_directories: root,
  dependencies: [dataplane_core_dep, nic_ids_dep, dpdk_headers, dpdk_dep])
# The lab switch needs no NIC drivers, which reduces it from 11 MB to 1 MB.
dataplane_links_dep = declare_dependency(link_with: dataplane_lib, include_directories: root,
  dependencies: [dataplane_core_dep, nic_ids_dep, dpdk_links_dep])
