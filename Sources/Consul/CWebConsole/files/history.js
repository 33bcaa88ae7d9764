// Who changed a key or a znode and when, the differences, and the way back.

import { emptyList, may, mayWriteKeys } from './account.js';
import { get, getPage, stored } from './api.js';
import { ask } from './dialog.js';
import { diffView } from './diff.js';
import { h } from './dom.js';
import { count, name, number, time } from './format.js';
import { use } from './live.js';
import { currentRoute, link } from './route.js';
import { askToUndo } from './undo.js';
import { button, empty, loaded, notice, pager, table } from './widgets.js';

/** @typedef {import('./tree.js').Tree} Tree */
/** @typedef {import('./tree.js').Content} Content */
/** @typedef {import('./tree.js').Entry} Entry */

/**
 * @typedef {{Value?: string | null, Flags?: string}} Version
 * @typedef {{Address?: string, Accessor?: string, Session?: string, Identities?: string[]}} Who
 * @typedef {Version & {Index: number, Ordinal: number, Time: string, Action: string, PreviousIndex: number,
 *   Key?: string, Path?: string, Session?: string, Who?: Who, Previous?: Version,
 *   Stat?: {ModifyIndex: number}}} Change
 */

const CHANGES_PER_PAGE = 15;
/** Changes of one entry that are counted. The preview of its undo has the full number. */
const COUNTED_MAX = 1000;
const ENTRIES_REMEMBERED = 100;
const ANONYMOUS = '00000000-0000-0000-0000-000000000002';

/**
 * A page of the history. A restore of a snapshot is no item, and is put among them by its index.
 * @param {import('./api.js').Query & {limit: number}} query
 * @param {AbortSignal} signal
 * @returns {Promise<{changes: Change[], next: string | null, gaps: number[]}>}
 */
async function readChanges(query, signal) {
  const { Items, Next, NotKept, Restores } = await getPage('roost/history', query, signal, 'before');
  /** @type {number[]} */
  const restores = Restores || [];
  const marks = restores.map((Index) => ({ Index, Ordinal: 0, Time: '', Action: 'restore', PreviousIndex: 0 }));
  return {
    changes: [...Items, ...marks].sort((one, other) => other.Index - one.Index),
    next: Next,
    gaps: NotKept.filter((/** @type {number} */ index) => !restores.includes(index)),
  };
}

/**
 * With `older`, the change before the page's last, whose value that one replaced.
 * @param {import('./api.js').Query} selector
 */
function useChanges(selector) {
  const query = { ...selector, before: currentRoute().query.before, limit: CHANGES_PER_PAGE };
  return use(`history ${JSON.stringify(query)}`, async (signal) => {
    const page = await readChanges(query, signal);
    const rest = page.next && (await readChanges({ ...query, before: page.next, limit: 1 }, signal));
    return { ...page, older: rest && rest.changes[0] };
  });
}

/** @param {string | null} next */
function noChanges(next) {
  if (next) return empty('No changes in this stretch of the history', 'The next page looks further back.');
  return emptyList('No recent changes', 'Changes are kept for a day, unless --history-seconds says otherwise.');
}

/** @param {number[]} indexes */
function gapNotice(indexes) {
  const text = `A change at index ${indexes.map(number).join(' and ')} was too large to be kept, and may belong here.`;
  return indexes.length > 0 && notice('warning', text);
}

/**
 * The value that a change replaced. The next older change need not be that version's: one may be
 * missing, or hidden from the reader.
 * @param {Change} change
 * @param {Change | undefined} older
 */
function replaced({ Previous, PreviousIndex }, older) {
  if (Previous) return contentOf(Previous);
  if (!PreviousIndex || !older || ['delete', 'restore'].includes(older.Action)) return null;
  return (older.Stat ? older.Stat.ModifyIndex : older.Index) === PreviousIndex ? contentOf(older) : null;
}

/** @param {Change} change */
function deed({ Action, PreviousIndex }) {
  if (Action === 'delete') return h('span.tag.critical', 'deleted');
  if (Action === 'restore') return h('span.tag', 'restored from a snapshot');
  if (Action === 'acl') return h('span.tag', 'access list changed');
  return Action === 'create' || !PreviousIndex ? h('span.tag.passing', 'created') : h('span.tag.accent', 'changed');
}

/**
 * By its description, if the reader may see that.
 * @param {string} accessor
 */
function tokenName(accessor) {
  if (accessor === ANONYMOUS) return 'token anonymous';
  const { value } = may('acl', 'read', '')
    ? use(`costly token ${accessor}`, (signal) => get(`acl/token/${accessor}`, {}, signal).catch(() => null))
    : { value: null };
  return ['token ', value && value.Description ? name(value.Description) : accessor.split('-')[0]];
}

/** @param {Who | undefined} who Absent if the token may not know. */
export function author(who) {
  if (!who) return null;
  const { Address, Accessor, Session, Identities = [] } = who;
  const parts = [
    ...Identities.map(name),
    Accessor && h('a', { href: link('access', `tokens/${Accessor}`) }, tokenName(Accessor)),
    Session && h('a', { href: link('sessions', Session) }, `session ${Session}`),
    Address && name(Address),
  ].filter(Boolean);
  return h('span.author', parts.length ? parts.map((part, index) => [index > 0 && ' · ', part]) : 'unknown');
}

/**
 * @param {Version} version
 * @returns {Content}
 */
function contentOf({ Value, Flags }) {
  return { value: Value || '', flags: Flags, isNull: Value === null };
}

/**
 * @param {Entry} base
 * @param {Content} content
 */
function flagsNotice(base, content) {
  if (base.flags === content.flags) return null;
  const text = `Flags change from ${base.flags} to ${content.flags}.`;
  if (!base.raw.Session) return h('p', text);
  return notice('warning', text, ' Programs know a lock by its flags, and may refuse to release or take this one.');
}

/**
 * The question shows what is replaced, and the write is refused if that has changed meanwhile.
 * @param {Tree} tree
 * @param {string} path
 * @param {Content} content
 * @param {Entry | null} current
 */
function askToRestore(tree, path, content, current) {
  const creation = { earlier: current };
  let base = current;
  ask({
    title: ['Restore this version of ', name(path), '?'],
    isWide: true,
    body: () => [
      h(
        'p',
        base
          ? 'It is written as a new version, with this difference from the present one.'
          : `The ${tree.noun} is created again.`,
      ),
      diffView(base ? base.value : '', content.value),
      base && flagsNotice(base, content),
      base ? tree.caution(base) : tree.creationFields(creation),
    ],
    verb: 'Restore',
    act: async () => {
      if (await tree.write(path, content, base, creation)) return 'Restored.';
      base = await tree.read(path);
      if (base) creation.earlier = base;
      if (base && base.value === content.value && base.flags === content.flags) return 'Restored.';
      throw new Error(`Not restored: somebody has just changed this ${tree.noun}. Look at the difference again.`);
    },
  });
}

/** The changes that the reader has opened or closed. @type {Map<string, boolean>} */
const unfolded = new Map();

/**
 * @param {Change} change
 * @param {Content | null} before
 * @param {Change | undefined} older
 */
function details(change, before, older) {
  const after = contentOf(change);
  if (change.Action === 'acl') return h('p.muted', 'The data stayed the same.');
  if (!before && change.PreviousIndex) {
    return [h('p.muted', 'The value before this one is not kept.'), after.value && diffView('', after.value)];
  }
  const isSet = change.Action === 'set';
  return [
    isSet && before && before.flags !== after.flags && h('p', `Flags: from ${before.flags} to ${after.flags}`),
    isSet &&
      older &&
      older.Action !== 'restore' &&
      older.Session !== change.Session &&
      h('p', change.Session ? 'It was locked.' : 'Its lock was released.'),
    before || after.value ? diffView(before ? before.value : '', after.value) : h('p.muted', 'The value is empty.'),
  ];
}

/** @param {Change} change */
function restoreRow(change) {
  const place = h('span.muted.grow.right', `index ${number(change.Index)}`);
  return h('li.line', { key: change.Index }, deed(change), h('span.muted', 'It replaced all keys and znodes.'), place);
}

/**
 * @param {Tree} tree
 * @param {string} path
 * @param {Entry | null} current
 * @param {boolean} mayWrite
 */
export function historyView(tree, path, current, mayWrite) {
  /**
   * @param {string} label
   * @param {Content} content
   */
  const restore = (label, content) => mayWrite && button(label, () => askToRestore(tree, path, content, current));
  return loaded(useChanges(tree.selector(path)), ({ changes, older: last, next, gaps }) => [
    gapNotice(gaps),
    !changes.length && noChanges(next),
    h(
      'ol.history',
      changes.map((change, index) => {
        if (change.Action === 'restore') return restoreRow(change);
        const key = `${tree.link(path)} ${change.Index}.${change.Ordinal}`;
        const older = changes[index + 1] || last || undefined;
        const written = [...changes.slice(index + 1), last].find(
          (one) => one && (one.Action !== 'acl' || 'Value' in one),
        );
        const before = replaced(change, written || undefined);
        if (!unfolded.has(key)) unfolded.set(key, index < 3);
        const isOpen = unfolded.get(key);
        const isCurrent = current && change === changes.find(({ Index }) => Index === current.index);
        const isOldest = !older || older.Action === 'restore';
        const isLostOtherwise = before && change.Action !== 'acl' && (change.Action === 'delete' || isOldest);
        return h(
          'li',
          { key },
          h(
            'div.line',
            button(time(change.Time), () => unfolded.set(key, !isOpen), {
              class: 'fold',
              'aria-expanded': String(isOpen),
            }),
            deed(change),
            author(change.Who),
            h('span.muted.grow.right', isCurrent && h('b', 'current · '), `index ${number(change.Index)}`),
          ),
          isOpen &&
            h(
              'div.more',
              details(change, before, older),
              h(
                'div.tools',
                !isCurrent &&
                  ['set', 'create'].includes(change.Action) &&
                  restore('Restore this version', contentOf(change)),
                isLostOtherwise &&
                  restore(
                    change.Action === 'delete' ? 'Restore the deleted value' : 'Restore the version before',
                    before,
                  ),
                mayWrite && change.Action === 'delete' && button('Undo the deletion', () => askToUndo(change.Index)),
              ),
            ),
        );
      }),
    ),
    pager(next, 'before'),
  ]);
}

/** @typedef {{changes: Change[], isPart?: boolean}} Group The changes of one entry of the log. */

/** Those that did not fit into a page; they never change. @type {Map<string, Group>} */
const largeEntries = new Map();

/**
 * With the changes that the page had no room for.
 * @param {Change[]} first
 * @param {import('./api.js').Query} query
 * @param {AbortSignal} signal
 */
async function completed(first, query, signal) {
  const { Index, Ordinal } = first[first.length - 1];
  const key = JSON.stringify([query, Index, stored('token'), stored('digest')]);
  const known = largeEntries.get(key);
  if (known) return known;
  // Each of them has a lower ordinal.
  const rest = { ...query, before: `${Index}.${Ordinal}`, limit: Math.min(Ordinal, COUNTED_MAX) };
  const { Items, Next } = await getPage('roost/history', rest, signal, 'before');
  const changes = [...first, ...Items.filter((change) => change.Index === Index)];
  const group = { changes, isPart: new RegExp(`^${Index}\\.[1-9]`).test(Next || '') };
  if (largeEntries.size >= ENTRIES_REMEMBERED) largeEntries.clear();
  largeEntries.set(key, group);
  return group;
}

/**
 * A page of entries, however many changes each has.
 * @param {import('./api.js').Query} query
 * @param {string | undefined} start
 * @param {AbortSignal} signal
 */
async function readEntries(query, start, signal) {
  /** @type {Group[]} */
  const groups = [];
  const gaps = [];
  let before = start;
  for (let isCut = true; isCut && groups.length < CHANGES_PER_PAGE; ) {
    const limit = CHANGES_PER_PAGE - groups.length;
    const { changes, next, gaps: more } = await readChanges({ ...query, before, limit }, signal);
    gaps.push(...more);
    changes.forEach((change, index) => {
      if (index && changes[index - 1].Index === change.Index) groups[groups.length - 1].changes.push(change);
      else groups.push({ changes: [change] });
    });
    const last = changes[changes.length - 1];
    before = next || undefined;
    isCut = Boolean(next) && changes.length >= limit;
    if (next && last && last.Ordinal > 0 && parseInt(next, 10) === last.Index) {
      groups.push(await completed(/** @type {Group} */ (groups.pop()).changes, query, signal));
      before = String(last.Index);
    }
  }
  return { groups, gaps, next: before || null };
}

/**
 * The deepest folder or znode that has them all.
 * @param {Tree} tree
 * @param {string[]} paths
 */
function commonPlace(tree, paths) {
  const end = tree.noun === 'key' ? '' : '/';
  let place = paths[0] + end;
  for (const path of paths) while (!(path + end).startsWith(place)) place = place.slice(0, -1);
  const slash = place.lastIndexOf('/');
  return place.slice(0, end ? slash || 1 : slash + 1);
}

/**
 * @param {Tree} tree
 * @param {Group} group
 * @param {(change: Group['changes'][number]) => boolean | undefined} mayUndo
 */
function entryRow(tree, { changes, isPart }, mayUndo) {
  const [change] = changes;
  const key = String(change.Index);
  if (change.Action === 'restore') {
    return { key, cells: ['Everything', deed(change), null, `index ${number(change.Index)}`, null] };
  }
  const paths = [...new Set(changes.map(({ Key, Path }) => Key || Path || ''))];
  const place = commonPlace(tree, paths);
  const href = tree.noun === 'key' ? link('keys', place) : tree.link(place, { tab: 'below' });
  const amount = `${isPart ? 'at least ' : ''}${count(paths.length, tree.noun)}`;
  const isAlike = changes.every((one) => one.Action === change.Action && !one.PreviousIndex === !change.PreviousIndex);
  const label = { class: 'quiet', 'aria-label': `Undo the change at index ${change.Index}` };
  return {
    key,
    cells: [
      paths.length === 1 && !isPart
        ? h('a', { href: tree.link(paths[0], { tab: 'history' }) }, name(paths[0]))
        : [h('b', amount), place && [isPart ? ', some in ' : ' in ', h('a.underlined', { href }, name(place))]],
      isAlike ? deed(change) : h('span.tag.accent', 'changed'),
      author(change.Who),
      time(change.Time),
      change.Action !== 'acl' &&
        mayUndo(change) &&
        h(
          'span.actions',
          button('Undo', () => askToUndo(change.Index), label),
        ),
    ],
  };
}

/**
 * Tells by an entry's first change whether to offer its undo. The preview checks the others.
 * @param {Tree} tree
 * @param {Group[]} groups
 * @returns {(change: Group['changes'][number]) => boolean | undefined}
 */
function useUndoRights(tree, groups) {
  if (tree.noun === 'znode') return () => may('operator', 'write');
  const mayWrite = mayWriteKeys(groups.flatMap(({ changes }) => changes[0].Key || []));
  return ({ Key }) => mayWrite(Key || '');
}

/**
 * The changes below a folder or a znode, with one row for each entry of the log.
 * @param {Tree} tree
 * @param {import('./api.js').Query} selector
 */
export function changesView(tree, selector) {
  const [query, { before }] = [{ ...selector, values: 'false' }, currentRoute().query];
  // The search for one client's changes may pass those of all others.
  const kind = selector.client || selector.accessor ? 'costly entries' : 'entries';
  const page = use(`${kind} ${JSON.stringify([query, before])}`, (signal) => readEntries(query, before, signal));
  const mayUndo = useUndoRights(tree, page.value ? page.value.groups : []);
  return loaded(page, ({ groups, next, gaps }) => [
    gapNotice(gaps),
    !groups.length
      ? noChanges(next)
      : table(
          [tree.noun === 'key' ? 'Key' : 'Znode', 'What', 'Who', 'When#', 'Action#'],
          groups.map((group) => entryRow(tree, group, mayUndo)),
        ),
    pager(next, 'before'),
  ]);
}
