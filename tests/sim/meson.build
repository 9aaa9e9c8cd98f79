# SPDX-License-Identifier: Apache-2.0
# cairn-sim: the production core over simulated seams.
sim_rig_sources = files(
  'main.c',
  'options.c',
  'plan.c',
  'plan_busy.c',
  'plan_compaction.c',
  'plan_disaster.c',
  'plan_settings.c',
  'plan_swarm.c',
  'plan_switches.c',
  'report.c',
  'script.c',
  'sim.c',
  'sim_acked.c',
  'sim_adversary.c',
  'sim_asker.c',
  'sim_authority.c',
  'sim_availability.c',
  'sim_ballast.c',
  'sim_compare.c', 'sim_copy.c',
  'sim_coverage.c',
  'sim_damage.c',
  'sim_disaster.c',
  'sim_disk.c',
  'sim_down_notice.c',
  'sim_durability.c',
  'sim_edits.c',
  'sim_failover.c',
  'sim_pauses.c',
  'sim_fault.c',
  'sim_cuts.c',
  'sim_feed.c',
  'sim_flood.c',
  'sim_freeze.c',
  'sim_image.c',
  'sim_lap.c',
  'sim_large.c',
  'sim_ledger.c',
  'sim_lease.c',
  'sim_lease_keys.c',
  'sim_lease_locks.c',
  'sim_load.c',
  'sim_logs.c',
  'sim_machine.c',
  'sim_move.c',
  'sim_net.c',
  'sim_node.c',
  'sim_loop.c',
  'sim_operator.c',
  'sim_outage.c',
  'sim_overlap.c',
  'sim_probe.c',
  'sim_quorum.c', 'sim_quota.c',
  'sim_raft.c',
  'sim_recovery.c',
  'sim_remedy.c',
  'sim_renew.c',
  'sim_restart.c',
  'sim_retention.c',
  'sim_return.c',
  'sim_rollback.c',
  'sim_range.c',
  'sim_scan.c',
  'sim_service.c',
  'sim_shrink.c',
  'sim_space.c', 'sim_spill.c', 'sim_splice.c',
  'sim_stores.c',
  'sim_survivor.c',
  'sim_trace.c',
  'sim_trust.c',
  'sim_loss.c',
  'sim_txn.c',
  'sim_verify.c',
  'sim_view.c',
  'sim_voters.c',
  'sim_watch.c',
  'sim_wire.c',
  'sim_workers.c',
  'txn_load.c',
)

# The simulator always checks must_dbg, so a release build compiles the core a second time for it.
# The copy is linked whole, and leaves no symbol for the product's libraries to resolve.
sim_core = []
if not get_option('buildtype').startswith('debug')
  sim_core += static_library('sim_replication', replication_sources, c_args: '-DCAIRN_DEBUG',
    include_directories: root, override_options: ['unity=on', 'unity_size=100'])
  sim_core += static_library('sim_core', replication_other_sources, raft_sources,
    membership_sources, raft_shard_sources, storage_sources, auth_sources, client_core_sources,
    dataplane_core_sources, c_args: '-DCAIRN_DEBUG', include_directories: root)
endif

# sim_adversary.c checks these calls.
sim_link_args = '-Wl,--wrap=channel_seal,--wrap=channel_open,--wrap=guard_receive,--wrap=deliver_request'
cairn_sim = executable('cairn-sim', sim_rig_sources, link_args: sim_link_args, include_directories: root,
  link_whole: sim_core, dependencies: [check_dep, dataplane_core_dep, client_core_dep, survivor_dep, mgmt_dep])

# The mutants, and all that is long, are for the release build: suite long. Emulated machines run a few
# seeds; quickstart checks that their digest is the same.
sim_long = get_option('buildtype') == 'release' and not meson.is_cross_build()
test('sim', cairn_sim, args: ['--seeds', meson.is_cross_build() ? '20' : '200'],
  suite: 'sim', timeout: 900, is_parallel: false)

# These switches are newer than the seeds that use these lists, and would change their plans.
physical = ['--without', 'freeze,rollback,splices,virtual']
pinned = ['--without', physical[1] + ',batches,hosted,narrow,stall,windows']

if not meson.is_cross_build()
  test('sim_disaster', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: ['--disaster', '--seeds', sim_long ? '80' : '40'])
  test('sim_scripted', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: ['--profile', 'scripted', '--seeds', '20'])
  # A restarted node returns EVICTED for a request, and then replays the update from its log.
  test('sim_evicted_replay', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: ['--profile', 'scripted', '--without', pinned[1] + ',cuts', '--seed', '2402'])
  # A large write waits for the memory of two uploads whose sessions were evicted.
  test('sim_abandoned_upload', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: ['--profile', 'scripted', pinned, '--seed', '2836'])
  # A cluster that seemed lost recovers, and a log client is still at work after the final reads.
  test('sim_late_recovery', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '9315949049'])
  # A salvage moves an update that the only member logged but never sent to another node.
  test('sim_salvaged_update', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '12714'])
  # A Hermes learner loses its log tail, catches up, and is not promoted during the check.
  test('sim_damaged_learner', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '13451'])
  # After the final restart, delayed frames point a node to a peer's former MAC address.
  test('sim_former_mac', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '13535'])
  # An evicted shadow rolls back an uncommitted update whose version exceeds a later write's.
  test('sim_abandoned_update', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '14950'])
  # While a node catches up, its peers log only its positions, and must keep compacting.
  test('sim_only_positions', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '369066089214'])
  # A transaction that adds no data reaches its deadline just as a full cluster first refuses it.
  test('sim_late_neutral', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '975829165172'])
  # The others lose an entry whose result a node has logged, but not yet its effects.
  test('sim_lost_applied_entry', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [physical, '--seed', '37', '--with', 'cuts', '--without', 'stall,watch'])
  # A salvage meets an unfinished transaction from before an earlier unsafe recovery.
  test('sim_salvage_after_recovery', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '975829156720'])
  # The only disk loses the write that opened a replicated log's segment, and the writer must stop.
  test('sim_lost_log_head', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '369066090964'])
  # Two of three logs end near an old unreadable block. That counts as the loss of a majority.
  test('sim_latent_bad_blocks', cairn_sim, suite: ['sim', 'long'], timeout: 300,
    args: [pinned, '--seed', '369066090679'])
  # An idle sequencer's last record must not make large writes wait in a nearly full cluster.
  test('sim_idle_sequence_record', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '756578924271'])
  # A full, deposed Raft leader must not refuse to overwrite a key that its successor has created.
  test('sim_deposed_refusal', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '756578924784'])
  # Neither must a Hermes node that has been evicted.
  test('sim_evicted_refusal', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '756578925823'])
  # With confirmed reads, that holds even if the node's clock stands still.
  test('sim_unconfirmed_refusal', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '756578930875'])
  # A disk loses the view that made a node a member. That node must raise the alarm for lost writes.
  test('sim_lost_promotion', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '756578930726'])
  # The values of abandoned uploads must not keep a committed entry out of a follower's store.
  test('sim_abandoned_values', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '99062', '--with', 'raft,full,crash,sizes'])
  # The only data member fails just after the shard has removed another. No node can lead then.
  test('sim_removed_voter', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '756578946966'])
  # A removal lowers copies_min to 1, and the only member's disk then loses writes.
  test('sim_lowered_copies', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '386794728791'])
  # One of two nodes has evidence of lost writes, so no view can accept writes without it.
  test('sim_evidence_of_two', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '13604'])
  # The disks stall more often than once per TTL. A dead holder's lease must still end.
  test('sim_recurring_stalls', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '470134985746'])
  # A leader whose own disk is not yet registered must not accept a member's empty disk.
  test('sim_unregistered_leader', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '470134989400'])
  # A Hermes member's table is full of tombstones that the coordinator has already collected.
  test('sim_unswept_tombstones', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '587645234346'])
  # It cannot collect them yet, and the coordinator must not fill their space at once.
  test('sim_young_tombstones', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '587645268991'])
  # An abandoned joint configuration must not keep a majority from passing the identity check.
  test('sim_abandoned_joint', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '587645256828'])
  # A quorum needs a new voter whose registered disk has lost its whole log.
  test('sim_emptied_voter', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '587645260388'])
  # Only a stale disk has the entry that makes its node the sole voter.
  test('sim_stale_sole_voter', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '587645264029'])
  # The only standby has a stale disk, so it must not keep an alarm for lost writes open.
  test('sim_stale_standby', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: [pinned, '--seed', '587645276164'])
  # The migration to another worker count blocks, and must not wait for the batch interval.
  test('sim_paced_migration', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: ['--only', 'shards,workers,paced', '--seeds', '2'])
  # Both voters have stale disks, so the tiebreaker must wait until they have caught up.
  test('sim_stale_voters', cairn_sim, suite: 'sim', timeout: 300,
    args: [physical, '--seed', '455074215002'])
  # A full cluster admits a neutral transaction before a new node's first HELLO.
  test('sim_silent_new_node', cairn_sim, suite: 'sim', timeout: 300,
    args: [physical, '--seed', '985860612145'])
  # Likewise after a restart of the Raft leader, while a member is down.
  test('sim_silent_member', cairn_sim, suite: 'sim',
    args: [physical, '--seed', '170430550071', '--without', 'stall'])
  # The disk of a snapshot's receiver hangs while clients delete keys.
  test('sim_hung_receiver', cairn_sim, suite: 'sim',
    args: [physical, '--seed', '170430560668', '--without', 'cuts'])
  # Before an unsafe recovery, entries of a lower term have replaced the end of a Raft log.
  test('sim_replaced_by_lower_term', cairn_sim, suite: 'sim',
    args: [physical, '--seed', '5236616404', '--without', 'stall'])
  # A disk rolls back unnoticed while another one is stale and the third copy is down.
  test('sim_stale_and_lossy', cairn_sim, suite: 'sim', args: [physical, '--seed', '1390'])
  # After a power failure, one founder is down and another has never been registered.
  test('sim_unregistered_voter', cairn_sim, suite: 'sim',
    args: [physical, '--seed', '9012', '--without', 'hosted'])
  # Two of four voters are suspect, one is down, and one has lost its log and sends no reports.
  test('sim_resume_beside_lost_log', cairn_sim, suite: 'sim',
    args: [physical, '--seed', '221062017827', '--with', 'baddisk,overlap,power,lossy'])
  # A deposed leader commits with an acknowledgement from a follower that has a new leader by now.
  test('sim_deposed_commit', cairn_sim, suite: 'sim', args: [physical, '--seed', '319522594987'])
  # A lock's main record does not fit beside its own record of values.
  test('sim_own_record', cairn_sim, suite: 'sim', timeout: 300,
    args: [physical, '--seed', '743396230340'])
  # Only an unfinished snapshot shows that the other running node has lost committed entries.
  test('sim_snapshot_ahead', cairn_sim, suite: 'sim',
    args: [physical, '--seed', '342557012193', '--without', 'stall'])
  # A new clock's record is in a later batch than its first TTL, and then all nodes lose power.
  test('sim_clock_in_later_batch', cairn_sim, suite: 'sim', args: ['--seed', '861000442'])
  # Background verification pauses for a narrow link, and still clears the alarm.
  test('sim_narrow_pass', cairn_sim, suite: 'sim', args: [physical, '--seed', '170430550388'])
  # The only data that survives is on a node that knows of its own removal.
  test('sim_removed_survivor', cairn_sim, suite: 'sim', args: [physical, '--seed', '2930617519'])
  # A salvage must skip the requests that the node skipped because of an earlier recovery.
  test('sim_salvage_skipped_request', cairn_sim, suite: 'sim',
    args: [physical, '--seed', '3028051852'])
  # After a disk has lost entries, a node returns with a later revision of the abandoned history.
  test('sim_abandoned_revision', cairn_sim, suite: 'sim', args: [physical, '--seed', '3225841103'])
  # A new leader pins its tombstones for a transfer, and must wait to apply inherited entries.
  test('sim_inherited_entries', cairn_sim, suite: 'sim', args: [physical, '--seed', '4470387639'])
  # One of four disks is lost, and a second that was damaged earlier is replaced. The remedy applies.
  test('sim_replaced_after_loss', cairn_sim, suite: 'sim', args: [physical, '--seed', '3225841765'])
  # The data outgrows a removed node that still receives Raft entries. Its removal must finish.
  test('sim_outgrown_after_removal', cairn_sim, suite: 'sim',
    args: [physical, '--seed', '2930618920'])
  # Abandoned uploads take the memory that a nearly full Hermes member needs for an INV.
  test('sim_inv_needs_memory', cairn_sim, suite: 'sim', args: [physical, '--seed', '10087'])
  # In a read-only view, a shadow repeats a commit and restarts before its copy is durable.
  test('sim_shadow_repeats_commit', cairn_sim, suite: 'sim',
    args: [physical, '--seed', '2930630192'])
  # A node copies from a disk that has rolled back. Two of three disks are then stale, so the cluster
  # stops, and an unsafe recovery continues from the third.
  test('sim_rollback_spreads', cairn_sim, suite: 'sim', args: [physical, '--seed', '4030324445608'])
  # Three throttled transfers run in turn, and short ranges make each copy its keys several times.
  test('sim_short_ranges', cairn_sim, suite: 'sim', timeout: 300,
    args: [physical, '--seed', '1214076871166', '--with', 'crash,move,overlap'])
  # A removed node of release 0.3.0 learns of a restart view that raises the cluster version.
  test('sim_adapted_state', cairn_sim, suite: 'sim', args: [physical, '--seed', '1663196638702'])
  # A node has refused a retry, and the client has lost some of its responses.
  test('sim_refused_retry', cairn_sim, suite: 'sim',
    args: [physical, '--seed', '2108512030916', '--with', 'baddisk,olddisk,overlap'])
  # Soon after a change of the worker count, corruption removes a shard's only checkpoint.
  test('sim_lost_checkpoint', cairn_sim, suite: 'sim', args: ['--seed', '77120270312405'])
  # An upgraded founder withholds its first view, and shard 0 needs its vote.
  test('sim_withheld_view', cairn_sim, suite: 'sim', args: ['--seed', '1001784985'])
  # The parts of a sequence record are flushed before the record of a new clock (D-LOGGED).
  test('sim_parts_before_clock', cairn_sim, suite: 'sim', args: ['--seed', '1009681328'])
  # Both members of a view that is still uncommitted lose the end of their logs.
  test('sim_proposed_view', cairn_sim, suite: 'sim', args: ['--seed', '77120270410675'])
  # Two nodes take turns to copy large values at a low rate.
  test('sim_slow_receivers', cairn_sim, suite: 'sim', args: ['--seed', '77120270410981'])
  # One of two data nodes resumes alone after an outage.
  test('sim_lone_clock', cairn_sim, suite: 'sim', args: ['--seed', '77120270500788'])
  # With lossy_disks = 1, no running peer remembers a node that starts from an older copy.
  test('sim_unnoticed_copy', cairn_sim, suite: 'sim', args: ['--seed', '77120270501407'])
  # A Raft leader loses its disk while it has writes that the other data node lacks.
  test('sim_witness_ahead', cairn_sim, suite: 'sim', args: ['--seed', '3993'])
  # A former leader pins tombstones for a receiver that has turned to its successor.
  test('sim_abandoned_donor', cairn_sim, suite: 'sim', args: ['--seed', '77120270602958'])
  # Forwarded updates are still queued when a Raft leader becomes idle.
  test('sim_idle_queue', cairn_sim, suite: 'sim', args: ['--seed', '77120270721751'])
  # Most nodes are upgraded while the cluster version is still below the floor.
  test('sim_premature_upgrade', cairn_sim, suite: 'sim', args: ['--seed', '77120270710387'])
  # The memory held for hosted databases grows, and a shadow is short of space for one poll.
  test('sim_held_memory', cairn_sim, suite: 'sim', args: ['--seed', '77120270801311'])
  # Many large values are in flight during a short partition.
  test('sim_shared_backoff', cairn_sim, suite: 'sim', args: ['--seed', '77120270811831'])
  # After an outage, one wall clock is behind and the node with the deciding clock starts late.
  test('sim_late_clock', cairn_sim, suite: 'sim', args: ['--seed', '77120270808851'])
  # An Invalid key has passed its expiry date, and a slow sweep has yet to reach it.
  test('sim_invalid_due_key', cairn_sim, suite: 'sim', args: ['--seed', '77120271001066'])
  # A node drops an update, and its client cannot leave the retrier because a message was lost.
  test('sim_stranded_retry', cairn_sim, suite: 'sim', args: ['--seed', '77120271004664'])
  # A Raft shard waits for a disk that is gone, and another disk has lost writes.
  test('sim_awaited_disk_lost', cairn_sim, suite: 'sim', args: ['--seed', '77120271004808'])
  # The only voter of a Raft shard loses the term in which it added learners.
  test('sim_sole_voter_term', cairn_sim, suite: 'sim', args: ['--seed', '77120271101809'])
  # A shard resumes without its witness, and loses only a leader's empty first entry.
  test('sim_witnessed_entry', cairn_sim, suite: 'sim', args: ['--seed', '77120271103517'])
  # A founder's replacement is registered, and all nodes stop before it has a log.
  test('sim_blank_founder', cairn_sim, suite: 'sim', args: ['--seed', '77120271106974'])
  # Fatal faults empty every disk, and one is formatted to bootstrap.
  test('sim_all_reformatted', cairn_sim, suite: 'sim', args: ['--seed', '77120271111033'])
  # A late down notice names a later incarnation than that of a restored disk.
  test('sim_notice_after_rollback', cairn_sim, suite: 'sim', args: ['--seed', '77120271119285'])
  test('sim_hot', cairn_sim, suite: 'sim', timeout: 300, is_parallel: false,
    args: ['--only', 'hot', '--seeds', '8', '--combined-min', '1000'])
  test('sim_settings', python, suite: 'sim', args: [files('settings.py'), cairn_sim])
  test('sim_command_line', python, suite: 'sim', timeout: 300,
    args: [files('command_line.py'), cairn_sim])
endif

if sim_long
  # sim_all has enough seeds to require that every pair of switches occurs.
  sims = {
    'all': [['--seeds', '15000', '--ops-min', '8000000', '--views-min', '80000',
      '--partitions-min', '40000', '--combined-min', '60000'], 2700],
    'scripted_all': [['--profile', 'scripted', '--seeds', '2000', '--from', '1001'], 900],
    'compaction': [['--profile', 'compaction', '--seeds', '60'], 600],
    'replay': [['--seeds', '300', '--check-replay'], 600],
    # While a node's move is pending, the final availability check cannot start.
    'replay_moves': [['--only', 'move', '--seeds', '60', '--check-replay'], 600],
    'busy': [['--profile', 'busy', '--seeds', '200'], 600],
    'disasters': [['--disaster', '--seeds', '1000', '--from', '1001'], 900],
    'failover': [['--failover', '200', '--nodes', '3'], 2700],
    'pauses': [['--pauses', '20'], 1800],
  }
  foreach name, how : sims
    test('sim_' + name, cairn_sim, args: how[0], suite: ['sim', 'long'], timeout: how[1],
      is_parallel: false)
  endforeach
  test('sim_pauses_short', cairn_sim, args: ['--pauses', '1', '--scenario', 'dedicated'],
    suite: 'sim', timeout: 300)
  # Two nodes that cannot reach the anchor must not pass a shard back and forth.
  test('sim_pauses_two_pairs', cairn_sim, suite: 'sim', timeout: 300,
    args: ['--pauses', '1', '--from', '10', '--scenario', 'two pairs shared'])
  test('sim_failover_short', cairn_sim, args: ['--failover', '1', '--nodes', '3'], suite: 'sim',
    timeout: 300)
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
