# SPDX-License-Identifier: Apache-2.0
# Scripted protocol scenarios with their expected actions. After an intended change, run
# `cairn-replay --rewrite tests/replay/*.txt` and review the diff.
replay_sources = files('main.c', 'world.c', 'world_text.c')
cairn_replay = executable('cairn-replay', replay_sources, include_directories: root,
  dependencies: replication_dep)
foreach story : [
    'acks_restart', 'cas_chain', 'casv', 'cc16_base', 'cc16_other_writer', 'cc24_rejoin',
    'cc6_abort_waits', 'collected_replay', 'conflict', 'crash_all', 'delete', 'delv', 'evicted',
    'h01_acks_across_views', 'h02_old_ack', 'h03_old_inv', 'h04_rmw_refused', 'h05_val_exact',
    'h06_removed_node', 'h07_write_by_two', 'h08_replay_is_rmw', 'h08_replay_of_replay',
    'h09_replayers', 'h10_amnesia', 'h11_copy_older', 'h11_joiner', 'h12_tombstone',
    'h13_wide_versions', 'h14_lease_after_load', 'h15_stopped_machine', 'h16_val_lost',
    'h17_slow_member', 'h18_partial_partition', 'h19_burst_across_views', 'h20_any_disk',
    'h20_power_loss', 'h21_valid_is_volatile', 'h22_retry_after_commit', 'h22_retry_elsewhere',
    'held_ack_view', 'inv_again', 'join_delta', 'join_delta_inv', 'join_durable', 'join_floor',
    'join_session_first', 'lease_over_alone', 'lease_over_update',
    'join_sessions', 'known_after_rejoin', 'known_among_many', 'left_is_retired', 'loss', 'no_majority_shortcut', 'no_space',
    'old_view_again', 'overtaken_collected',
    'overtaken_unnoted', 'overtaken_unseen', 'patience', 'put_if_absent', 'r25_uncommitted',
    'replay_live', 'restart',
    'retry_newer_life', 'retry_own_update', 'retry_rival', 'retry_stale_write',
    'retry_refused', 'retry_stale_no_place', 'join_session_half', 'join_session_lost',
    'retry_write_is_rmw', 'rival', 'rmw_loses', 'rmw_own_replay', 'session', 'stale_ack',
    'stray_after_views', 'stray_copied', 'stray_restarted', 'stray_second_try', 'stray_tombstone',
    'stray_while_waiting', 'two_deletes',
    'unbased_put', 'unbased_rmw', 'val_late', 'val_lost', 'versions_above', 'write']
  test('replay_' + story, cairn_replay, args: files(story + '.txt'), suite: 'replay')
endforeach
