// The HTTP API, as far as the console uses it. Paths are relative, so a proxy may add a prefix.
import { parseExact } from './record_json.js';

/**
 * @typedef {string | {base64: string} | null} Data
 * @typedef {number | null} Sum Of the partitions that are known. It is null if that says nothing.
 * @typedef {{name: string, id: string, partition_count: number, partitions_offline: number,
 *   size_bytes: Sum, record_count: Sum,
 *   records_in: Sum, bytes_in: Sum, bytes_out: Sum, traffic_id: string | null,
 *   replicas: number, write_quorum: number, read_quorum: number,
 *   partitions_under_replicated: number, partitions_damaged: number, partitions_moving?: number,
 *   archived_bytes?: Sum,
 *   compacted: boolean, held_back?: number, retention_ms?: number, retention_bytes?: number}} Topic
 * @typedef {{partition: number, start_offset: number, end_offset: number, size_bytes: number | null,
 *   leader: number | null, replicas: {node: number, in_sync: boolean, lag: number | null}[],
 *   error?: string, damage?: string[], archived_bytes?: number | null, held_back?: number,
 *   adding?: number[], removing?: number[]}} Partition
 * @typedef {{name: string, value: string, default_value: string, is_default: boolean,
 *   help: string}} Setting
 * @typedef {{changes: {name: string, old_value: string, value: string}[], warnings: string[],
 *   revision: string}} ConfigPreview
 * @typedef {Topic & {partitions: Partition[], config: Setting[]}} TopicDetail
 * @typedef {{partition: number, offset: number, timestamp: string | number, key: Data, value: Data,
 *   headers: {name: Data, value: Data}[], truncated?: true}} LogRecord
 * @typedef {{records: LogRecord[], next_offset: number, start_offset: number,
 *   end_offset: number}} RecordPage
 * @typedef {{name: string, state: string, member_count: number, lag: Sum, held_back?: number,
 *   partitions_offline?: number, has_hidden_topics?: true, type?: 'share'}} Group
 * @typedef {{id: string, client_id: string, host: string,
 *   assignment: {topic: string, partition: number}[]}} Member
 * @typedef {{topic: string, partition: number, offset: number, end_offset: number,
 *   lag: number | null, held_back?: number}} GroupOffset `offset` is -1 before the first commit.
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

/**
 * A route of this very topic. The server refuses it once another topic has the name.
 * @type {(topic: {name: string, id: string}, route?: string) => string}
 */
export const exactTopicPath = ({ name, id }, route = '') => `${topicPath(name)}${route}?topic_id=${id}`;

/** @param {string} name */
export const groupPath = (name) => `v1/groups/${encodeURIComponent(name)}`;

/** @param {string} name */
export const queuePath = (name) => `v1/queues/${encodeURIComponent(name)}`;

// A read that hangs is tried again.
const READ_TIMEOUT_MS = 30_000;
const UNKNOWN_OUTCOME = 'Unknown outcome: the server did not reply. Check whether the change was made before you repeat it.';

/** @typedef {{code?: string, message: string, field?: string, remedy?: string}} ApiError */

/**
 * The message without its remedy, which tells programs what parameters to send.
 * @param {ApiError} error
 */
export function messageOf({ message, field, remedy }) {
  const cause = remedy ? message.slice(0, -`; ${remedy}`.length) : message;
  return field === 'topic_id' ? `${cause}; reload the page to see the new one` : cause;
}

/** The server's refusal of a request. */
export class Refusal extends Error {
  /** @param {ApiError} error */
  constructor(error) {
    super(messageOf(error));
    this.code = error.code;
    this.field = error.field;
  }
}

/** @param {unknown} error */
export const isOutOfRange = (error) => error instanceof Refusal && error.code === 'offset_out_of_range';

/**
 * Returns the parsed reply, or throws an Error whose message can be shown. A request is
 * `repeatable` if it does not matter whether an attempt without a reply had an effect.
 * @param {string} path
 * @param {{method?: string, body?: object, signal?: AbortSignal, repeatable?: boolean}} [options]
 * @returns {Promise<any>}
 */
export async function request(path, { method = 'GET', body, signal, repeatable = method === 'GET' } = {}) {
  // A browser would resolve such a name, and so ask for something else.
  if (/^[^?]*\/\.\.?(\/|\?|$)/.test(path)) throw new Error('A browser cannot address the names . and .. in a URL. Use the varve command.');
  // fetch refuses a base URL that has a user name in it.
  const url = new URL(path, location.origin + location.pathname);
  const late = new AbortController();
  const timer = method === 'GET' ? setTimeout(() => late.abort(), READ_TIMEOUT_MS) : undefined;
  const response = await fetch(url, {
    method,
    signal: signal ? AbortSignal.any([signal, late.signal]) : late.signal,
    headers: body ? { 'Content-Type': 'application/json' } : {},
    body: body && JSON.stringify(body),
  }).catch(() => null);
  clearTimeout(timer);
  const reply = response?.status === 204 ? {} : await response?.text().then(parseExact).catch(() => null);
  if (response?.ok && reply) return reply;
  if (reply?.error?.message) throw new Refusal(reply.error);
  // A proxy answers with 502 or 504 also after it has passed the request on.
  if (!repeatable && (!response || response.ok || response.status >= 500)) throw new Error(UNKNOWN_OUTCOME);
  throw new Error(response ? `Unexpected reply with status ${response.status}.` : 'Cannot reach the server. Check that it is running.');
}

/**
 * The record itself, or all of it from the server if it is truncated.
 * @type {(topic: string, record: LogRecord, signal?: AbortSignal) => Promise<LogRecord>}
 */
export async function wholeRecord(topic, record, signal) {
  if (!record.truncated) return record;
  const { partition, offset, timestamp } = record;
  /** @type {LogRecord | undefined} */
  const whole = await request(`${topicPath(topic)}/partitions/${partition}/records?from=${offset}&until=${offset + 1}`, { signal })
    .then((page) => page.records[0], (error) => {
      if (!isOutOfRange(error)) throw error;
    });
  // The fields keep the order that they have in a list.
  if (whole?.offset === offset && whole.timestamp === timestamp) return { ...record, ...whole, truncated: undefined };
  throw new Error(`The record at offset ${offset} of partition ${partition} is no longer available. Refresh the list.`);
}

/** @type {(signal: AbortSignal) => Promise<Topic[]>} */
export const listTopics = async (signal) => (await request('v1/topics', { signal })).topics;

/**
 * The first `pages` of the queues, and whether there are more.
 * @type {(pages: number, signal?: AbortSignal) => Promise<{queues: Queue[], more: boolean}>}
 */
export async function listQueues(pages, signal) {
  const queues = [];
  let cursor = '';
  for (let page = 0; page < pages && (cursor || !page); page += 1) {
    const reply = await request(`v1/queues?cursor=${cursor}`, { signal });
    queues.push(...reply.queues);
    cursor = reply.next_cursor ?? '';
  }
  return { queues, more: cursor !== '' };
}

/**
 * @type {(signal: AbortSignal, limit: number, cursor?: string) =>
 *   Promise<{groups: Group[], next_cursor?: string}>}
 */
export const listGroups = (signal, limit, cursor) =>
  request(`v1/groups?limit=${limit}${cursor ? `&cursor=${cursor}` : ''}`, { signal });
