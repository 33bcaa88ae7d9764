// What the import of a file of znodes writes: data, access lists, counters and quotas.

import { number, plain } from '../core/format.js';
import { readZnodes } from '../data/archive.js';
import {
  inParallel,
  isOfServers,
  nextSequence,
  quotaFolderOf,
  readZnode,
  walkSubtree,
  writeSubtree,
} from '../data/subtree.js';
import { QUOTA_NAMES, QUOTA_ROOT, accessChoices, isMasked, parentOf } from '../data/znodes.js';
import { znodeUser } from '../widgets/account.js';
import { accessText } from './preview.js';

/** @typedef {import('./import.js').Step} Step */
/** @typedef {import('../data/znodes.js').Access} Access */
/**
 * @typedef {import('../data/archive.js').Znode & {isPlace?: boolean, isGuess?: boolean}} Wanted For a place, such as
 *   the root of an export, an existing znode keeps its kind, and its data and list unless the place has any.
 */

/** With more topmost znodes than this, their parent's subtree is read instead of each. */
const ROOTS_MAX = 100;
/** ZooKeeper pads a number to ten digits. An ID or a time has no leading zero, and a longer one rarely has four. */
const SEQUENTIAL = /\D0\d{9}$|0000\d{6}$/;

/** @param {import('../data/znodes.js').Access[]} list */
const listText = (list) => JSON.stringify(list.map(accessText).sort());

/**
 * Why a znode that exists cannot become what the file has. Curator recreates deleted parents as containers.
 * @param {any} znode
 * @param {string | undefined} kind The file's.
 * @param {boolean} isWritten
 */
function obstacle({ Stat, ZnodeKind, Allowed }, kind, isWritten) {
  if (Stat.EphemeralOwner) return 'it is ephemeral';
  if (['container', 'ttl'].includes(ZnodeKind) && ZnodeKind !== kind) {
    return `it is a ${ZnodeKind} znode, which the servers delete; rewind or delete it first`;
  }
  return isWritten && !Allowed.includes('w') ? 'you may not write it' : '';
}

/**
 * Whether `other` is sure to grant all that the list does.
 * @param {Access[]} list
 * @param {Access[]} other
 */
function grantsNothingBeyond(list, other) {
  return list.every(({ Scheme, ID, Permissions }) => {
    const covering = other.filter((one) => one.Scheme === 'world' || (one.Scheme === Scheme && one.ID === ID));
    const granted = covering.map((one) => (isMasked(one) ? '' : one.Permissions)).join('');
    return [...Permissions].every((letter) => granted.includes(letter));
  });
}

/**
 * The file's znodes at their new paths, each before its subtree, and then those of their quotas.
 * @param {import('../data/archive.js').Znode[]} items
 * @param {string} folder
 * @returns {Wanted[]}
 */
function wantedZnodes(items, folder) {
  const moved = (/** @type {string} */ path) => (path === '/' ? folder : folder.replace(/\/$/, '') + path);
  /** @type {Map<string, Wanted>} */
  const wanted = new Map();
  for (const one of items) wanted.set(moved(one.Path), { ...one, Path: moved(one.Path), isPlace: one.Path === '/' });
  for (const { Path, isPlace } of [...wanted.values()]) {
    if (isPlace || !SEQUENTIAL.test(Path)) continue;
    const parent = wanted.get(parentOf(Path)) || { Path: folder, Data: '', ACL: [], isPlace: true };
    if (parent.Sequence !== undefined && !parent.isGuess) continue;
    const Sequence = Math.max(parent.Sequence || 0, Number(Path.slice(-10)) + 1);
    wanted.set(parent.Path, { ...parent, Sequence, isGuess: true });
  }
  const order = (/** @type {Wanted} */ { Path }) => Path.split('/').join('\0');
  const znodes = [...wanted.values()].sort((one, other) => (order(one) < order(other) ? -1 : 1));
  const quotas = znodes.flatMap(({ Path, Quota = [] }) =>
    Quota.map(({ Name, Data, ACL }) => {
      return { Path: quotaFolderOf(Path) + (Name && `/${Name}`), Data, ACL, isPlace: Name !== QUOTA_NAMES[1] };
    }),
  );
  return [...znodes, ...quotas];
}

/**
 * The znodes that exist at these paths. False stands for one that the reader may not see.
 * @param {Wanted[]} wanted Parents first.
 * @param {string} folder
 * @param {AbortSignal} signal
 */
async function presentZnodes(wanted, folder, signal) {
  /** @type {Map<string, any>} */
  const present = new Map(wanted.map(({ Path }) => [Path, null]));
  const bases = [folder, quotaFolderOf(folder)];
  const roots = [...present.keys()].filter((path) => {
    return !bases.includes(path) && (bases.includes(parentOf(path)) || !present.has(parentOf(path)));
  });
  for (const path of bases) if (present.has(path)) present.set(path, await readZnode(path, signal));
  await inParallel(roots.length > ROOTS_MAX ? bases : roots, signal, (path) =>
    walkSubtree({ path }, signal, (znode) => {
      if (!znode.Stat || present.has(znode.Path)) present.set(znode.Path, znode.Stat ? znode : false);
    }),
  );
  for (const path of present.keys()) if (present.get(parentOf(path)) === false) present.set(path, false);
  return present;
}

/**
 * The steps that create a znode and its missing parents. These get the list of the znode above them.
 * @param {Wanted} znode
 * @param {Access[] | null} chosen The list for new znodes, unless it is the file's.
 * @param {Map<string, any>} known The znodes that exist or are planned.
 * @param {AbortSignal} signal
 * @returns {Promise<Step[]>}
 */
async function creations({ Path, Data: Value, ACL: own, ZnodeKind, TTLMilliseconds, ...more }, chosen, known, signal) {
  const missing = [];
  let above = parentOf(Path);
  for (; ; above = parentOf(above)) {
    if (known.get(above) === undefined) known.set(above, await readZnode(above, signal));
    if (known.get(above) !== null) break;
    missing.unshift(above);
  }
  const inherited = chosen || known.get(above).ACL || [];
  if ((missing.length || !own.length) && (!inherited.length || inherited.some(isMasked))) {
    const first = plain(missing[0] || Path);
    throw new Error(`You may not see the access list that ${first} would inherit. Create it, or choose other access.`);
  }
  const ACL = chosen || (own.length ? own : inherited);
  if (ACL.some(isMasked)) throw new Error(`${plain(Path)} was exported without its hashes. Choose other access.`);
  const counters = { Version: more.Version || undefined, Sequence: more.Sequence || undefined, isGuess: more.isGuess };
  const steps = [
    ...missing.map((path) => ({ Action: 'create', Path: path, Value: '', ACL: inherited, index: 0 })),
    { Action: 'create', Path, Value, ACL, ZnodeKind, TTLMilliseconds, ...counters, index: 0 },
  ];
  for (const step of steps) known.set(step.Path, step);
  return steps;
}

/**
 * The step for a znode that exists. It lowers no version or counter, and takes the file's list only if that is the
 * narrower one.
 * @param {Wanted} znode
 * @param {any} now
 * @param {boolean} takesList
 * @returns {Step[]}
 */
function update({ Path, Data, ACL, Version = 0, Sequence = 0, ZnodeKind, isPlace, isGuess }, now, takesList) {
  const Value = isPlace && !Data ? now.Data : Data;
  const isOther = (now.Data || '') !== (Value || '');
  const isSameList = !ACL.length || listText(now.ACL) === listText(ACL);
  const isNarrower = !isSameList && !ACL.some(isMasked) && grantsNothingBeyond(ACL, now.ACL);
  const narrows = isNarrower && takesList && now.Allowed.includes('a');
  const Note = isSameList || narrows ? '' : 'it keeps its own access list';
  const isNewer = now.Stat.Version >= 0 && Version > now.Stat.Version;
  const exposes = !isSameList && !narrows && !grantsNothingBeyond(now.ACL, ACL);
  const isBehind = Version < 0 && (now.Stat.Version >= 0 || now.Stat.Version < Version);
  const hindrance =
    obstacle(now, isPlace ? now.ZnodeKind : ZnodeKind, isOther || isNewer) ||
    (exposes && takesList && 'its access list grants what the file’s does not; change that list first') ||
    (isBehind && 'the file’s version has overflowed, and only a new znode can get it');
  const { CreateIndex, ModifyIndex, ACLVersion, EphemeralOwner } = now.Stat;
  const raises = Sequence > nextSequence(now.Stat);
  const base = {
    ...{ Action: 'set', Path, index: 0, Replaces: { CreateIndex, ModifyIndex, ACLVersion } },
    ...(narrows && { ACL, CurrentACL: now.ACL }),
    ...(raises && { Sequence, CurrentSequence: nextSequence(now.Stat), isGuess }),
  };
  const otherwise = (narrows || raises) && !EphemeralOwner ? { ...base, isSafe: true } : undefined;
  if (!isOther && !isNewer) {
    const Reason = hindrance || Note;
    return Reason ? [{ ...base, Reason, otherwise }] : otherwise ? [otherwise] : [];
  }
  // A write of both the data and the list also sets the kind.
  const kind = narrows && { ZnodeKind: now.ZnodeKind, TTLMilliseconds: now.TTLMilliseconds };
  const data = { Value: isOther ? Value : now.Data, Current: now.Data, Version: isNewer ? Version : undefined };
  const Reason = hindrance || undefined;
  return [{ ...base, ...kind, ...data, Reason, Note: exposes ? Note : '', isSafe: !isOther, otherwise }];
}

/**
 * Leaves out each new quota that would lie inside or around one that is not in the file. A znode counts only for the
 * nearest quota, so the inner subtree would escape the outer limits.
 * @param {Step[]} steps
 * @param {Wanted[]} wanted
 * @param {AbortSignal} signal
 */
async function skipNestedQuotas(steps, wanted, signal) {
  const limits = `/${QUOTA_NAMES[1]}`;
  const imported = new Set(wanted.map(({ Path }) => Path));
  const created = new Map(steps.flatMap((one) => (one.Action === 'create' ? [[one.Path || '', one]] : [])));
  for (const path of created.keys()) {
    if (!isOfServers(path) || !path.endsWith(limits)) continue;
    const folder = parentOf(path);
    let isNested = false;
    for (let above = parentOf(folder); above.length > QUOTA_ROOT.length; above = parentOf(above)) {
      if (created.has(above) || imported.has(above + limits)) continue;
      if ((await readZnode(above + limits, signal)) !== null) isNested = true;
    }
    if (!created.has(folder)) {
      await walkSubtree({ path: folder, values: 'false' }, signal, ({ Path, Stat }) => {
        if ((Path.endsWith(limits) || !Stat) && !imported.has(Path)) isNested = true;
      });
    }
    for (const step of isNested ? QUOTA_NAMES.slice(1).map((part) => created.get(`${folder}/${part}`)) : []) {
      if (step) step.Reason = 'this quota would be nested with another one';
    }
  }
}

/** @param {Step[]} due */
function warnings(due) {
  const created = due.filter(({ Action }) => Action === 'create');
  const guess = due.find(({ isGuess }) => isGuess);
  const parents = new Set(created.map(({ Path = '' }) => parentOf(Path)));
  const admits = (/** @type {import('../data/znodes.js').Access} */ { Scheme, ID, Permissions }) =>
    Permissions.includes('c') && (['world', 'auth'].includes(Scheme) || ID.startsWith(`${znodeUser()}:`));
  const shut = due.find(({ Path = '', ACL }) => ACL && parents.has(Path) && !ACL.some(admits));
  return [
    shut && `The access list of ${plain(shut.Path || '')} may keep you from creating its children.`,
    guess &&
      `Children of ${plain(guess.Path || '')} look sequential, but the file lacks its counter. Numbers go on from ` +
        `${number(guess.Sequence || 0)}, and may repeat those of children that were deleted.`,
    created.some(({ Path = '' }) => SEQUENTIAL.test(Path)) &&
      'Stop the producers of these queues until the import ends. New sequential znodes then follow the imported ones.',
  ].flatMap((text) => text || []);
}

/** @type {import('./import.js').Importer<import('../data/archive.js').Znode>} */
export const importer = {
  source: 'File of “Export” or of ZooNavigator',
  read: readZnodes,
  target: (items, folder) => {
    const roots = items.filter(({ Path }) => parentOf(Path) === '/');
    if (roots.some(({ Path }) => Path === '/')) return folder;
    return roots.length === 1 && folder.endsWith(roots[0].Path) ? parentOf(folder) : folder;
  },
  plan: async (items, { target, access }, signal) => {
    const folder = target.trim().replace(/\/+$/, '').replace(/^\/*/, '/');
    const chosen = access ? accessChoices()[access - 1].list : null;
    const wanted = wantedZnodes(items, folder);
    const known = await presentZnodes(wanted, folder, signal);
    const ofServers = new Set(items.map(({ Path }) => folder.replace(/\/$/, '') + Path).filter(isOfServers));
    /** @type {Step[]} */
    const steps = [];
    for (const znode of wanted) {
      const now = known.get(znode.Path);
      if (now === false || ofServers.has(znode.Path) || isOfServers(folder)) {
        const Reason = now === false ? 'you may not read it' : 'the servers keep /zookeeper';
        steps.push({ Action: 'set', Path: znode.Path, index: 0, Reason });
      } else {
        steps.push(...(now ? update(znode, now, !chosen) : await creations(znode, chosen, known, signal)));
      }
    }
    await skipNestedQuotas(steps, wanted, signal);
    return steps;
  },
  write: (steps, job) => {
    const items = steps.map(({ Path = '', Value: Data, ACL, ZnodeKind, TTLMilliseconds, ...rest }) => {
      const { Version, Sequence, Replaces } = rest;
      return { Path, Data, ACL, ZnodeKind, TTLMilliseconds, Version, Sequence, Replaces };
    });
    return writeSubtree(items, job);
  },
  warnings,
};
