// Reads or writes many znodes.

import { call, get, hasStatus } from '../core/api.js';
import { redraw } from '../core/dom.js';
import { count } from '../core/format.js';
import { QUOTA_NAMES, QUOTA_ROOT, parentOf } from './znodes.js';

/** A browser has six connections to a host, and the page needs two. */
const REQUESTS_AT_ONCE = 4;
const ZNODES_PER_PAGE = 1000;
/** The server's limit for one write, and a size that keeps its body below the server's. */
const [BATCH_ZNODES_MAX, BATCH_LENGTH_MAX] = [10000, 512 * 1024];
const ZNODES_MAX = 100000;
const PROGRESS_MILLISECONDS = 250;

/** @param {string} path */
export const isOfServers = (path) => /^\/zookeeper(\/|$)/.test(path);

/**
 * The number of a znode's next sequential child. That counts creations, while the version also counts deletions.
 * @param {{ChildrenVersion: number, Children: number}} stat
 */
export const nextSequence = ({ ChildrenVersion, Children }) => (ChildrenVersion + Children) >>> 1;

/** @param {string} path */
export const quotaFolderOf = (path) => QUOTA_ROOT + (path === '/' ? '' : path);

/** @param {import('./znodes.js').Access[]} list */
export const isOpen = (list) => list.some(({ Scheme, Permissions }) => Scheme === 'world' && Permissions.length === 5);

/**
 * Redraws the page meanwhile. After a failure it begins no more, and waits for those under way.
 * @template Item, Result
 * @param {Item[]} items
 * @param {AbortSignal} signal
 * @param {(item: Item) => Promise<Result>} work
 */
export async function inParallel(items, signal, work) {
  const [results, errors] = /** @type {[Result[], unknown[]]} */ ([[], []]);
  const queue = items.entries();
  const run = async () => {
    for (const [index, item] of queue) {
      if (errors.length) return;
      if (signal.aborted) throw new Error('You cancelled.');
      results[index] = await work(item);
    }
  };
  const timer = setInterval(redraw, PROGRESS_MILLISECONDS);
  await Promise.all(Array.from({ length: REQUESTS_AT_ONCE }, () => run().catch((error) => errors.push(error))));
  clearInterval(timer);
  if (errors.length) throw errors[0];
  return results;
}

/**
 * Those of one depth together, the highest first.
 * @template {{Path?: string}} Item
 * @param {Item[]} znodes
 */
export function levelsOf(znodes) {
  /** @type {Item[][]} */
  const levels = [];
  for (const znode of znodes) {
    const depth = (znode.Path || '').replace(/\/$/, '').split('/').length;
    (levels[depth] = levels[depth] || []).push(znode);
  }
  return levels.filter(Boolean);
}

/**
 * A 404 that does not name ZooKeeper's error comes from a server or agent that lacks the route, and an unknown field
 * from one that cannot keep counters.
 * @param {unknown} error
 */
function explained(error) {
  const isOld =
    (hasStatus(error, 404) && !error.message.startsWith('NoNode:')) ||
    (hasStatus(error, 400) && error.message.includes('unknown field'));
  return isOld ? new Error('The server that answered is older than this page. Finish the upgrade.') : error;
}

/**
 * @param {{path: string, values?: string, after?: string | null, limit: number}} query
 * @param {AbortSignal} signal
 * @returns {Promise<import('../core/api.js').Page<any>>}
 */
function readPage(query, signal) {
  return get('roost/subtree', query, signal).catch((error) => {
    if (!query.after && hasStatus(error, 404) && error.message.startsWith('NoNode:')) return { Items: [] };
    if (!query.after && hasStatus(error, 403) && error.message.startsWith('NoAuth:')) {
      return { Items: [{ Path: query.path }] };
    }
    throw explained(error);
  });
}

/**
 * One znode: null if it does not exist, and false if the reader may not read it.
 * @param {string} path
 * @param {AbortSignal} signal
 * @returns {Promise<any>}
 */
export async function readZnode(path, signal) {
  const [znode] = (await readPage({ path, limit: 1 }, signal)).Items;
  return znode ? Boolean(znode.Stat) && znode : null;
}

/**
 * Visits a znode, if it exists, and all below it, parents first. One that the reader may not read has only its
 * `Path`. Each page is of another moment.
 * @param {{path: string, values?: string}} query
 * @param {AbortSignal} signal
 * @param {(znode: any) => void} visit
 */
export async function walkSubtree(query, signal, visit) {
  let after = /** @type {string | null} */ (null);
  do {
    /** @type {import('../core/api.js').Page<{Path: string}>} */
    const page = await readPage({ ...query, after, limit: ZNODES_PER_PAGE }, signal);
    for (const znode of page.Items) if (query.path !== '/' || !isOfServers(znode.Path)) visit(znode);
    redraw();
    after = page.Next;
  } while (after);
}

/**
 * Parents come first.
 * @param {Parameters<typeof walkSubtree>[0]} query
 * @param {AbortSignal} signal
 * @param {(znode: any) => void} visit Called for each znode as it arrives.
 */
export async function readSubtree(query, signal, visit) {
  const [znodes, skips] = /** @type {[any[], import('./tree.js').Skip[]]} */ ([[], []]);
  await walkSubtree(query, signal, (znode) => {
    if (!znode.Stat) {
      skips.push({ Path: znode.Path, Reason: 'you may not read it, nor list what is below it' });
      return;
    }
    visit(znode);
    znodes.push(znode);
    if (znodes.length > ZNODES_MAX) throw new Error(`It has over ${count(ZNODES_MAX, 'znode')}. Take it in parts.`);
  });
  return { znodes, skips };
}

/**
 * Adds what an import needs besides the data: `Version`, `Sequence` and `Quota`.
 * @param {any[]} znodes All of a subtree, parents first.
 * @param {AbortSignal} signal
 * @returns {Promise<import('./tree.js').Skip[]>} What cannot be added.
 */
export async function completeExport(znodes, signal) {
  const byPath = new Map(znodes.map((znode) => [znode.Path, znode]));
  const outdated = new Set();
  for (const znode of znodes) {
    Object.assign(znode, { Version: znode.Stat.Version, Sequence: nextSequence(znode.Stat) });
    const parent = byPath.get(parentOf(znode.Path));
    if (parent && Number(znode.Stat.CreateIndex) > Number(parent.Stat.ChildrenIndex)) outdated.add(parent);
  }
  // A later page had a newer child, whose number the counter that was read would repeat.
  await inParallel([...outdated], signal, async (parent) => {
    const now = await readZnode(parent.Path, signal);
    if (now) parent.Sequence = Math.max(parent.Sequence, nextSequence(now.Stat));
  });
  const { znodes: parts, skips } = await readSubtree({ path: quotaFolderOf(znodes[0].Path) }, signal, () => {});
  for (const { Path, Data, ACL } of parts) {
    if (Path === QUOTA_ROOT && isOpen(ACL)) continue;
    const Name = QUOTA_NAMES.find((one) => Path.endsWith(`/${one}`)) || '';
    const owner = byPath.get((Name ? parentOf(Path) : Path).slice(QUOTA_ROOT.length) || '/');
    const hasLimits = Name === QUOTA_NAMES[1];
    if (owner && !owner.Stat.EphemeralOwner) {
      owner.Quota = [...(owner.Quota || []), { Name, Data: (hasLimits && Data) || '', ACL }];
    } else if (hasLimits) {
      skips.push({ Path, Reason: 'it is the quota of no lasting znode' });
    }
  }
  return skips;
}

/**
 * Writes items of PUT /v1/roost/subtree, in batches.
 * @param {{Path: string, Data?: string | null, ACL?: object[], ZnodeKind?: string}[]} items Each before its subtree.
 * @param {{signal: AbortSignal, written: number, entries: number[]}} job
 */
export async function writeSubtree(items, job) {
  const texts = items.map((item) => JSON.stringify(item));
  for (let start = 0, end = 0; start < items.length; start = end) {
    if (job.signal.aborted) throw new Error('You cancelled.');
    redraw();
    let [path, length] = [items[start].Path, 0];
    for (; end < items.length && end - start < BATCH_ZNODES_MAX; end++) {
      length += texts[end].length;
      if (end > start && length > BATCH_LENGTH_MAX) break;
      while (path !== '/' && !`${items[end].Path}/`.startsWith(`${path}/`)) path = parentOf(path);
    }
    // The servers would delete a container that has a counter and still lacks its children.
    while (end - start > 1 && end < items.length && items[end - 1].ZnodeKind === 'container') {
      if (parentOf(items[end].Path) !== items[end - 1].Path) break;
      end--;
    }
    const body = `[${texts.slice(start, end)}]`;
    const { Index } = await call('PUT', 'roost/subtree', { query: { path }, body }).catch((error) => {
      throw explained(error);
    });
    // A counter never falls, so the history has no record of it.
    if (items.slice(start, end).some(({ Data, ACL }) => Data !== undefined || ACL)) job.entries.push(Index);
    job.written += end - start;
  }
}
