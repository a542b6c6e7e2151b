// The HTTP API, as far as the console uses it. Paths are relative, so a proxy may add a prefix.

/**
 * @typedef {string | {base64: string} | null} Data
 * @typedef {{name: string, id: string, partition_count: number, partitions_offline: number,
 *   size_bytes: number,
 *   record_count: number, records_in: number, bytes_in: number, bytes_out: number,
 *   replicas: number, write_quorum: number, read_quorum: number,
 *   partitions_under_replicated: number, partitions_damaged: number, archived_bytes?: number,
 *   compacted: boolean, held_back?: number, retention_ms?: number, retention_bytes?: number}} Topic
 * @typedef {{partition: number, start_offset: number, end_offset: number, size_bytes: number,
 *   leader: number | null, replicas: {node: number, in_sync: boolean, lag: number | null}[],
 *   error?: string, damage?: string[], archived_bytes?: number, held_back?: number}} Partition
 * @typedef {{name: string, value: string, default_value: string, is_default: boolean,
 *   help: string}} Setting
 * @typedef {{changes: {name: string, old_value: string, value: string}[], warnings: string[],
 *   revision: string}} ConfigPreview
 * @typedef {Topic & {partitions: Partition[], config: Setting[]}} TopicDetail
 * @typedef {{partition: number, offset: number, timestamp: string | number, key: Data, value: Data,
 *   headers: {name: Data, value: Data}[], truncated?: true}} LogRecord
 * @typedef {{records: LogRecord[], next_offset: number, start_offset: number,
 *   end_offset: number}} RecordPage
 * @typedef {{name: string, state: string, member_count: number, lag: number, held_back?: number,
 *   type?: 'share'}} Group
 * @typedef {{id: string, client_id: string, host: string,
 *   assignment: {topic: string, partition: number}[]}} Member
 * @typedef {{topic: string, partition: number, offset: number, end_offset: number,
 *   lag: number, held_back?: number}} GroupOffset `offset` is -1 before the first commit.
 * @typedef {Group & {members: Member[], offsets: GroupOffset[], revision: string}} GroupDetail
 * @typedef {{topic: string, partition: number, old_offset: number | null, offset: number,
 *   start_offset: number, end_offset: number}} PartitionReset
 * @typedef {{ready: number | null, running: number | null, delayed: number | null,
 *   uncopied: number | null}} Jobs null is unknown.
 * @typedef {Jobs & {name: string, topics: string[], workers: number, dead: number | null,
 *   dead_letter_topic: string | null}} Queue
 * @typedef {Queue & {config: Setting[],
 *   partitions: (Jobs & {topic: string, partition: number, offset: number | null})[]}} QueueDetail
 * @typedef {{id: number, address: string, rack: string, state: string, alive: boolean,
 *   health: string, health_reason: string, version: string | null,
 *   endpoints: Record<string, string>, disk_bytes: number | null, disk_available_bytes: number | null,
 *   replicas: number, leaders: number, replicas_out_of_sync: number, replicas_adding: number,
 *   replicas_removing: number}} ClusterNode
 * @typedef {{clustered: boolean, ready: boolean, node: number | null, controller: number | null,
 *   coordinator: number | null, protocol_level: number,
 *   partition_count: number, partitions_under_replicated: number,
 *   partitions_leaderless: number, partitions_moving: number, nodes: ClusterNode[]}} Cluster
 * @typedef {{topic: string, partition: number, leader: number | null, replicas: number[],
 *   in_sync: number[], adding: number[], removing: number[]}} UnsettledPartition
 */

/** How much of each key, value and set of headers a list of records downloads. */
export const PREVIEW_BYTES = 8192;

/** @param {string} name */
export const topicPath = (name) => `v1/topics/${encodeURIComponent(name)}`;

/** @param {string} name */
export const groupPath = (name) => `v1/groups/${encodeURIComponent(name)}`;

/** @param {string} name */
export const queuePath = (name) => `v1/queues/${encodeURIComponent(name)}`;

/**
 * Returns the parsed reply, or throws an Error whose message can be shown.
 * @param {string} path
 * @param {{method?: string, body?: object, signal?: AbortSignal}} [options]
 * @returns {Promise<any>}
 */
export async function request(path, { method = 'GET', body, signal } = {}) {
  // fetch refuses a base URL that has a user name in it.
  const url = new URL(path, location.origin + location.pathname);
  const response = await fetch(url, {
    method,
    signal,
    headers: body ? { 'Content-Type': 'application/json' } : {},
    body: body && JSON.stringify(body),
  }).catch(() => {
    throw new Error('Cannot reach the server. Check that it is running.');
  });
  const reply = response.status === 204 ? {} : await response.json().catch(() => null);
  if (response.ok && reply) return reply;
  throw new Error(reply?.error?.message ?? `Unexpected reply with status ${response.status}.`);
}

/**
 * The record itself, or all of it from the server if it is truncated.
 * @type {(topic: string, record: LogRecord, signal?: AbortSignal) => Promise<LogRecord>}
 */
export async function wholeRecord(topic, record, signal) {
  if (!record.truncated) return record;
  const { partition, offset, timestamp } = record;
  /** @type {RecordPage} */
  const { records: [whole] } = await request(
    `${topicPath(topic)}/partitions/${partition}/records?from=${offset}&until=${offset + 1}`, { signal });
  if (whole?.offset === offset && whole.timestamp === timestamp) return whole;
  throw new Error(`The record at offset ${offset} of partition ${partition} is no longer available. Refresh the list.`);
}

/** @type {(signal: AbortSignal) => Promise<Topic[]>} */
export const listTopics = async (signal) => (await request('v1/topics', { signal })).topics;

/**
 * @type {(signal: AbortSignal, limit: number, cursor?: string) =>
 *   Promise<{groups: Group[], next_cursor?: string}>}
 */
export const listGroups = (signal, limit, cursor) =>
  request(`v1/groups?limit=${limit}${cursor ? `&cursor=${cursor}` : ''}`, { signal });
