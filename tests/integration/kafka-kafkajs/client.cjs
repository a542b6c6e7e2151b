// Produce, group, transaction and admin tests with kafkajs. The broker is $VARVE_BROKER.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const kafkajs = require('kafkajs');

kafkajs.CompressionCodecs[kafkajs.CompressionTypes.Snappy] = require('kafkajs-snappy');

const kafka = new kafkajs.Kafka({
  brokers: [process.env.VARVE_BROKER],
  sasl: { mechanism: 'scram-sha-512', username: 'admin', password: 'secret' },
  connectionTimeout: 60000,
  logLevel: kafkajs.logLevel.NOTHING,
});
const numbered = (count) => Array.from({ length: count }, (_, number) => `record ${number}`);
const messagesOf = (values) => values.map((value) => ({ key: value, value, headers: { by: 'js' } }));

async function until(condition) {
  for (const deadline = Date.now() + 120000; !condition(); await sleep(20)) {
    assert.ok(Date.now() < deadline, `timed out: ${condition}`);
  }
}

async function connect(t, client) {
  await client.connect();
  t.after(() => client.disconnect());
  return client;
}

const producerOf = (t, options) =>
  connect(t, kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner, ...options }));

async function join(t, topic) {
  const options = { groupId: topic, heartbeatInterval: 100, maxWaitTimeInMs: 100 };
  const consumer = await connect(t, kafka.consumer(options));
  const member = { consumer, values: [], partitions: [] };
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
    member.partitions = payload.memberAssignment[topic] ?? [];
  });
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => member.values.push(`${message.value}`) });
  return member;
}

for (const codec of ['None', 'GZIP', 'Snappy']) {
  test(`an idempotent producer with the codec ${codec}`, async (t) => {
    const producer = await producerOf(t, { idempotent: true });
    const compression = kafkajs.CompressionTypes[codec];
    await producer.send({ topic: codec, compression, messages: messagesOf(numbered(200)) });
    const member = await join(t, codec);
    await until(() => member.values.length >= 200);
    assert.deepEqual(member.values, numbered(200));
  });
}

test('a group shares partitions, and its offsets can be reset', async (t) => {
  const topic = 'shared';
  const admin = await connect(t, kafka.admin());
  await admin.createTopics({ topics: [{ topic, numPartitions: 4 }] });
  const members = [await join(t, topic), await join(t, topic)];
  await until(() => members.every((member) => member.partitions.length === 2));
  await (await producerOf(t)).send({ topic, messages: messagesOf(numbered(100)) });
  await until(() => members[0].values.length + members[1].values.length >= 100);
  assert.deepEqual(members.flatMap((member) => member.values).sort(), numbered(100).sort());

  const [group] = (await admin.describeGroups([topic])).groups;
  assert.deepEqual([group.state, group.members.length], ['Stable', 2]);
  await assert.rejects(admin.deleteGroups([topic]));
  await Promise.all(members.map((member) => member.consumer.disconnect()));
  const committed = async () => {
    const [{ partitions }] = await admin.fetchOffsets({ groupId: topic, topics: [topic] });
    return partitions.reduce((sum, partition) => sum + Number(partition.offset), 0);
  };
  assert.equal(await committed(), 100);
  const partitions = [0, 1, 2, 3].map((partition) => ({ partition, offset: '1' }));
  await admin.setOffsets({ groupId: topic, topic, partitions });
  assert.equal(await committed(), 4);
  await admin.deleteGroups([topic]);
  assert.ok(!(await admin.listGroups()).groups.some(({ groupId }) => groupId === topic));
});

test('a consumer sees only committed transactions', async (t) => {
  const topic = 'transactions';
  const producer = await producerOf(t, { transactionalId: topic, idempotent: true });
  for (const end of ['abort', 'commit']) {
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: messagesOf([end]) });
    const topics = [{ topic, partitions: [{ partition: 0, offset: '1' }] }];
    await transaction.sendOffsets({ consumerGroupId: 'upstream', topics });
    await transaction[end]();
  }
  const member = await join(t, topic);
  await until(() => member.values.length > 0);
  assert.deepEqual(member.values, ['commit']);
});

test('topics, configs and records are administered', async (t) => {
  const topic = 'administered';
  const admin = await connect(t, kafka.admin());
  assert.equal(await admin.createTopics({ topics: [{ topic }] }), true);
  assert.equal(await admin.createTopics({ topics: [{ topic }] }), false);
  await (await producerOf(t)).send({ topic, messages: messagesOf(numbered(10)) });
  await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '4' }] });
  const [offsets] = await admin.fetchTopicOffsets(topic);
  assert.deepEqual([offsets.low, offsets.high], ['4', '10']);

  await admin.createPartitions({ topicPartitions: [{ topic, count: 3 }] });
  const resource = { type: kafkajs.ConfigResourceTypes.TOPIC, name: topic };
  const configEntries = [{ name: 'retention.ms', value: '60000' }];
  await admin.alterConfigs({ resources: [{ ...resource, configEntries }] });
  const described = await admin.describeConfigs({
    resources: [{ ...resource, configNames: ['retention.ms'] }],
    includeSynonyms: true,
  });
  assert.equal(described.resources[0].configEntries[0].configValue, '60000');
  assert.deepEqual((await admin.listPartitionReassignments({})).topics, []);
  await admin.deleteTopics({ topics: [topic] });
  assert.ok(!(await admin.listTopics()).includes(topic));
});

test('ACLs are administered', async (t) => {
  const admin = await connect(t, kafka.admin());
  const acl = {
    resourceType: kafkajs.AclResourceTypes.TOPIC,
    resourceName: 'orders-',
    resourcePatternType: kafkajs.ResourcePatternTypes.PREFIXED,
    principal: 'User:bob',
    host: '*',
    operation: kafkajs.AclOperationTypes.READ,
    permissionType: kafkajs.AclPermissionTypes.ALLOW,
  };
  await admin.createAcls({ acl: [acl] });
  assert.equal((await admin.describeAcls(acl)).resources[0].acls[0].principal, 'User:bob');
  await admin.deleteAcls({ filters: [acl] });
  assert.deepEqual((await admin.describeAcls(acl)).resources, []);
});
