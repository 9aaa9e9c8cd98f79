# SPDX-License-Identifier: Apache-2.0
"""A Celery application. queues.py describes the interface."""
import celery

import python_jobs

app = celery.Celery(config_source="settings")
record = app.task(python_jobs.record)

if __name__ == "__main__":
    python_jobs.produce(celery.__version__, record.delay)
