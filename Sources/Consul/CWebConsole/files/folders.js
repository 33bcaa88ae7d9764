// What is done to a folder of keys or a subtree of znodes. Each change is one request, and so all or
// nothing, except the copy or rename of a folder that is too large for a transaction.

import { call, decoded, get, getPage, hasStatus, ifFound, send, server } from './api.js';
import { fromBase64, fromText, isUTF8 } from './bytes.js';
import { announce, ask } from './dialog.js';
import { h, redraw } from './dom.js';
import { count, name, number, plain, visible } from './format.js';
import { folderOf, needsTransaction, pathOfKey, transact } from './keys.js';
import { go, link, znodeLink } from './route.js';
import { deletionMessage, keyName } from './tree.js';
import { download } from './value.js';
import { field, nameList, notice } from './widgets.js';

/** @typedef {{Key: string, Value: string | null, Flags: string, ModifyIndex: number, Session?: string}} Stored */
/** @typedef {{source: Stored, Key: string, copy?: Stored}} Pair */
/** @typedef {{Verb: string, Key: string, Index: number, Value?: string | null, Flags?: string}} Operation */
/**
 * @typedef {{folder: string, target: string, isRename: boolean, signal: AbortSignal, total: number, copied: number,
 *   deleted: number, doubt: string}} Job A copy or a rename. `doubt` tells of a batch whose outcome is unknown.
 */

/** Names that are counted before a question. */
const COUNTED_MAX = 1000;
/** The server's limit. A copy takes one for each key, and a rename two. */
const OPERATIONS_MAX = 128;
/** The default of --txn-max-req-len. A lower one shows by status 413. */
const TRANSACTION_BYTES = 512 * 1024;
/** What the server's JSON has for a byte that is no UTF-8. */
const REPLACEMENT = '\ufffd';

/**
 * @param {string} prefix
 * @param {number} limit
 */
function listKeys(prefix, limit) {
  return getPage('roost/keys', { prefix, recurse: true, limit });
}

/**
 * Names what sessions hold below the prefix.
 * @param {'consul' | 'zookeeper'} protocol
 * @param {string} prefix
 */
async function heldNotice(protocol, prefix) {
  const [noun, harm] =
    protocol === 'consul'
      ? ['locked key', 'The holders lose their locks']
      : ['ephemeral znode', 'Their owners may go on as if they still held a lock or were registered'];
  try {
    const { Items, Next } = await getPage('roost/sessions/held', { protocol, prefix, limit: COUNTED_MAX });
    if (!Items.length) return Next && notice('warning', `There are too many ${noun}s to tell whether it has any.`);
    const amount = h('b', `It has ${Next ? 'at least ' : ''}${count(Items.length, noun)}. `);
    return notice('warning', amount, `${harm}, and no undo gives them back.`, nameList(Items.map(name)));
  } catch (error) {
    const reason = visible(/** @type {Error} */ (error).message);
    return notice('warning', `It may have ${noun}s. They could not be listed: `, reason);
  }
}

/** @param {string} folder */
export async function askToDeleteFolder(folder) {
  const [{ Items, Next }, held] = await Promise.all([listKeys(folder, COUNTED_MAX), heldNotice('consul', folder)]);
  const witness = Items.find(({ Key }) => !Key.includes(REPLACEMENT));
  ask({
    title: ['Delete all keys in ', name(folder), '?'],
    body: () => [
      h('p', `This deletes ${Next ? 'more than ' : ''}${count(Items.length, 'key')}, all at once:`),
      nameList(Items.map(({ Key }) => name(Key))),
      held,
    ],
    verb: 'Delete all',
    isDangerous: true,
    act: async () => {
      if (!needsTransaction(folder)) await call('DELETE', pathOfKey(folder), { query: { recurse: true } });
      else if (!(await transact([{ Verb: 'delete-tree', Key: folder }]))) throw new Error('The server refused.');
      go(link('keys', folderOf(folder.slice(0, -1))));
      return witness ? deletionMessage(folder, { key: witness.Key }, witness.ModifyIndex) : `Deleted ${plain(folder)}.`;
    },
  });
}

/**
 * @param {string} path
 * @param {import('./tree.js').Entry} entry
 */
async function subtreeView(path, { raw: { Stat } }) {
  const [{ Nodes, Next }, held] = await Promise.all([
    get('roost/znodes', { path, limit: COUNTED_MAX }),
    heldNotice('zookeeper', `${path}/`),
  ]);
  // That list does not go below a znode that is not open to everybody.
  const isPart = Next || Nodes.some((/** @type {any} */ { Hidden }) => Hidden);
  const amount = Math.max(Nodes.length, 1 + Stat.Children);
  const names = Nodes.map((/** @type {any} */ { Path }) => name(Path));
  return [
    h('p', `This deletes ${isPart ? 'at least ' : ''}${count(amount, 'znode')}, all at once:`),
    nameList(names, amount),
    held,
  ];
}

/**
 * @param {string} path
 * @param {import('./tree.js').Entry} entry
 * @param {string} parent
 */
export async function askToDeleteZnode(path, entry, parent) {
  const { Children, EphemeralOwner } = entry.raw.Stat;
  const body = Children
    ? await subtreeView(path, entry)
    : EphemeralOwner
      ? notice('warning', 'It is ephemeral. Its owner may go on as if it still held a lock, and no undo gives it back.')
      : h('p', 'You can undo this for as long as the history is kept.');
  ask({
    title: ['Delete ', name(path), '?'],
    body: () => body,
    verb: 'Delete',
    isDangerous: true,
    act: async () => {
      const query = Children ? { path, recurse: true } : { path, cas: entry.index };
      await ifFound(call('DELETE', 'roost/znode', { query })).catch((error) => {
        if (Children || !hasStatus(error, 409)) throw error;
        throw new Error('Not deleted: somebody has just changed this znode. Look at it again.');
      });
      go(znodeLink(parent));
      if (EphemeralOwner) return `Deleted ${plain(path)}.`;
      return deletionMessage(path, { znode: path, exact: true }, entry.index);
    },
  });
}

/**
 * The keys that the token may read, as they were at one moment.
 * @param {string} folder
 * @returns {Promise<{entries: Stored[], isFiltered: boolean}>}
 */
async function readFolder(folder) {
  // A folder whose name no URL can carry is read with the one around it.
  let around = folder;
  while (needsTransaction(around)) around = folderOf(around.slice(0, -1));
  const options = { query: { recurse: true, stale: server.isStale }, signal: new AbortController().signal };
  const response = await ifFound(send('GET', pathOfKey(around), options));
  if (!response) return { entries: [], isFiltered: false };
  /** @type {Stored[]} */
  const entries = await decoded(response);
  return {
    entries: around === folder ? entries : entries.filter(({ Key }) => Key.startsWith(folder)),
    isFiltered: response.headers.get('X-Consul-Results-Filtered-By-ACLs') === 'true',
  };
}

/** @param {string} folder */
export async function exportFolder(folder) {
  const { entries, isFiltered } = await readFolder(folder);
  const objects = entries.map(({ Key, Flags, Value }) => {
    return `\t{\n\t\t"key": ${JSON.stringify(Key)},\n\t\t"flags": ${Flags},\n\t\t"value": "${Value || ''}"\n\t}`;
  });
  const text = objects.length ? `[\n${objects.join(',\n')}\n]\n` : '[]\n';
  download(fromText(text), `${folder.slice(0, -1) || 'keys'}.json`);
  const notes = [
    `Exported ${count(entries.length, 'key')}.`,
    isFiltered && 'Those that your token may not read are left out.',
    entries.some(({ Key }) => Key.includes(REPLACEMENT)) && 'Names that are no UTF-8 have lost those bytes.',
  ];
  announce(notes.filter(Boolean).join(' '));
}

/**
 * Why these keys cannot be copied or renamed, if they cannot.
 * @param {string} folder
 * @param {Stored[]} entries
 * @param {boolean} isRename
 */
function obstacle(folder, entries, isRename) {
  const locked = entries.filter(({ Session }) => isRename && Session).map(({ Key }) => name(Key));
  if (!entries.length) return 'It has no keys.';
  if (!isUTF8(folder) || entries.some(({ Key }) => Key.includes(REPLACEMENT))) return 'It has names that are no UTF-8.';
  return locked.length > 0 && ['A rename would end the locks on these keys:', nameList(locked)];
}

/**
 * Pairs each key with its new name. An equal key there counts as its copy, so that a job that was
 * stopped can be repeated. Throws if another key is in the way.
 * @param {Job} job
 * @param {Stored[]} entries
 * @returns {Promise<Pair[]>}
 */
async function paired({ folder, target }, entries) {
  const present = new Map((await readFolder(target)).entries.map((entry) => [entry.Key, entry]));
  const pairs = entries.map((source) => {
    const Key = target + source.Key.slice(folder.length);
    return { source, Key, copy: present.get(Key) };
  });
  const taken = pairs.filter(({ source, Key, copy }) => {
    if (!copy) return false;
    return Key.startsWith(folder) || copy.Session || copy.Value !== source.Value || copy.Flags !== source.Flags;
  });
  if (!taken.length) return pairs;
  const others = taken.length > 1 ? ` (and ${count(taken.length - 1, 'other key')})` : '';
  throw new Error(`${plain(taken[0].Key)} exists already${others}. Delete what is in the way, or choose another name.`);
}

/** @param {Pair} pair Creates the copy, or checks that it is still there. */
function copying({ source: { Value, Flags }, Key, copy }) {
  return copy ? { Verb: 'check-index', Key, Index: copy.ModifyIndex } : { Verb: 'cas', Key, Value, Flags, Index: 0 };
}

/** @param {Pair} pair */
function moving(pair) {
  return [copying(pair), { Verb: 'delete-cas', Key: pair.source.Key, Index: pair.source.ModifyIndex }];
}

/**
 * How many of the first pairs fit into one transaction; one at least.
 * @param {Pair[]} pairs
 * @param {(pair: Pair) => Operation[]} operationsOf
 * @param {number} bytesMax
 */
function batchLength(pairs, operationsOf, bytesMax) {
  let [operations, bytes] = [0, 0];
  const excess = pairs.findIndex((pair) => {
    const more = operationsOf(pair);
    operations += more.length;
    bytes += fromText(JSON.stringify(more.map((KV) => ({ KV })))).length;
    return operations > OPERATIONS_MAX || bytes > bytesMax;
  });
  return excess < 0 ? pairs.length : Math.max(excess, 1);
}

/**
 * Whether its conditions held. A value that is too large for any transaction is written by itself.
 * @param {Operation[]} operations
 */
async function commit(operations) {
  try {
    return Boolean(await transact(operations));
  } catch (error) {
    const [{ Key, Value, Flags }] = operations;
    if (!hasStatus(error, 413) || operations.length > 1 || needsTransaction(Key)) throw error;
    return call('PUT', pathOfKey(Key), { query: { cas: 0, flags: Flags }, body: fromBase64(Value || '') });
  }
}

/**
 * @param {Job} job
 * @param {'copied' | 'deleted'} counter
 * @param {Pair[]} pairs
 * @param {(pair: Pair) => Operation[]} operationsOf
 */
async function inBatches(job, counter, pairs, operationsOf) {
  let bytesMax = TRANSACTION_BYTES;
  for (let rest = pairs; rest.length; ) {
    if (job.signal.aborted) throw new Error('You cancelled.');
    redraw();
    const batch = rest.slice(0, batchLength(rest, operationsOf, bytesMax));
    let isDone;
    try {
      isDone = await commit(batch.flatMap(operationsOf));
    } catch (error) {
      if (hasStatus(error, 413) && batch.length > 1) {
        bytesMax /= 2;
        continue;
      }
      const isRefusal = hasStatus(error, 400, 403, 409, 413, 429);
      if (!isRefusal) job.doubt = `${count(batch.length, 'more key')} may have been ${counter}.`;
      throw error;
    }
    if (!isDone) throw new Error('Somebody has just changed one of the keys.');
    job[counter] += batch.length;
    rest = rest.slice(batch.length);
  }
}

/** @param {Job} job */
function progress({ folder, target, isRename, total, copied, deleted }) {
  const copies = `${plain(target)} has ${number(copied)} of ${count(total, 'key')}`;
  return isRename ? `${copies}, and ${plain(folder)} still has ${number(total - deleted)}.` : `${copies}.`;
}

/**
 * No key is deleted before all are copied, nor without a check that it and its copy are unchanged.
 * @param {Job} job
 * @param {Pair[]} pairs
 */
async function copyInBatches(job, pairs) {
  if (pairs.some(({ Key }) => Key.startsWith(job.folder))) {
    throw new Error(`Nothing was changed: choose a name that puts no key inside ${plain(job.folder)}.`);
  }
  const missing = pairs.filter(({ copy }) => !copy);
  Object.assign(job, { total: pairs.length, copied: pairs.length - missing.length });
  try {
    await inBatches(job, 'copied', missing, (pair) => [copying(pair)]);
    if (!job.isRename) return;
    const sources = pairs.map(({ source }) => source);
    const copied = await paired(job, sources);
    job.copied = copied.filter(({ copy }) => copy).length;
    if (job.copied < job.total) throw new Error('Somebody has just deleted some of the copies.');
    await inBatches(job, 'deleted', copied, moving);
  } catch (error) {
    const reason = /** @type {Error} */ (error).message.replace(/\.?$/, '.');
    const advice = `To finish, ${job.isRename ? 'rename' : 'copy'} it again to the same folder.`;
    throw new Error(['Stopped.', reason, progress(job), job.doubt, advice].filter(Boolean).join(' '));
  }
}

/**
 * False if it is too large for one transaction.
 * @param {Job} job
 * @param {Pair[]} pairs
 */
async function copyAtOnce({ isRename }, pairs) {
  const operations = isRename ? pairs.flatMap(moving) : pairs.map(copying);
  if (operations.length > OPERATIONS_MAX) return false;
  try {
    if (await transact(operations)) return true;
  } catch (error) {
    if (hasStatus(error, 413)) return false;
    throw error;
  }
  throw new Error('Nothing was changed: somebody has just changed one of the keys. Try again.');
}

/**
 * @param {string} amount
 * @param {boolean} isRename
 */
function batchesNotice(amount, isRename) {
  return notice(
    'warning',
    h('b', 'This is not atomic. '),
    `The folder has ${amount} and is too large for one transaction, so it is copied in batches, with the flags. `,
    isRename && 'Then the old keys are deleted, unless they have changed. ',
    'Programs see the steps. No key is overwritten. Keep this tab open; if it stops, repeat it to finish.',
  );
}

/** @param {Job} job */
async function outcome({ folder, target, isRename, total }) {
  const done = `${isRename ? 'Moved' : 'Copied'} ${count(total, 'key')} to ${plain(target)}.`;
  const left = isRename && !target.startsWith(folder) && (await listKeys(folder, 1).catch(() => null));
  return left && left.Items.length ? [`${done} There are new keys in ${plain(folder)}.`] : done;
}

/**
 * @param {string} folder
 * @param {boolean} isRename
 */
export async function askToCopyFolder(folder, isRename) {
  const { Items, Next } = await listKeys(folder, COUNTED_MAX);
  const verb = isRename ? 'Rename' : 'Copy';
  const state = { target: folder };
  const base64Bytes = Items.reduce((sum, { Size }) => sum + (Size * 4) / 3, 0);
  let amount = `${Next ? 'more than ' : ''}${count(Items.length, 'key')}`;
  let isLarge = Items.length * (isRename ? 2 : 1) > OPERATIONS_MAX || base64Bytes > TRANSACTION_BYTES;
  let refusal = obstacle(folder, Items, isRename);
  /** @type {Job | null} */
  let running = null;
  ask({
    title: [`${verb} `, name(folder)],
    body: () =>
      refusal
        ? notice('warning', refusal)
        : [
            field('New folder', state, 'target', { required: true }),
            isLarge
              ? batchesNotice(amount, isRename)
              : h('p.muted', `${amount} with their flags, all at once. No key is overwritten.`),
            running && h('p', { role: 'status' }, running.total ? visible(progress(running)) : 'Reading the keys…'),
          ],
    verb,
    isRefused: () => Boolean(refusal),
    act: async (signal) => {
      const target = keyName(state.target).replace(/\/?$/, '/');
      if (target === folder) throw new Error('Choose another name.');
      const job = { folder, target, isRename, signal, total: 0, copied: 0, deleted: 0, doubt: '' };
      try {
        if (isLarge) running = job;
        redraw();
        const { entries, isFiltered } = await readFolder(folder);
        refusal = isFiltered ? 'It has keys that your token may not read.' : obstacle(folder, entries, isRename);
        if (refusal) throw new Error('Nothing was changed.');
        amount = count(entries.length, 'key');
        const pairs = await paired(job, entries).catch((error) => {
          throw new Error(`Nothing was changed: ${error.message}`);
        });
        if (isLarge) await copyInBatches(job, pairs);
        else if (!(await copyAtOnce(job, pairs))) {
          isLarge = true;
          throw new Error(`Nothing was changed. Press ${verb} again to do it in batches.`);
        }
        const message = await outcome({ ...job, total: pairs.length });
        go(link('keys', target));
        return message;
      } finally {
        running = null;
      }
    },
  });
}
