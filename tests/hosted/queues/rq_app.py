# SPDX-License-Identifier: Apache-2.0
"""The producer of an RQ application. queues.py describes the interface."""
import rq
from rq.cli.helpers import get_redis_from_config, read_config_file

import python_jobs

queue = rq.Queue(connection=get_redis_from_config(read_config_file("settings")))
python_jobs.produce(rq.VERSION, lambda job: queue.enqueue(python_jobs.record, job, job_id=job,
                                                          retry=rq.Retry(max=5)))
