# SPDX-License-Identifier: Apache-2.0
"""The survey of `./quickstart compare`: every system, network device and I/O floor on its own."""
