"""Runs the tasks of main.go with Dask, and answers in the same way.

    python dask_pool.py SCHEDULER_FILE WORKERS MILLISECONDS

The trial starts the scheduler and the workers, so that it can kill them as it kills members.
"""

import json
import logging
import os
import sys
import time

from distributed import Client, as_completed

COMPUTING = 0.001  # seconds of CPU time in each task, as in main.go


def run_task(task, seconds):
    end = time.process_time() + COMPUTING
    while time.process_time() < end:
        pass
    time.sleep(seconds - COMPUTING)
    return task * task, os.getpid()


def run_tasks(client, count, seconds):
    start, results = time.perf_counter(), []

    # Each result is fetched and released at once. Dask would compute again all that a dead worker held.
    for future, result in as_completed(client.map(run_task, range(count), seconds=seconds, pure=False), with_results=True):
        results.append(result)
        future.release()

    if sorted(square for square, _ in results) != [task * task for task in range(count)]:
        sys.exit("a task has the wrong result")
    return {"seconds": time.perf_counter() - start, "processes": len({process for _, process in results})}


def main():
    logging.disable(logging.WARNING)  # each lost result is logged
    with Client(scheduler_file=sys.argv[1], timeout=120) as client:
        client.wait_for_workers(int(sys.argv[2]), timeout=120)
        print("{}", flush=True)
        for line in sys.stdin:
            print(json.dumps({"Values": run_tasks(client, int(line), int(sys.argv[3]) / 1000)}), flush=True)


if __name__ == "__main__":
    main()
