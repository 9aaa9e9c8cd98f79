# SPDX-License-Identifier: Apache-2.0
"""The parts of breadth.py.

  cases          an operation, its range of sizes, and the rows that result
  notation       the notation of requests, and its translation for the load generator
  gateway_cases  the gateway's commands
  library_cases  the calls of libcairn
  hosted         a hosted database and its cases
  languages      the Python and Go packages
  bulk           operations on a whole data set
  bulk_systems   how each system performs those
  stand          the running systems, and the measurement of one row
  results        samples, ratios and the table
"""
