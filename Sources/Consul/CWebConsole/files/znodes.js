// ZooKeeper's znodes.

import { identityButton, may, znodeUser } from './account.js';
import { call, get, getPage, hasStatus, ifFound } from './api.js';
import { ask } from './dialog.js';
import { h } from './dom.js';
import { count, duration, name, number, plain, size, time } from './format.js';
import { icon } from './icons.js';
import { usePage } from './live.js';
import { quotaFacts } from './quota.js';
import { go, link } from './route.js';
import { follow } from './stream.js';
import { breadcrumbs, createButton, entryPanel, listPanel, listRows, useEntry } from './tree.js';
import { button, checkbox, empty, facts, heading, loaded, notice, pager, search } from './widgets.js';

/** @typedef {import('./tree.js').Entry} Entry */
/** @typedef {{path: string, index: number}} Doomed */

const CHILDREN_PER_PAGE = 100;
/** They are deleted one by one, which a closed tab would end halfway. */
const DELETIONS_MAX = 500;
const ZNODES_NAMED = 8;
/** @type {Record<string, string>} */
const PERMISSIONS = { c: 'create', d: 'delete', r: 'read', w: 'write', a: 'admin' };

/** @param {string} path */
function parentOf(path) {
  return path.slice(0, path.lastIndexOf('/')) || '/';
}

/**
 * The access lists on offer, and the chosen one. A deleted znode's data gets no wider list by default.
 * @param {import('./tree.js').Creation} creation
 */
function accessChoices({ access, earlier }) {
  const all = (/** @type {string} */ Scheme, /** @type {string} */ ID) => [{ Scheme, ID, Permissions: 'cdrwa' }];
  // Without the admin permission, hashes are shown as x.
  const isMasked = (/** @type {any} */ { Scheme, ID }) => Scheme === 'digest' && ID.endsWith(':x');
  const choices = [{ access: 'open', label: 'Every ZooKeeper client', list: all('world', 'anyone') }];
  if (znodeUser()) choices.unshift({ access: 'private', label: `Only ${plain(znodeUser())}`, list: all('auth', '') });
  if (earlier && !earlier.raw.ACL.some(isMasked)) {
    choices.unshift({ access: 'earlier', label: 'As before it was deleted', list: earlier.raw.ACL });
  }
  return { choices, chosen: choices.find((choice) => choice.access === (access || 'earlier')) };
}

/** @param {import('./tree.js').Creation} creation */
function creationFields(creation) {
  const { choices, chosen } = accessChoices(creation);
  const radios = choices.map((choice) => {
    const choose = () => Object.assign(creation, { access: choice.access });
    return h(
      'div',
      { key: choice.access },
      checkbox(choice.label, choice === chosen, choose, { type: 'radio', name: 'access' }),
    );
  });
  return [
    h('fieldset', h('legend', 'Who may read and change it'), radios),
    h(
      'p.muted',
      'It will be persistent. Missing parents are created with the same access list.',
      !znodeUser() && ' To keep it to yourself, add an identity first.',
    ),
  ];
}

/** @type {import('./tree.js').Tree['write']} */
async function write(path, { value, isNull }, base, creation) {
  const Data = isNull ? null : value;
  const { chosen } = accessChoices(creation);
  if (!base && !chosen) throw new Error('Choose who may read and change it: its old access list is not known.');
  const ACL = chosen && chosen.list;
  try {
    if (base) await call('PUT', 'roost/znode', { query: { path, cas: base.index }, body: JSON.stringify({ Data }) });
    else await call('POST', 'roost/znode', { query: { path, parents: true }, body: JSON.stringify({ Data, ACL }) });
    return true;
  } catch (error) {
    if (hasStatus(error, 404, 409) && /^(BadVersion|NodeExists|NoNode):/.test(error.message)) return false;
    throw error;
  }
}

/**
 * The znode and all below it, parents first.
 * @param {string} path
 * @param {Entry} entry
 */
async function subtree(path, entry) {
  const found = [{ path, index: entry.index, children: entry.raw.Stat.Children }];
  for (const parent of found) {
    if (!parent.children) continue;
    const { Items, Next } = await getPage('roost/znode/children', { path: parent.path, limit: DELETIONS_MAX });
    if (Next || found.length + Items.length > DELETIONS_MAX) {
      throw new Error(`It has more than ${DELETIONS_MAX} znodes below it. Delete them with roost znode delete.`);
    }
    for (const { Path, Stat } of Items) {
      if (!Stat) throw new Error(`You may not read ${plain(Path)}.`);
      found.push({ path: Path, index: Stat.ModifyIndex, children: Stat.Children });
    }
  }
  return found;
}

/** @param {Doomed[]} doomed Loses those that are deleted, so that a second try goes on. */
async function deleteAll(doomed) {
  while (doomed.length) {
    const { path, index } = doomed[doomed.length - 1];
    await ifFound(call('DELETE', 'roost/znode', { query: { path, cas: index } })).catch((error) => {
      if (!hasStatus(error, 409)) throw error;
      throw new Error(`Stopped at ${plain(path)}: somebody has just changed it. Look at it again.`);
    });
    doomed.pop();
  }
}

/**
 * @param {string} path
 * @param {Entry} entry
 */
async function askToDelete(path, entry) {
  const doomed = await subtree(path, entry).catch((/** @type {Error} */ error) => error);
  ask({
    title: ['Delete ', name(path), '?'],
    body: () =>
      doomed instanceof Error
        ? notice('warning', doomed.message)
        : [
            doomed.length > 1 && [
              h('p', `This deletes ${count(doomed.length, 'znode')}, one by one:`),
              h(
                'ul.names',
                doomed.slice(0, ZNODES_NAMED).map((one) => h('li', name(one.path))),
                doomed.length > ZNODES_NAMED && h('li', '…'),
              ),
            ],
            h('p', 'The data stays in the history for a while, and can be restored from there.'),
            entry.raw.Stat.EphemeralOwner &&
              notice('warning', 'It is ephemeral. Its owner may go on as if it still held a lock or led.'),
          ],
    verb: 'Delete',
    isDangerous: true,
    act: async () => {
      if (doomed instanceof Error) throw new Error('Nothing was deleted.');
      await deleteAll(doomed);
      go(znodes.link(parentOf(path)));
      return `Deleted ${plain(path)}.`;
    },
  });
}

/** @param {Entry} entry */
function details({ raw: { Path, Stat, ACL, TTLMilliseconds: ttl } }) {
  const owner = Stat.EphemeralOwner;
  return facts([
    ['Changed', time(Stat.ModifyTime)],
    ['Created', time(Stat.CreateTime)],
    ['Version', number(Stat.Version)],
    ['Changed at index', number(Stat.ModifyIndex)],
    ['Children', number(Stat.Children)],
    ['Ephemeral, owned by', owner && h('a', { href: link('sessions', owner) }, owner)],
    ['TTL', ttl && duration(ttl)],
    ['Expires', ttl && (Stat.Children ? 'not while it has children' : time(Date.parse(Stat.ModifyTime) + ttl))],
    [
      'Access list',
      ACL.map((/** @type {any} */ { Scheme, ID, Permissions }) =>
        h(
          'div',
          h('code', name(`${Scheme}:${ID}`)),
          ' ',
          h(
            'span.muted',
            Permissions.length === 5 ? 'all' : [...Permissions].map((letter) => PERMISSIONS[letter]).join(', '),
          ),
        ),
      ),
    ],
    ...quotaFacts(Path),
  ]);
}

/** @type {import('./tree.js').Tree} */
const znodes = {
  noun: 'znode',
  link: (path, query) => link('znodes', path.slice(1), query),
  selector: (znode) => ({ znode, exact: true }),
  read: async (path, signal) => {
    const raw = await ifFound(get('roost/znode', { path }, signal));
    return raw && { value: raw.Data || '', isNull: raw.Data === null, index: raw.Stat.ModifyIndex, raw };
  },
  write,
  mayWrite: (path, entry) => may('operator', 'write') && (!entry || entry.raw.Allowed.includes('w')),
  deleteButton: (path, entry) =>
    path !== '/' && may('operator', 'write') && button('Delete', () => askToDelete(path, entry)),
  details,
  caution: ({ raw }) =>
    raw.Stat.EphemeralOwner && notice('warning', 'It is ephemeral. Its owner may not expect other data.'),
  creationFields,
};

/**
 * @param {string} parent
 * @param {string} chosen
 * @param {import('./route.js').Route['query']} query
 */
function list(parent, chosen, { q, after, tab }) {
  const page = usePage(
    'roost/znode/children',
    { path: parent, prefix: q, after, limit: CHILDREN_PER_PAGE },
    `znodes ${parent}`,
  );
  const row = (/** @type {any} */ { Name, Path, Stat }) => {
    const isFolder = Boolean(Stat && Stat.Children);
    const note = !Stat
      ? 'no access'
      : isFolder
        ? count(Stat.Children, 'child', 'children')
        : [Stat.EphemeralOwner && [icon('sessions'), h('span.unseen', 'ephemeral, ')], size(Stat.Size)];
    const href = znodes.link(Path, isFolder ? {} : { in: 'parent', q, after, tab });
    return { path: Path, label: Name, isFolder, isCurrent: Path === chosen, href, note };
  };
  const none = q
    ? empty('No child begins so', 'The search is by prefix, and tells capitals from small letters.')
    : empty('No children', 'Create one here, or with any ZooKeeper client.');
  return listPanel(
    'Znodes',
    h('header', search('Search by prefix')),
    hasStatus(page.error, 404)
      ? none
      : loaded(page, ({ Items, Next }) => [Items.length ? listRows(Items.map(row)) : none, pager(Next)]),
  );
}

/** @param {import('./route.js').Route} route */
export function znodesView({ name: rest, query }) {
  const path = `/${rest.replace(/\/$/, '')}`;
  const parts = path === '/' ? [] : path.slice(1).split('/');
  const { value } = useEntry(znodes, path);
  // A leaf that was chosen from the list is shown beside its siblings.
  const isLeaf = query.in === 'parent' && !(value && value.raw.Stat.Children);
  const parent = isLeaf ? parentOf(path) : path;
  /** @type {[string, string][]} */
  const ancestors = parts
    .slice(0, -1)
    .map((part, index) => [part, link('znodes', parts.slice(0, index + 1).join('/'))]);
  follow({ znode: parent });
  return [
    heading(
      parts.length ? name(parts[parts.length - 1]) : 'Znodes',
      parts.length > 0 && breadcrumbs('Znodes', link('znodes'), ancestors),
      identityButton(),
      may('operator', 'write') && createButton(znodes, parent === '/' ? '/' : `${parent}/`),
    ),
    h(
      'div.split',
      { class: isLeaf && 'chosen' },
      list(parent, path, query),
      entryPanel(znodes, path, isLeaf ? undefined : { znode: path }),
    ),
  ];
}
