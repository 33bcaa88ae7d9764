// Imports a file of keys or znodes. It deletes nothing, and each write is refused if its key or znode
// has changed since the preview.

import { h } from '../core/dom.js';
import { count, number, plain } from '../core/format.js';
import { readKeys, readZnodes } from '../data/archive.js';
import { inBatches, readFolder } from '../data/batches.js';
import { lineageOfKey } from '../data/keys.js';
import {
  inParallel,
  isOfServers,
  nextSequence,
  quotaFolderOf,
  readZnode,
  walkSubtree,
  writeSubtree,
} from '../data/subtree.js';
import { commonFolder } from '../data/tree.js';
import { QUOTA_NAMES, QUOTA_ROOT, accessChoices, isMasked, parentOf } from '../data/znodes.js';
import { znodeUser } from '../widgets/account.js';
import { ask } from '../widgets/dialog.js';
import { checkbox, field, notice, select } from '../widgets/widgets.js';
import { accessText, effectText, itemsView, notesOf, previewOf, refusalView, skipsView } from './preview.js';
import { undoButton } from './undo.js';

/**
 * @typedef {import('./preview.js').Item & {index: number, Reason?: string, Replaces?: object, Version?: number,
 *   isGuess?: boolean, isSafe?: boolean, otherwise?: Step}} Step With a reason it is left alone. One that `isSafe`
 *   overwrites no value. `otherwise` is such a step, for a znode whose value stays.
 */
/** @typedef {import('../data/znodes.js').Access} Access */
/**
 * @typedef {import('../data/archive.js').Znode & {isPlace?: boolean, isGuess?: boolean}} Wanted For a place, such as
 *   the root of an export, an existing znode keeps its kind, and its data and list unless the place has any.
 */
/** @typedef {{target: string, access: number, overwrites: boolean}} Options `access` 0 takes the file's lists. */
/** @typedef {{signal: AbortSignal, written: number, doubt: string, entries: number[]}} Job */
/**
 * @template Item
 * @typedef {object} Importer
 * @property {string} source Which files it reads.
 * @property {(file: Blob) => Promise<Item[]>} read
 * @property {(items: Item[], folder: string) => string} target A folder's own export goes back where it was.
 * @property {(items: Item[], options: Options, signal: AbortSignal) => Promise<Step[]>} plan Leaves out the equal.
 * @property {(steps: Step[], job: Job) => Promise<void>} write
 */

const TYPING_MILLISECONDS = 300;
/** With more topmost znodes than this, their parent's subtree is read instead of each. */
const ROOTS_MAX = 100;
/** ZooKeeper pads a number to ten digits. An ID or a time has no leading zero, and a longer one rarely has four. */
const SEQUENTIAL = /\D0\d{9}$|0000\d{6}$/;

/** @type {Importer<import('../data/archive.js').Key>} */
const keyImporter = {
  source: 'File of “Export” or of consul kv export',
  read: readKeys,
  target: (items, folder) => (items.every(({ Key }) => Key.startsWith(folder)) ? '' : folder),
  plan: async (items, { target }, signal) => {
    const prefix = target.trim().replace(/\/?$/, '/').replace(/^\/+/, '');
    const names = items.map(({ Key }) => prefix + Key);
    const common = commonFolder({ noun: 'key', lineage: lineageOfKey }, names);
    const places = [...new Set(names.map((key) => common || lineageOfKey(key)[1] || key))];
    const folders = await inParallel(places, signal, (place) => readFolder(place, signal));
    const present = new Map(folders.flatMap(({ entries }) => entries).map((entry) => [entry.Key, entry]));
    return items.flatMap(({ Value, Flags }, place) => {
      const step = { Action: 'create', Key: names[place], Value, Flags, index: 0 };
      const now = present.get(step.Key);
      if (!now) return step;
      if ((now.Value || '') === Value && now.Flags === Flags) return [];
      const Reason = now.Session && 'it is locked';
      return { ...step, Action: 'set', Current: now.Value, CurrentFlags: now.Flags, index: now.ModifyIndex, Reason };
    });
  },
  write: (steps, job) =>
    inBatches(job, 'written', steps, ({ Key = '', Value, Flags, index }) => [
      { Verb: 'cas', Key, Value, Flags, Index: index },
    ]),
};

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

/** @type {Importer<import('../data/archive.js').Znode>} */
const znodeImporter = {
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
};

/** @param {Step[]} due */
function znodeWarnings(due) {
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
  ].map((text) => text && notice('warning', text));
}

/**
 * @param {Step[]} steps
 * @param {Options} options
 */
function dueOf(steps, { overwrites }) {
  return steps.flatMap((one) => {
    return !one.Reason && (overwrites || one.isSafe || one.Action === 'create') ? one : one.otherwise || [];
  });
}

/**
 * @param {string} noun
 * @param {{steps: Step[], equal: number}} plan
 * @param {Options} options
 */
function planView(noun, { steps, equal }, options) {
  const due = dueOf(steps, options);
  const created = due.filter(({ Action }) => Action === 'create');
  const skips = steps.flatMap(({ Key, Path, Reason }) => (Reason ? { Key, Path, Reason } : []));
  const differing = steps.filter(({ Action, Reason, isSafe }) => Action === 'set' && !Reason && !isSafe).length;
  const adjusted = due.filter(({ isSafe }) => isSafe).length;
  const amounts = [created.length, due.length - created.length - adjusted, adjusted];
  const effect = effectText(noun, ['creates', 'overwrites', 'adjusts the counters or access of'], amounts);
  const overwrite = `Overwrite ${count(differing, noun)} with another value`;
  return [
    differing > 0 && checkbox(overwrite, options.overwrites, (isOn) => (options.overwrites = isOn)),
    h(
      'p',
      effect ? ['This ', h('b', effect), '. Programs may see the steps.'] : 'There is nothing to write.',
      equal > 0 && ` ${count(equal, `${noun} has`, `${noun}s have`)} the file’s value already.`,
    ),
    itemsView(due, due.length),
    skipsView('These are left alone:', skips),
    skipsView('These get the file’s data, but not its protection:', notesOf(due)),
    znodeWarnings(due),
  ];
}

/**
 * @param {Options} options
 * @param {() => void} look
 */
function accessField(options, look) {
  const labels = ['As in the file', ...accessChoices().map(({ label }) => label)];
  return select('Access to new znodes', labels, options.access, (index) => {
    options.access = index;
    look();
  });
}

/**
 * @param {import('../data/tree.js').Tree} tree
 * @param {string} folder
 */
export function askToImport({ noun }, folder) {
  /** @type {Importer<any>} */
  const importer = noun === 'key' ? keyImporter : znodeImporter;
  const options = { target: folder, access: 0, overwrites: false };
  let content = /** @type {Promise<any[]> | null} */ (null);
  let job = /** @type {Job | null} */ (null);
  let isTargetTyped = false;
  const preview = previewOf(async (signal) => {
    const items = await content;
    await new Promise((resolve) => setTimeout(resolve, TYPING_MILLISECONDS));
    if (!items || signal.aborted) return null;
    if (!items.length) throw new Error(`It has no ${noun}s.`);
    if (!isTargetTyped) options.target = importer.target(items, folder);
    const steps = await importer.plan(items, options, signal);
    return { steps, equal: Math.max(0, items.length - steps.length) };
  });
  const due = () => dueOf(preview.value ? preview.value.steps : [], options);
  const onchange = (/** @type {{target: HTMLInputElement}} */ { target: { files } }) => {
    content = files && files[0] ? importer.read(files[0]) : null;
    preview.look();
  };
  const oninput = () => {
    isTargetTyped = true;
    preview.look();
  };
  const form = () => [
    h('label.field', h('span', importer.source), h('input', { type: 'file', onchange })),
    h('div', { oninput }, field('Put it below', options, 'target', { placeholder: 'The top level' })),
    noun === 'znode' && accessField(options, preview.look),
  ];
  const state = () => {
    if (job) return h('p', { role: 'status' }, `Wrote ${number(job.written)} of ${number(due().length)}…`);
    if (preview.error) return refusalView('The file cannot be imported.', preview.error);
    return preview.value ? planView(noun, preview.value, options) : content && h('p.loading', 'Comparing…');
  };
  ask({
    title: `Import ${noun}s`,
    isWide: true,
    body: () => [h('div.fields', { inert: Boolean(job) }, form()), state()],
    verb: 'Import',
    isRefused: () => !due().length,
    closed: preview.cancel,
    act: async (signal) => {
      const steps = due();
      job = { signal, written: 0, doubt: '', entries: [] };
      try {
        await importer.write(steps, job);
        const done = `Imported ${count(steps.length, noun)}.`;
        return job.entries.length ? [done, ' ', undoButton(job.entries.join())] : done;
      } catch (error) {
        if (!signal.aborted) preview.look();
        const stopped = `Stopped after ${number(job.written)} of ${count(steps.length, noun)}.`;
        const reason = /** @type {Error} */ (error).message.replace(/\.?$/, '.');
        throw new Error([stopped, reason, job.doubt, 'Import it again to finish.'].filter(Boolean).join(' '));
      } finally {
        job = null;
      }
    },
  });
}
