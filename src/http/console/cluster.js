// The nodes of the cluster, and the partitions that need attention.
import { request } from './api.js';
import { badge, card, h, heading, link, notice, poll, show, stack, stats, table } from './dom.js';
import { count, size } from './format.js';
import { findingsPanel } from './outage.js';

/**
 * @typedef {import('./api.js').Cluster} Cluster
 * @typedef {import('./api.js').ClusterNode} ClusterNode
 * @typedef {import('./api.js').UnsettledPartition} UnsettledPartition
 */

/** @param {...(Node | string | false)} items */
const spaced = (...items) => h('span', {}, ...items.flatMap((item) => (item ? [item, ' '] : [])));

/** @param {number | null} node */
export const leaderCell = (node) => (node === null ? badge('none', 'bad') : `${node}`);

/** @param {{node: number, in_sync: boolean, lag?: number | null}[]} replicas */
export const replicaBadges = (replicas) => spaced(...replicas.map((replica) => (replica.in_sync
  ? badge(`${replica.node}`, 'good')
  : badge(`${replica.node}: ${replica.lag ? `${count(replica.lag)} behind` : 'out of sync'}`, 'warn'))));

/** @param {ClusterNode} node */
function nodeStatus(node) {
  const gone = node.state === 'decommissioned';
  const works = ['catching-up', 'disk-slow', 'disk-full'].includes(node.health);
  return spaced(badge(node.health, node.health === 'up' ? 'good' : gone ? 'muted' : works ? 'warn' : 'bad'),
    node.state !== 'active' && badge(node.state, gone ? 'muted' : 'warn'));
}

/** @type {(adding: string, removing: string) => string} */
export const moves = (adding, removing) =>
  [adding && `adding ${adding}`, removing && `removing ${removing}`].filter(Boolean).join(', ');

/** @param {ClusterNode} node */
function addresses(node) {
  // An address without a host has that of the node's own address.
  const host = node.address.slice(0, node.address.lastIndexOf(':'));
  return h('div', {}, ...[['cluster', node.address], ...Object.entries(node.endpoints)].map(([listener, address]) =>
    h('div', { class: 'unbroken' }, h('span', { class: 'muted' }, `${listener} `),
      h('code', {}, address.startsWith(':') ? host + address : address))));
}

/** @param {ClusterNode} node */
const diskUse = ({ disk_bytes: total, disk_available_bytes: available }) => (total && available !== null
  ? h('div', {}, `${Math.floor(100 * (1 - available / total))}%`, h('div', { class: 'muted' }, `${size(available)} free`))
  : 'unknown');

/**
 * A column that is left out while it is empty, so that the others fit.
 * @param {Cluster} cluster
 * @param {string} title
 * @param {(node: ClusterNode) => string} cell
 */
const optionalColumn = (cluster, title, cell) => (cluster.nodes.some(cell) ? [{ title, cell }] : []);

/** @param {Cluster} cluster */
const nodeTable = (cluster) => table(cluster.nodes, [
  { title: 'Node', cell: (node) => `${node.id}` },
  { title: 'Status', cell: nodeStatus },
  {
    title: 'Role',
    cell: (node) => spaced(node.id === cluster.controller && badge('controller', 'muted'),
      node.id === cluster.coordinator && badge('coordinator', 'muted'),
      node.id === cluster.node && badge('this node', 'muted')),
  },
  { title: 'Addresses', cell: addresses },
  ...optionalColumn(cluster, 'Rack', (node) => node.rack),
  { title: 'Version', cell: (node) => node.version ?? 'unknown' },
  ...optionalColumn(cluster, 'Moves', (node) => moves(`${node.replicas_adding || ''}`, `${node.replicas_removing || ''}`)),
  { title: 'Disk use', numeric: true, cell: diskUse },
  { title: 'Replicas', numeric: true, cell: (node) => count(node.replicas) },
  { title: 'Leaders', numeric: true, cell: (node) => count(node.leaders) },
  { title: 'Out of sync', numeric: true, cell: (node) => count(node.replicas_out_of_sync) },
]);

/** @param {{partitions: UnsettledPartition[], total: number}} reply */
function unsettledTable({ partitions, total }) {
  if (!total) return notice('All partitions are replicated', 'Each has a leader and all its replicas in sync.');
  return h('div', {}, table(partitions, [
    { title: 'Topic', cell: (row) => link('topics', row.topic) },
    { title: 'Partition', cell: (row) => `${row.partition}` },
    { title: 'Leader', cell: (row) => leaderCell(row.leader) },
    {
      title: 'Replicas',
      cell: (row) => replicaBadges(row.replicas.map((node) => ({ node, in_sync: row.in_sync.includes(node) }))),
    },
    { title: 'Moves', cell: (row) => moves(row.adding.join(' '), row.removing.join(' ')) },
  ]), total > partitions.length ? h('div', { class: 'padded muted' }, `Showing ${partitions.length} of ${total}.`) : '');
}

/** @type {(value: number, style: string) => HTMLElement} */
const alarm = (value, style) => h('span', { class: value ? style : '' }, count(value));

/** @param {AbortSignal} signal */
export function clusterPage(signal) {
  const content = stack();
  const status = poll(signal, async () => {
    /** @type {[Cluster, {partitions: UnsettledPartition[], total: number}]} */
    const [cluster, unsettled] = await Promise.all([
      request('v1/cluster', { signal }), request('v1/cluster/partitions', { signal })]);
    if (!cluster.clustered) {
      show(content, card('', notice('This broker is a single node', 'Start it with --cluster to replicate its topics.')));
      return;
    }
    if (!cluster.ready) {
      show(content, card('', notice('This node has not joined its cluster yet', 'Its log says what it waits for.')));
      return;
    }
    show(content, stack(
      stats({
        'Nodes up': `${cluster.nodes.filter((node) => node.alive).length} of ${cluster.nodes.length}`,
        Partitions: count(cluster.partition_count),
        'Under-replicated': alarm(cluster.partitions_under_replicated, 'warn'),
        'Without a leader': alarm(cluster.partitions_leaderless, 'bad'),
        Moving: count(cluster.partitions_moving),
        'Protocol level': `${cluster.protocol_level}`,
      }),
      card('Nodes', h('div', { class: 'dense' }, nodeTable(cluster))),
      card('Under-replicated, unwritable, leaderless and moving partitions', unsettledTable(unsettled))));
  });
  return stack(heading('Cluster'), findingsPanel(signal), status, content);
}
