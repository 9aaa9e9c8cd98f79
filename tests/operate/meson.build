# SPDX-License-Identifier: Apache-2.0
if not meson.is_cross_build()
  test('operator_covered', python, args: [files('covered.py'), cairnctl], timeout: 120)
endif
