#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""alerts.py BUILD_DIR: promtool evaluates the alert rules on synthetic series."""
import json
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, Skipped, expect, main

PEER = 'exported_node="node2",member="node2",node="host-a"'  # the target has a label `node`
HEALTHY = {'cairn_node_info{node="node0"}': 1, "cairn_cluster_has_quorum{}": 1,
           'cairn_member_heard{exported_node="node0",member="node0",node="host-a"}': 1,
           f"cairn_member_heard{{{PEER}}}": 1, "cairn_redis_healthy{}": 1,
           "cairn_redis_connections_max{}": 100, "cairn_redis_connections{}": 50,
           "cairn_redis_certificate_remaining_seconds{}": 9e6, "cairn_backup_age_seconds{}": 9e4,
           "cairn_backup_loss_seconds{}": 60,
           'cairn_hosted_evicts{database="cache"}': 1,
           'cairn_hosted_memory_bytes{database="cache"}': 100,
           'cairn_hosted_memory_max_bytes{database="cache"}': 100,
           'cairn_hosted_is_owner{database="jobs"}': 1,
           'cairn_hosted_memory_max_bytes{database="jobs"}': 100}
# A series, its value, and the only alert that may result, with the node that it names.
CASES = [
    (f"cairn_member_heard{{{PEER}}}", 0, "CairnNodeDown", "node2"),
    ('cairn_member_heard{node="node1"}', 0, "CairnNodeDown", "node1"),  # release 0.1.0
    (f"cairn_member_working{{{PEER}}}", 0, "CairnNodeOut", "node2"),
    (f'cairn_member_slow{{{PEER},cause="disk"}}', 1, "CairnDiskSlow", "node2"),
    (f"cairn_member_inconsistent{{{PEER}}}", 1, "CairnReplicasDiffer", "node2"),
    ('cairn_cluster_state{state="NO_QUORUM"}', 1, "CairnUnavailable", None),
    ('cairn_cluster_state{state="READ_ONLY"}', 1, "CairnReadOnly", None),
    ("cairn_cluster_writes_lost{}", 1, "CairnWritesLost", None),
    ("cairn_redis_healthy{}", 0, "CairnGatewayDown", "node0"),
    ("cairn_redis_restarts_total{}", "0+1", "CairnGatewayRestarts", "node0"),
    ("cairn_redis_connections{}", 95, "CairnGatewayConnections", "node0"),
    ("cairn_redis_connections_dropped_total{}", "0+1", "CairnGatewayDropsClients", "node0"),
    ("cairn_redis_certificate_remaining_seconds{}", 9e4, "CairnCertificateExpiring", "node0"),
    ("cairn_redis_certificate_remaining_seconds{}", 0, "CairnCertificateExpired", "node0"),
    ('cairn_hosted_is_owner{database="jobs"}', 0, "CairnHostedDown", None),
    ('cairn_hosted_restarts_total{database="jobs"}', "0+1", "CairnHostedRestarts", "node0"),
    ('cairn_hosted_memory_bytes{database="jobs"}', 95, "CairnHostedMemory", None),
    ('cairn_hosted_refused_writes_total{database="cache"}', "0+1", "CairnHostedMemory", None),
    ("cairn_backup_age_seconds{}", 2e5, "CairnBackupOld", None),
    ('cairn_node_warning{id="CAIRN-0198"}', 1, "CairnBackupFailing", None),
    ('cairn_node_warning{id="CAIRN-1160"}', 1, "CairnBackupBehind", None),
    ("cairn_backup_age_seconds{}", "_", "CairnNoBackup", None),
    ("cairn_cluster_single_replica{}", 1, "CairnSingleReplica", None),
]


def case(series, value, alert, node):
    labels = f'alertname="{alert}"' + (f',node="{node}"' if node else "")
    return {"interval": "1m",
            "input_series": [{"series": s.replace("{", '{job="j",instance="a",'),
                              "values": f"{v}x5"} for s, v in {**HEALTHY, series: value}.items()],
            "promql_expr_test": [{"expr": "count by (alertname, node) (ALERTS)", "eval_time": "3m",
                                  "exp_samples": [{"labels": f"{{{labels}}}", "value": 1}]}]}


def test(build, _):
    if not shutil.which("promtool"):
        raise Skipped("promtool is not installed")
    with Lab(build) as lab:
        with open(lab.path("rules.yml"), "w") as f:
            f.write(lab.ctl("metrics", "--alerts", code=0).out)
        with open(lab.path("test.yml"), "w") as f:
            json.dump({"rule_files": ["rules.yml"], "tests": [case(*c) for c in CASES]}, f)
        done = subprocess.run(["promtool", "test", "rules", lab.path("test.yml")],
                              capture_output=True, text=True, check=False)
        expect(done.returncode == 0, done.stdout + done.stderr)


main(test)
