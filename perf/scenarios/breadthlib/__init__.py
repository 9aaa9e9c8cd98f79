# SPDX-License-Identifier: Apache-2.0
"""The parts of breadth.py.

  cases          an operation, its range of sizes, and the rows that result
  notation       the notation of requests, and its translation for the load generator
  gateway_cases  the gateway's commands
  stand          the running systems, and the measurement of one row
  results        samples, ratios and the table
"""
