// What is done to a folder of keys or a subtree of znodes. Each change is one request, and so all or nothing.

import { call, decoded, get, getPage, hasStatus, ifFound, send, server } from './api.js';
import { fromText, isUTF8 } from './bytes.js';
import { announce, ask } from './dialog.js';
import { h } from './dom.js';
import { count, name, plain, shellWord, visible } from './format.js';
import { folderOf, needsTransaction, pathOfKey, transact } from './keys.js';
import { go, link, znodeLink } from './route.js';
import { deletionMessage, keyName } from './tree.js';
import { download } from './value.js';
import { field, nameList, notice } from './widgets.js';

/** @typedef {{Key: string, Value: string | null, Flags: string, ModifyIndex: number, Session?: string}} Stored */

/** Names that are counted before a deletion. */
const COUNTED_MAX = 1000;
/** The server's limit. A copy takes one for each key, and a rename two. */
const OPERATIONS_MAX = 128;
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
  const keysMax = OPERATIONS_MAX / (isRename ? 2 : 1);
  const locked = entries.filter(({ Session }) => isRename && Session).map(({ Key }) => name(Key));
  if (!entries.length) return 'It has no keys.';
  if (entries.length > keysMax) {
    return [
      `It has more than ${keysMax} keys, which one transaction cannot ${isRename ? 'rename' : 'copy'}. Run `,
      h('code', `roost kv export ${shellWord(folder)}`),
      ', change the names in its output, and give that to ',
      h('code', 'roost kv import'),
      '.',
    ];
  }
  if (!isUTF8(folder) || entries.some(({ Key }) => Key.includes(REPLACEMENT))) return 'It has names that are no UTF-8.';
  return locked.length > 0 && ['A rename would end the locks on these keys:', nameList(locked)];
}

/**
 * @param {string} folder
 * @param {string} target
 * @param {Stored[]} entries
 * @param {boolean} isRename
 */
async function copy(folder, target, entries, isRename) {
  const copies = entries.map(({ Key, Value, Flags }) => {
    return { Verb: 'cas', Key: target + Key.slice(folder.length), Value, Flags, Index: 0 };
  });
  const deletions = entries.map(({ Key, ModifyIndex }) => ({ Verb: 'delete-cas', Key, Index: ModifyIndex }));
  const results = await transact([...copies, ...(isRename ? deletions : [])]).catch((error) => {
    if (!hasStatus(error, 413)) throw error;
    throw new Error('Nothing was changed: the values are too large for one transaction.');
  });
  if (results) return;
  const race = isRename ? `, or somebody has just changed one in ${plain(folder)}` : '';
  throw new Error(`Nothing was changed: one of the keys exists in ${plain(target)} already${race}.`);
}

/**
 * @param {string} folder
 * @param {boolean} isRename
 */
export async function askToCopyFolder(folder, isRename) {
  const { Items } = await listKeys(folder, OPERATIONS_MAX + 1);
  const verb = isRename ? 'Rename' : 'Copy';
  const state = { target: folder };
  let refusal = obstacle(folder, Items, isRename);
  ask({
    title: [`${verb} `, name(folder)],
    body: () =>
      refusal
        ? notice('warning', refusal)
        : [
            field('New folder', state, 'target', { required: true }),
            h('p.muted', `${count(Items.length, 'key')} with their flags, all at once. No key is overwritten.`),
          ],
    verb,
    isRefused: () => Boolean(refusal),
    act: async () => {
      const target = keyName(state.target).replace(/\/?$/, '/');
      if (target === folder) throw new Error('Choose another name.');
      const { entries, isFiltered } = await readFolder(folder);
      refusal = isFiltered ? 'It has keys that your token may not read.' : obstacle(folder, entries, isRename);
      if (refusal) throw new Error('Nothing was changed.');
      await copy(folder, target, entries, isRename);
      go(link('keys', target));
      return `${isRename ? 'Moved' : 'Copied'} ${count(entries.length, 'key')} to ${plain(target)}.`;
    },
  });
}
