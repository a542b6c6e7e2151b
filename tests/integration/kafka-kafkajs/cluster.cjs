// Partition reassignment with kafkajs. The addresses of three nodes are in $VARVE_BROKER.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const kafkajs = require('kafkajs');

const kafka = new kafkajs.Kafka({
  brokers: process.env.VARVE_BROKER.split(','),
  connectionTimeout: 60000,
  retry: { retries: 10 },
  logLevel: kafkajs.logLevel.NOTHING,
});

test('a reassigned partition keeps its records', async (t) => {
  const topic = 'moved';
  const [admin, producer] = [kafka.admin(), kafka.producer()];
  for (const client of [admin, producer]) {
    await client.connect();
    t.after(() => client.disconnect());
  }
  const placed = (replicas) => [{ partition: 0, replicas }];
  await admin.createTopics({ topics: [{ topic, replicaAssignment: placed([1]) }] });
  await producer.send({ topic, messages: [{ value: 'a' }, { value: 'b' }] });

  const reassign = (replicas) =>
    admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: placed(replicas) }] });
  await assert.rejects(reassign([9]));
  await reassign([2]);
  for (const deadline = Date.now() + 120000; ; await sleep(100)) {
    const [partition] = (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions;
    const moves = await admin.listPartitionReassignments({});
    if (partition.leader === 2 && partition.replicas.length === 1 && !moves.topics.length) break;
    assert.ok(Date.now() < deadline, `the partition did not move: ${JSON.stringify(partition)}`);
  }
  const [sent] = await producer.send({ topic, messages: [{ value: 'c' }] });
  assert.equal(sent.baseOffset, '2');
});
