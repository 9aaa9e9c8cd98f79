# SPDX-License-Identifier: Apache-2.0
"""Reads NoCloud drives. cloud-init defines their meaning, and tests/image/beside_cloud_init.py
compares this reader with it."""
