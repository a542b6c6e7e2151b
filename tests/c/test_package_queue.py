"""Named readers of the Python package."""

import asyncio
import random
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from itertools import islice
from shutil import which

import varve
from python_support import Case, guide_program, values
from varve import Code

# Reports each job, and finishes it when it is told to.
WORKER = """if True:
    import sys, varve
    with varve.Log("log", access="read_only").open_reader("worker", follow=True) as worker:
        for job in worker:
            print(job.offset, flush=True)
            sys.stdin.readline()
            worker.commit()
    """

# Fills the disk, and then appends more than the disk holds while a worker runs.
FULL_DISK = """if True:
    import asyncio, itertools, threading, varve
    log, job = varve.Log("disk/log", delete_consumed=True), bytes(50_000)
    worker = log.open_reader("worker", follow=True)
    try:
        while True:
            log.append(job, timeout=0.01)
    except varve.Error as error:
        assert error.code == varve.Code.NO_SPACE, error
    held = log.end_offset
    jobs = itertools.islice(worker, 5 * held)
    thread = threading.Thread(target=lambda: [worker.commit() for _ in jobs], daemon=True)
    async def produce():
        asyncio.get_running_loop().call_later(0.05, thread.start)
        for _ in range(2 * held):
            await log.append_async(job, timeout=30)
    asyncio.run(produce())
    for _ in range(2 * held):
        log.append(job, timeout=30)
    thread.join()
    assert log.readers()["worker"].offset == log.end_offset == 5 * held > 0
    """


class Queue(Case):
    def test_a_commit_stores_what_was_returned_and_not_what_was_read_ahead(self):
        log = self.open()
        log.append_batch(map(str, range(100)))
        for taken in range(10, 50, 10):
            with log.open_reader("worker") as worker:
                self.assertEqual(values(islice(worker, 10))[-1], b"%d" % (taken - 1))
                worker.commit()
                with self.fails(Code.INVALID_ARGUMENT, "only at"):
                    worker.commit(taken + 1)
                next(worker)
            self.assertEqual(log.readers()["worker"].offset, taken)

    def test_another_thread_commits_a_late_job_while_the_reader_waits(self):
        log = self.open()
        log.append_batch(["a", "b"])
        with ThreadPoolExecutor(1) as pool, log.open_reader("worker", follow=True) as worker:
            values(islice(worker, 2))
            pool.submit(list, worker)
            worker.commit(1)
        self.assertEqual(log.readers()["worker"].offset, 1)

    def test_a_commit_in_a_task_leaves_out_later_jobs(self):
        log = self.open()
        log.append_batch(["a"] * 10)

        async def work(worker):
            values(islice(worker, 2))
            commit = asyncio.create_task(worker.commit_async())
            await anext(worker)
            await commit

        asyncio.run(work(log.open_reader("worker")))
        self.assertEqual(log.readers()["worker"].offset, 2)

    def test_a_name_has_one_user_until_it_is_closed(self):
        log = self.open()
        log.append_batch(["a", "b"])
        with log.open_reader("worker", start=1, expire_after_ms=timedelta(hours=1)) as worker:
            for refused in (log.open_reader, log.remove_reader):
                with self.fails(Code.LOCKED):
                    refused("worker")
            self.assertEqual(values(worker), [b"b"])
        with self.fails(Code.CLOSED):
            worker.commit()
        self.assertEqual(log.open_reader("worker", start=0).offset, 1)
        self.assertEqual(log.readers()["worker"].expire_after_ms, 3_600_000)
        log.remove_reader("worker")
        self.assertEqual(log.readers(), {})
        with self.fails(Code.INVALID_ARGUMENT, "named"):
            log.read().commit()

    def test_damage_that_was_only_read_ahead_does_not_stop_a_commit(self):
        log = self.damaged_log()
        with log.open_reader("worker") as worker:
            with self.fails(Code.CORRUPT):
                for _ in worker:
                    worker.commit()
            worker.commit()  # as in a `finally`
            self.assertEqual(log.readers()["worker"].offset, 30)
            worker.seek(40)
            self.assertEqual(next(worker).offset, 40)
            worker.commit()
        self.assertEqual(log.readers()["worker"].offset, 41)

    def test_a_commit_after_a_truncation_skips_no_new_record(self):
        writer = self.open(reader_pins=True)
        for log in (writer, self.open(access="read_only")):
            writer.truncate_suffix(0)
            writer.append_batch(["old"] * 100)
            with log.open_reader("worker", follow=True) as worker:
                values(islice(worker, 10))
                writer.truncate_suffix(5)
                writer.append_batch(["new"] * 100)
                worker.commit()
            self.assertEqual(writer.readers()["worker"].offset, 5)
            log.remove_reader("worker")

    def test_a_killed_worker_frees_its_name_and_loses_no_job(self):
        draw, log, jobs = random.Random(1), self.open(delete_consumed=True), 0
        log.append_batch(map(str, range(200)))
        for _ in range(4):
            with subprocess.Popen([sys.executable, "-B", "-c", WORKER], cwd=self.folder, bufsize=0,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE) as worker:
                self.addCleanup(worker.kill)
                first = int(worker.stdout.readline())
                self.assertIn(first, (jobs, jobs + 1) if jobs else (0,))
                for jobs in range(first + 1, first + draw.randint(8, 30)):
                    worker.stdin.write(b"done\n")
                    self.assertEqual(int(worker.stdout.readline()), jobs)
                with self.fails(Code.LOCKED):
                    log.open_reader("worker")
                worker.stdin.write(b"done\n")  # the kill races with this commit
                worker.kill()
        self.assertIn(log.open_reader("worker").offset, (jobs, jobs + 1))

    def test_a_bounded_queue_passes_more_than_it_holds(self):
        log = self.open(segment_bytes=None, log_bytes_max=1 << 17, delete_consumed=True)
        jobs = [bytes([i]) * 5000 for i in range(80)]

        async def produce():
            for job in jobs:
                await log.append_async(job, timeout=120)

        async def consume():
            done = []
            with log.open_reader("worker", follow=True) as worker:
                async for job in worker:
                    done.append(job.value)
                    await worker.commit_async()
                    if len(done) == len(jobs):
                        return done

        async def run():
            return await asyncio.gather(produce(), consume())

        self.assertEqual(asyncio.run(run())[1], jobs)
        self.assertEqual(log.readers()["worker"].offset, len(jobs))
        self.assertGreater(log.start_offset, 0)

    def test_appends_wait_for_a_full_disk(self):
        (self.folder / "disk").mkdir()
        on_small_disk = ["unshare", "-rm", "sh", "-c",
                         'mount -t tmpfs -o size=3m disk disk && exec "$@"', "sh"]
        if not which("unshare") or subprocess.call([*on_small_disk, "true"], cwd=self.folder):
            self.skipTest("this needs a mount namespace")
        subprocess.run([*on_small_disk, sys.executable, "-B", "-c", FULL_DISK], cwd=self.folder,
                       check=True)

    def test_the_queue_of_the_guide_resumes(self):
        for offset in range(2):
            self.assertEqual(self.run_python(guide_program("A durable queue")),
                             f"{offset} b'resize photo-1'\n")
        self.assertEqual(varve.Log(self.folder / "jobs").readers()["worker"].offset, 2)


if __name__ == "__main__":
    unittest.main()
