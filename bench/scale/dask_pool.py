"""Runs the tasks of main.go with Dask, and answers in the same way.

    python dask_pool.py WORKERS SECONDS

The scheduler and each worker are processes of their own, on loopback. A worker has one thread.
"""

import json
import os
import subprocess
import sys
import tempfile
import time

from distributed import Client


def run_task(task, seconds):
    time.sleep(seconds)
    return task * task, os.getpid()


def reply(**values):
    print(json.dumps({"Values": values}), flush=True)


def answer_questions(client, seconds):
    for line in sys.stdin:
        count, start = int(line), time.perf_counter()
        futures = client.map(run_task, range(count), seconds=seconds, pure=False)
        results = client.gather(futures)
        took = time.perf_counter() - start

        if [square for square, _ in results] != [task * task for task in range(count)]:
            sys.exit("a task has the wrong result")

        # Forgetting these tasks must not count towards the next ones.
        del futures
        while client.run_on_scheduler(lambda dask_scheduler: len(dask_scheduler.tasks)):
            time.sleep(0.05)
        reply(seconds=took, processes=len({process for _, process in results}))


def main():
    workers, seconds = int(sys.argv[1]), float(sys.argv[2])
    started = []
    with tempfile.TemporaryDirectory() as folder:
        address = os.path.join(folder, "scheduler.json")
        common = ["--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0", "--scheduler-file", address]

        def start(module, *flags):
            command = [sys.executable, "-m", "distributed.cli." + module, *common, *flags]
            started.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))

        try:
            start("dask_scheduler", "--port", "0")
            for _ in range(workers):
                start("dask_worker", "--nthreads", "1", "--no-nanny", "--memory-limit", "0", "--local-directory", folder)
            with Client(scheduler_file=address, timeout=120) as client:
                client.wait_for_workers(workers, timeout=120)
                reply()
                answer_questions(client, seconds)
        finally:
            for process in started:
                process.kill()
            for process in started:
                process.wait()


if __name__ == "__main__":
    main()
