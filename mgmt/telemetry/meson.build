# SPDX-License-Identifier: Apache-2.0
telemetry_sources += files(
  'alerts.c',
  'busiest.c',
  'catch_up.c',
  'cluster_state.c',
  'dashboard.c',
  'display.c',
  'history.c',
  'metrics.c',
  'node_report.c',
  'sampled.c',
  'slow.c',
  'span.c',
  'spans.c',
  'summary.c',
  'timeline.c',
)
