# SPDX-License-Identifier: Apache-2.0
# cairn-sim: the production core over simulated seams.
sim_rig_sources = files('main.c', 'plan.c', 'plan_busy.c', 'plan_disaster.c', 'plan_fill.c', 'sim.c', 'sim_ballast.c', 'sim_disk.c', 'sim_edits.c', 'sim_failover.c', 'sim_fault.c', 'sim_load.c',
  'sim_large.c', 'sim_ledger.c', 'sim_net.c', 'sim_node.c', 'sim_shrink.c', 'sim_trace.c', 'sim_verify.c',
  'sim_view.c', 'sim_watch.c', 'sim_wire.c', 'script.c', 'sim_authority.c', 'sim_copy.c', 'sim_asker.c', 'sim_disaster.c', 'sim_machine.c', 'sim_survivor.c', 'sim_move.c', 'sim_down_notice.c', 'sim_operator.c', 'sim_raft.c', 'sim_renew.c', 'sim_retention.c', 'sim_return.c', 'sim_scan.c', 'sim_service.c',
  'plan_overlap.c', 'sim_acked.c', 'sim_adversary.c', 'sim_availability.c', 'sim_damage.c', 'sim_durability.c', 'sim_image.c', 'sim_overlap.c', 'sim_quorum.c',
  'sim_voters.c',
  'sim_feed.c', 'sim_txn.c', 'txn_load.c')

# sim_adversary.c checks these calls.
sim_link_args = '-Wl,--wrap=channel_seal,--wrap=channel_open,--wrap=guard_receive,--wrap=deliver_request'
cairn_sim = executable('cairn-sim', sim_rig_sources, link_args: sim_link_args, include_directories: root,
  dependencies: [check_dep, dataplane_core_dep, client_core_dep, survivor_dep, mgmt_dep])

# The mutants, and all that is long, are for the release build: suite long. Emulated machines run a few
# seeds; quickstart checks that their digest is the same.
sim_long = get_option('buildtype') == 'release' and not meson.is_cross_build()
sim_seeds = sim_long ? '24' : '100' # sim_all has the others
test('sim', cairn_sim, args: ['--seeds', meson.is_cross_build() ? '10' : sim_seeds],
  suite: 'sim', timeout: 900, is_parallel: false)

# In the end all nodes are down, and disks are lost.
if not meson.is_cross_build()
  test('sim_disaster', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: ['--disaster', '--seeds', sim_long ? '80' : '40'])
endif

# Write combining on a single key.
if not meson.is_cross_build()
  test('sim_hot', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: ['--profile', 'hot', '--seeds', '4', '--combined-min', '1000'])
endif

# Crashes and disk damage while other nodes recover.
test('sim_overlap', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
  args: ['--profile', 'overlap', '--seeds', meson.is_cross_build() ? '5' : '60'])

# Forged and replayed frames in an authenticated cluster.
test('sim_adversary', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
  args: ['--profile', 'adversary', '--seeds', '3'])

# EDITs and deadlines, with wall clocks that are wrong.
if not meson.is_cross_build()
  test('sim_edits', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: ['--profile', 'edits', '--seeds', sim_long ? '15' : '20'])
endif

# Transactions, with coordinators that die.
if not meson.is_cross_build()
  test('sim_watch', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: ['--profile', 'watch', '--seeds', '2'])
  test('sim_txn', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: ['--profile', 'txn', '--seeds', '4'])
endif

if sim_long
  # With the number of operations that must be checked; logs that what counts fills; nodes that
  # return under load; disasters, of which everything that can happen must have; and what others
  # wait for when one node dies, with the timers that ship.
  sims = {
    'all': [['--seeds', '3300', '--ops-min', '30000000', '--views-min', '50000', '--partitions-min',
      '50000'], 2700],
    'full': [['--profile', 'full', '--seeds', '60'], 600],
    'edits_all': [['--profile', 'edits', '--seeds', '400', '--from', '1001'], 900],
    'hot_all': [['--profile', 'hot', '--seeds', '500', '--combined-min', '200000'], 900],
    'watch_all': [['--profile', 'watch', '--seeds', '500'], 1800],
    'txn_all': [['--profile', 'txn', '--seeds', '2000', '--from', '900001'], 1800],
    'replay': [['--profile', 'txn', '--seeds', '40', '--check-replay'], 600],
    'push': [['--profile', 'push', '--seeds', '150'], 900],
    'adversary_all': [['--profile', 'adversary', '--seeds', '1000'], 900],
    'busy': [['--profile', 'busy', '--seeds', '200'], 600],
    'disasters': [['--disaster', '--seeds', '1000', '--from', '1001'], 900],
    'overlap_all': [['--profile', 'overlap', '--seeds', '2000', '--from', '900001'], 1800],
    'failover': [['--failover', '200', '--nodes', '3'], 900],
  }
  foreach name, how : sims
    test('sim_' + name, cairn_sim, args: how[0], suite: ['sim', 'long'], timeout: how[1],
      is_parallel: false)
  endforeach
  test('sim_failover_short', cairn_sim, args: ['--failover', '1', '--nodes', '3'], suite: 'sim',
    timeout: 300, is_parallel: false)
endif

# Every trace once kept ends clean; tests/mutants shows that those of mutants still find them.
sim_traces = files('traces.py')
sim_traces_dir = meson.current_source_dir() / 'traces'
# Under emulation quickstart compares the digest itself.
if not meson.is_cross_build()
  test('sim_traces', python, suite: 'sim', timeout: 300,
    args: [sim_traces, sim_traces_dir, cairn_sim])
  test('sim_digest', python, suite: 'sim', timeout: 300,
    args: [files('digest.py'), cairn_sim, '2'])
  test('sim_digest_all', python, suite: ['sim', 'long'], timeout: 300,
    args: [files('digest.py'), cairn_sim, '8'])
endif
