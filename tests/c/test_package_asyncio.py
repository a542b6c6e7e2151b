"""The Python package on an asyncio loop."""

import asyncio
import gc
import os
import random
import threading
import unittest

import varve
from python_support import Case, guide_program, values
from varve import Code


async def collect(reader):
    return [record.value async for record in reader]


async def started(coroutine):
    """Returns a task that has run until it waits."""
    task = asyncio.ensure_future(coroutine)
    for _ in range(5):
        await asyncio.sleep(0)
    return task


class Asyncio(Case, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)

    async def test_appends_are_durable_and_keep_their_order_through_a_full_queue(self):
        log = self.open(async_bytes_max=4000)
        offsets = await asyncio.gather(*(log.append_async(str(i)) for i in range(300)))
        self.assertEqual((offsets, log.durable_offset), (list(range(300)), 300))
        self.assertEqual(await log.append_batch_async(["300", "301"]), range(300, 302))
        self.assertEqual(await collect(log), [b"%d" % i for i in range(302)])

    async def test_an_append_raises_its_error_with_the_facts(self):
        log = self.open()
        await log.append_async("a", key="k", headers={"h": "v"}, timestamp_ms=5, ack="os")
        with self.assertRaises(varve.Error) as caught:
            await log.append_async("b", expected_end=0)
        self.assertEqual((caught.exception.code, caught.exception.actual_end), (Code.CONFLICT, 1))
        with self.assertRaises(TypeError):
            await log.append_batch_async({"k": "v"})
        log.close()
        with self.fails(Code.CLOSED):
            await log.append_async("b")
        self.assertEqual([(record.key, record.headers, record.timestamp_ms)
                          for record in self.open()],
                         [(b"k", [("h", b"v")], 5)])

    async def test_an_append_waits_for_room_until_its_timeout(self):
        log = self.open(log_bytes_max=65536, async_bytes_max=4000)
        results = await asyncio.gather(*(log.append_async(bytes(4000)) for _ in range(30)),
                                       return_exceptions=True)
        self.assertEqual(results[-1].code, Code.FULL)
        with self.fails(Code.FULL):
            await log.append_async("a", timeout=0.01)
        end = log.end_offset
        waiting = await started(log.append_async("b", timeout=None))
        self.assertFalse(waiting.done())
        log.truncate_prefix(end)
        self.assertEqual(await waiting, end)

    async def test_timeouts_and_cancellations_skip_no_record(self):
        log, draw, seen, cancelled = self.open(), random.Random(1), [], 0
        reader = log.read(follow=True)
        self.assertIsNone(await reader.poll_async(0.001))
        with self.assertRaises(asyncio.TimeoutError):
            await asyncio.wait_for(anext(reader), 0.001)
        while len(seen) < 300:
            task = asyncio.ensure_future(anext(reader))
            for _ in range(draw.randrange(6)):
                if draw.random() < 0.1:
                    log.append_batch(["a"] * draw.randint(1, 3), ack="os")
                await asyncio.sleep(0)
            task.cancel()
            try:
                seen.append((await task).offset)
            except asyncio.CancelledError:
                cancelled += 1
            self.assertEqual(reader.offset, len(seen))
        self.assertEqual(seen, list(range(300)))
        self.assertGreater(cancelled, 0)

    async def test_waiting_readers_share_a_thread_and_a_descriptor(self):
        def resources():
            return len(os.listdir("/proc/self/task")) + len(os.listdir("/proc/self/fd"))

        log = self.open()
        await log.append_async("a")
        before, threads = resources(), threading.active_count()
        tasks = [await started(log.read(1).poll_async(None)) for _ in range(200)]
        self.assertLess(resources() - before, 10)
        self.assertEqual(threading.active_count(), threads)
        await log.append_async("b")
        self.assertEqual(values(await asyncio.gather(*tasks)), [b"b"] * 200)

    async def test_a_read_only_log_is_followed(self):
        writer = self.open()
        waiting = await started(self.open(access="read_only").read().poll_async(None))
        writer.append("a")
        self.assertEqual((await waiting).value, b"a")

    async def test_a_seek_or_a_close_on_any_thread_ends_a_wait(self):
        log = self.open()
        log.append("a")
        reader = log.read(1, follow=True)
        waiting = await started(anext(reader))
        reader.seek(0)
        self.assertEqual((await waiting).value, b"a")
        for owner, follower in [(reader, reader), (log, log.read(1, follow=True))]:
            following = await started(collect(follower))
            await asyncio.to_thread(owner.close)
            self.assertEqual(await following, [])
        with self.fails(Code.CLOSED):
            await collect(log.read(follow=True))

    async def test_a_scan_lets_other_tasks_run(self):
        log = self.open(segment_bytes=1 << 18)
        log.append_batch(["a"] * 10_000, ack="os")
        scan = await started(collect(log))
        self.assertFalse(scan.done())
        self.assertEqual(len(await scan), 10_000)


class Loops(Case):
    def test_a_log_serves_many_loops_and_leaks_no_descriptor(self):
        log = self.open()
        asyncio.run(log.append_async("a"))
        gc.collect()
        before = len(os.listdir("/proc/self/fd"))
        self.assertEqual([asyncio.run(log.append_async("a")) for _ in range(30)], [*range(1, 31)])
        gc.collect()
        self.assertLess(len(os.listdir("/proc/self/fd")) - before, 5)

    def test_a_program_without_asyncio_does_not_import_it(self):
        self.assertEqual(self.run_python("import sys, varve; print('asyncio' in sys.modules)"),
                         "False\n")

    def test_the_program_of_the_guide_runs(self):
        self.assertEqual(self.run_python(guide_program("asyncio")), "b'one'\nb'two'\n")


if __name__ == "__main__":
    unittest.main()
