// Produce, group, transaction and admin tests with @platformatic/kafka. The broker is $VARVE_BROKER.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const kafka = require('@platformatic/kafka');

const common = {
  clientId: 'platformatic',
  bootstrapBrokers: [process.env.VARVE_BROKER],
  sasl: { mechanism: 'SCRAM-SHA-256', username: 'admin', password: 'secret' },
  autocreateTopics: true,
  connectTimeout: 60000,
};
const numbered = (count) => Array.from({ length: count }, (_, number) => `record ${number}`);
const messagesOf = (topic, values) => values.map((value) => ({ topic, key: value, value }));

async function until(condition) {
  for (const deadline = Date.now() + 120000; !(await condition()); await sleep(20)) {
    assert.ok(Date.now() < deadline, `timed out: ${condition}`);
  }
}

function open(t, Client, options) {
  const client = new Client({ ...common, ...options });
  t.after(() => (Client === kafka.Consumer ? client.close(true) : client.close()));
  return client;
}

const producerOf = (t, options) =>
  open(t, kafka.Producer, { serializers: kafka.stringSerializers, ...options });

async function join(t, topic) {
  const consumer = open(t, kafka.Consumer, {
    groupId: topic,
    deserializers: kafka.stringDeserializers,
    heartbeatInterval: 100,
    maxWaitTime: 100,
  });
  const stream = await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: false });
  const messages = [];
  stream.on('data', (message) => messages.push(message));
  return { consumer, messages, values: () => messages.map((message) => message.value) };
}

for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
  test(`an idempotent producer with the codec ${compression}`, async (t) => {
    const producer = producerOf(t, { idempotent: true, compression });
    await producer.send({ messages: messagesOf(compression, numbered(200)) });
    const member = await join(t, compression);
    await until(() => member.messages.length >= 200);
    assert.deepEqual(member.values(), numbered(200));
  });
}

test('a group shares partitions and commits offsets', async (t) => {
  const topic = 'shared';
  const admin = open(t, kafka.Admin);
  await admin.createTopics({ topics: [topic], partitions: 4, replicas: 1 });
  const members = [await join(t, topic), await join(t, topic)];
  await until(() => members.every(({ consumer }) => consumer.assignments?.[0]?.partitions.length === 2));
  await producerOf(t).send({ messages: messagesOf(topic, numbered(100)) });
  const received = () => new Set(members.flatMap((member) => member.values()));
  await until(() => received().size === 100);

  const last = members[0].messages.at(-1);
  await last.commit();
  const [{ topics }] = await admin.listConsumerGroupOffsets({ groups: [topic] });
  assert.equal(topics[0].partitions[0].committedOffset, last.offset + 1n);
  assert.equal((await admin.describeGroups({ groups: [topic] })).get(topic).members.size, 2);
  assert.ok((await admin.listGroups({ states: ['Stable'] })).has(topic));
  assert.ok(!(await admin.listGroups({ types: ['consumer'] })).has(topic));

  // The client emits an error if it is closed while it rejoins, so the takeover must end first.
  await members[0].consumer.close(true);
  await producerOf(t).send({ messages: [{ topic, partition: last.partition, value: 'taken over' }] });
  await until(() => members[1].values().includes('taken over'));
  await members[1].consumer.close(true);
  await admin.deleteGroups({ groups: [topic] });
  assert.ok(!(await admin.listGroups()).has(topic));
});

test('a consumer sees only committed transactions', async (t) => {
  const topic = 'transactions';
  const producer = producerOf(t, { idempotent: true, transactionalId: topic });
  for (const end of ['abort', 'commit']) {
    const transaction = await producer.beginTransaction();
    await transaction.send({ messages: messagesOf(topic, [end]) });
    await transaction[end]();
  }
  const member = await join(t, topic);
  await until(() => member.messages.length > 0);
  assert.deepEqual(member.values(), ['commit']);
});

test('topics, configs and records are administered', async (t) => {
  const topic = 'administered';
  const admin = open(t, kafka.Admin);
  const configs = [{ name: 'retention.ms', value: '60000' }];
  const [created] = await admin.createTopics({ topics: [topic], partitions: 1, replicas: 1, configs });
  assert.equal(created.configuration['retention.ms'], '60000');
  await producerOf(t).send({ messages: messagesOf(topic, numbered(10)) });
  const [trimmed] = await admin.deleteRecords({
    topics: [{ name: topic, partitions: [{ partition: 0, offset: 4n }] }],
  });
  assert.equal(trimmed.partitions[0].lowWatermark, 4n);
  const [{ results }] = await admin.describeLogDirs({ topics: [{ name: topic, partitions: [0] }] });
  assert.ok(results[0].topics[0].partitions[0].partitionSize > 0n);

  await admin.createPartitions({ topics: [{ name: topic, count: 3, assignments: null }] });
  const resource = { resourceType: kafka.ConfigResourceTypes.TOPIC, resourceName: topic };
  const change = { name: 'cleanup.policy', configOperation: 2, value: 'compact' };
  await admin.incrementalAlterConfigs({ resources: [{ ...resource, configs: [change] }] });
  const [described] = await admin.describeConfigs({
    resources: [{ ...resource, configurationKeys: ['cleanup.policy'] }],
    includeSynonyms: true,
    includeDocumentation: true,
  });
  assert.deepEqual(described.configs[0].value.split(',').sort(), ['compact', 'delete']);
  await admin.deleteTopics({ topics: [topic] });
  assert.ok(!(await admin.listTopics()).includes(topic));
});
