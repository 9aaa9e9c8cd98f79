# SPDX-License-Identifier: Apache-2.0
telemetry_sources += files('alerts.c', 'busiest.c', 'catch_up.c', 'dashboard.c', 'display.c',
  'history.c', 'metrics.c', 'slow.c', 'span.c', 'spans.c', 'summary.c', 'timeline.c')
