// Who changed a key or a znode and when, the differences, and the way back.

import { emptyList } from './account.js';
import { getPage } from './api.js';
import { ask } from './dialog.js';
import { diffView } from './diff.js';
import { h } from './dom.js';
import { name, number, time } from './format.js';
import { use } from './live.js';
import { currentRoute, link } from './route.js';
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

/**
 * With `older`, the change before the page's last, whose value that one replaced.
 * @param {import('./api.js').Query} selector
 * @param {boolean} needsOlder
 */
function useChanges(selector, needsOlder) {
  const query = { ...selector, before: currentRoute().query.before, limit: CHANGES_PER_PAGE };
  return use(`history ${JSON.stringify(query)}`, async (signal) => {
    const { Items, Next, NotKept } = await getPage('roost/history', query, signal, 'before');
    const rest =
      needsOlder && Next && (await getPage('roost/history', { ...query, before: Next, limit: 1 }, signal, 'before'));
    return { changes: /** @type {Change[]} */ (Items), older: rest && rest.Items[0], next: Next, gaps: NotKept };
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
  if (!PreviousIndex || !older || older.Action === 'delete') return null;
  return (older.Stat ? older.Stat.ModifyIndex : older.Index) === PreviousIndex ? contentOf(older) : null;
}

/** @param {Change} change */
function deed({ Action, PreviousIndex }) {
  if (Action === 'delete') return h('span.tag.critical', 'deleted');
  if (Action === 'acl') return h('span.tag', 'access list changed');
  return Action === 'create' || !PreviousIndex ? h('span.tag.passing', 'created') : h('span.tag.accent', 'changed');
}

/** @param {Who | undefined} who Absent if the token may not know. */
function author(who) {
  if (!who) return null;
  const { Address, Accessor, Session, Identities = [] } = who;
  const parts = [
    ...Identities.map(name),
    Accessor &&
      h(
        'a',
        { href: link('access', `tokens/${Accessor}`) },
        `token ${Accessor.replace(/^0{8}-.*2$/, 'anonymous').split('-')[0]}`,
      ),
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
      older.Session !== change.Session &&
      h('p', change.Session ? 'It was locked.' : 'Its lock was released.'),
    before || after.value ? diffView(before ? before.value : '', after.value) : h('p.muted', 'The value is empty.'),
  ];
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
  return loaded(useChanges(tree.selector(path), true), ({ changes, older: last, next, gaps }) => [
    gapNotice(gaps),
    !changes.length && noChanges(next),
    h(
      'ol.history',
      changes.map((change, index) => {
        const key = `${tree.link(path)} ${change.Index}.${change.Ordinal}`;
        const older = changes[index + 1] || last || undefined;
        const before = replaced(change, older);
        if (!unfolded.has(key)) unfolded.set(key, index < 3);
        const isOpen = unfolded.get(key);
        const isCurrent = current && change === changes.find(({ Index }) => Index === current.index);
        const isLostOtherwise = before && change.Action !== 'acl' && (change.Action === 'delete' || !older);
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
              ),
            ),
        );
      }),
    ),
    pager(next, 'before'),
  ]);
}

/**
 * The changes below a folder or a znode, where deleted ones are found again.
 * @param {Tree} tree
 * @param {import('./api.js').Query} selector
 */
export function changesView(tree, selector) {
  return loaded(useChanges({ ...selector, values: 'false' }, false), ({ changes, next, gaps }) => [
    gapNotice(gaps),
    !changes.length
      ? noChanges(next)
      : table(
          [tree.noun === 'key' ? 'Key' : 'Znode', 'What', 'Who', 'When#'],
          changes.map((change) => {
            const path = change.Key || change.Path || '';
            return {
              key: `${change.Index}.${change.Ordinal}`,
              cells: [
                h('a', { href: tree.link(path, { tab: 'history' }) }, name(path)),
                deed(change),
                author(change.Who),
                time(change.Time),
              ],
            };
          }),
        ),
    pager(next, 'before'),
  ]);
}
