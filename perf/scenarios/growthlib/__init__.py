# SPDX-License-Identifier: Apache-2.0
"""The parts of growth.py.

  node        the measured node, and its Redis clients
  jobs        the jobs whose CPU time is measured at two sizes
  neighbours  small reads beside a demanding client
"""
