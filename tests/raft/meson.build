# SPDX-License-Identifier: Apache-2.0
# Tests of the Raft core in isolation: random runs (cairn-raft-fuzz) and scripted scenarios
# (cairn-raft-script). Both check the R-* invariants after every step.
raft_rig_sources = files('rig.c', 'rig_log.c', 'rig_loss.c', 'rig_watch.c')
raft_fuzz_sources = files('fuzz.c', 'fuzz_disk.c', 'fuzz_fault.c', 'fuzz_load.c',
  'fuzz_main.c', 'fuzz_net.c', 'fuzz_plan.c')
raft_script_sources = files('script.c')
raft_rig_lib = static_library('raft_rig', raft_rig_sources, include_directories: root)
cairn_raft_fuzz = executable('cairn-raft-fuzz', raft_fuzz_sources, include_directories: root,
  link_whole: raft_rig_lib, dependencies: replication_dep)
cairn_raft_script = executable('cairn-raft-script', raft_script_sources, include_directories: root,
  link_whole: raft_rig_lib, dependencies: replication_dep)

test('raft_fuzz', cairn_raft_fuzz, args: ['--seeds', meson.is_cross_build() ? '10' : '100'],
  suite: 'sim', timeout: 900)
test('raft_fuzz_reorder', cairn_raft_fuzz, suite: 'sim', timeout: 900,
  args: ['--reorder', '--seeds', meson.is_cross_build() ? '10' : '100'])
if sim_long
  test('raft_fuzz_all', cairn_raft_fuzz, args: ['--seeds', '3000', '--events-min', '15000000'],
    suite: ['sim', 'long'], timeout: 900)
endif

foreach story : [
    'hold', 'joint_needs_both', 'r01_figure_8', 'r02_memory_is_not_disk',
    'r02_vote_on_disk', 'r03_term_in_between', 'r04_term_during_snapshot',
    'r05_conf_in_snapshot', 'r05_conf_rolled_back', 'r06_pre_vote_and_vote',
    'r06_question_forgets_nothing',
    'r07_pre_vote_is_no_vote', 'r08_read_before_own_entry', 'r09_old_round', 'r09_read_ids',
    'r09_round_before_read', 'r10_drift', 'r10_stopped', 'r10_term_first', 'r10_transfer', 'r11_one_link',
    'r11_rejoin', 'r12_disk_failed', 'r12_hears_nobody', 'r12_slow_disk', 'r13_aba',
    'r14_slow_follower', 'r15_single_node', 'r19_blank_disk', 'r19_blank_voter', 'r19_leaver',
    'r19_blank_second_voter', 'r19_blank_fourth_voter',
    'r20_new_disk', 'r26_snapshot_and_conf', 'r30_all_from_snapshots',
    'r31_graceful', 'r32_loss_burst', 'r33_promise_outlives', 'r34_leader_dies_removed',
    'r34_one_change', 'r34_removed_leader', 'slow_answers', 'snapshot_untold']
  test('raft_' + story, cairn_raft_script, args: files(story + '.txt'), suite: 'replay')
endforeach
