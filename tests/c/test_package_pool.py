"""Pools of workers and buffers in the Python package."""

import asyncio
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import varve
from python_support import Case, guide_program
from varve import Code, SharedReader, _native


class Pool(Case):
    def test_the_position_is_the_first_unfinished_job(self):
        log = self.open()
        log.append_batch([varve.Record("a", "key", {"h": "v", "none": None}, 7), "", "c"])
        with SharedReader(log, "pool", ack="os") as jobs:
            self.assertEqual(list(jobs), list(log))
            jobs.done(1)
            self.assertEqual(log.readers()["pool"].offset, 0)
            with self.fails(Code.INVALID_ARGUMENT, "done already"):
                jobs.done(1)
            jobs.stop()
            with self.fails(Code.CLOSED):
                jobs.take()
            jobs.done(0)
        with self.fails(Code.CLOSED):
            jobs.done(2)
        self.assertEqual(log.open_reader("pool").offset, 2)

    def test_threads_and_tasks_get_each_job_once(self):
        log, handled = self.open(), []
        jobs = SharedReader(log, "pool", follow=True)

        def work():
            for job in jobs:
                handled.append(job.offset)
                jobs.done(job.offset)

        async def work_async():
            async for job in jobs:
                handled.append(job.offset)
                await jobs.done_async(job.offset)

        async def produce():
            for _ in range(30):
                await log.append_batch_async(["job"] * 10)
            while log.readers()["pool"].offset < 300:
                await asyncio.sleep(0.001)
            jobs.stop()

        async def run():
            tasks = asyncio.gather(produce(), *(work_async() for _ in range(8)))
            await asyncio.wait_for(tasks, 120)

        with ThreadPoolExecutor(3) as pool, jobs:
            threads = [pool.submit(work) for _ in range(3)]
            asyncio.run(run())
            for thread in threads:
                thread.result()
        self.assertEqual(sorted(handled), list(range(300)))
        self.assertEqual(log.open_reader("pool").offset, 300)

    def test_a_wait_can_be_interrupted_and_loses_no_job(self):
        log = self.open()
        with SharedReader(log, "pool") as jobs:
            with self.interrupted():
                jobs.take(None)
            self.assertIsNone(asyncio.run(jobs.take_async(0.01)))
            log.append("job")
            self.assertEqual(jobs.take().offset, 0)

    def test_the_pool_of_the_guide_resumes(self):
        program = guide_program("A pool of workers")
        self.assertEqual(self.run_python(program), "0 b'resize photo-1'\n1 b'resize photo-2'\n")
        self.assertEqual(self.run_python(program), "2 b'resize photo-1'\n3 b'resize photo-2'\n")

    def test_only_a_skip_passes_damage(self):
        log = self.damaged_log()

        async def work(jobs):
            with self.fails(Code.CORRUPT):
                async for job in jobs:
                    jobs.done(job.offset)

        async def run(jobs):
            await asyncio.gather(*(work(jobs) for _ in range(4)))
            await work(jobs)
            await work(jobs)
            self.assertEqual(log.readers()["pool"].offset, 30)
            jobs.skip_to(40)
            jobs.done((await jobs.take_async()).offset)

        with SharedReader(log, "pool", ack="os") as jobs:
            asyncio.run(run(jobs))
        self.assertEqual(log.readers()["pool"].offset, 41)

    def test_jobs_that_end_together_keep_their_own_errors_and_survive_a_cancellation(self):
        log = self.open()
        log.append_batch(["job"] * 5)

        async def run(jobs):
            self.assertEqual(len(list(jobs)), 5)
            ends = [asyncio.ensure_future(jobs.done_async(offset)) for offset in (0, 9, 2, 1)]
            await asyncio.sleep(0)
            ends.pop().cancel()
            results = await asyncio.gather(*ends, return_exceptions=True)
            self.assertEqual([result and result.code for result in results],
                             [None, Code.INVALID_ARGUMENT, None])
            self.assertEqual(log.readers()["pool"].offset, 3)
            asyncio.ensure_future(jobs.done_async(3))
            await asyncio.sleep(0)  # asyncio.run cancels it

        with SharedReader(log, "pool") as jobs:
            asyncio.run(run(jobs))
            self.assertEqual(log.readers()["pool"].offset, 4)

    def test_a_close_ends_the_waits_of_tasks_and_frees_the_name(self):
        log = self.open()
        jobs = SharedReader(log, "pool", follow=True)

        async def run():
            waiting = asyncio.ensure_future(anext(jobs, "ended"))
            self.assertIsNone(await jobs.take_async(0.001))
            await asyncio.to_thread(jobs.close)
            return await waiting

        self.assertEqual(asyncio.run(run()), "ended")
        log.remove_reader("pool")

    def test_async_commits_keep_their_order_and_are_merged(self):
        log = self.open()
        log.append_batch(["job"] * 200)
        reader, stored, commit = log.open_reader("worker"), [], _native.reader_commit
        list(reader)

        def slow_commit(handle, offset):
            stored.append(offset)
            time.sleep(0.01)
            commit(handle, offset)

        async def run():
            await asyncio.gather(*(reader.commit_async(offset) for offset in range(201)))

        with mock.patch.object(_native, "reader_commit", slow_commit):
            asyncio.run(run())
        self.assertEqual(stored, sorted(stored))
        self.assertLess(len(stored), 200)
        self.assertEqual(log.readers()["worker"].offset, 200)

    def test_appends_that_wait_for_room_are_not_all_tried_each_time(self):
        log = self.open(log_bytes_max=1 << 15, delete_consumed=True)
        count = 1000  # of which the log holds about 25

        async def consume():
            with log.open_reader("worker", follow=True, ack="os") as worker:
                async for job in worker:
                    worker.commit()
                    if job.offset == count - 1:
                        return

        async def run():
            await asyncio.gather(consume(), *(log.append_async(bytes(1000), ack="os", timeout=120)
                                              for _ in range(count)))

        with mock.patch.object(_native, "start_append", wraps=_native.start_append) as append:
            asyncio.run(run())
        self.assertLess(append.call_count, 5 * count)
        self.assertGreaterEqual(append.call_count, count)

    def test_a_buffer_keeps_the_newest_records_and_counts_the_others(self):
        log = self.open(log_bytes_max=1 << 16, drop_oldest=True)
        uplink, jobs = log.open_reader("uplink"), SharedReader(log, "pool")

        async def produce():
            await asyncio.gather(*(log.append_async(bytes(1000)) for _ in range(300)))

        asyncio.run(produce())
        for reader in (uplink, jobs):
            offsets = [sample.offset for sample in reader]
            self.assertEqual((offsets[-1], len(offsets) + reader.dropped), (299, 300))
            self.assertLess(len(offsets), 70)


if __name__ == "__main__":
    unittest.main()
