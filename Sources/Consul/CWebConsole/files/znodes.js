// ZooKeeper's znodes.

import { identityButton, may, znodeUser } from './account.js';
import { call, get, hasStatus, ifFound } from './api.js';
import { h } from './dom.js';
import { count, duration, name, number, plain, time } from './format.js';
import { icon } from './icons.js';
import { quotaFacts } from './quota.js';
import { link } from './route.js';
import { follow } from './stream.js';
import {
  breadcrumbs,
  createButton,
  entryPanel,
  listPanel,
  listRows,
  shortValue,
  useEntry,
  useListing,
  workButton,
} from './tree.js';
import { checkbox, empty, facts, heading, loaded, notice, pager, search } from './widgets.js';

/** @typedef {import('./tree.js').Entry} Entry */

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

/** @param {Entry} entry */
function details({ raw: { Path, Stat, ACL, TTLMilliseconds: ttl } }) {
  const owner = Stat.EphemeralOwner;
  return facts([
    // The znodes that a cluster begins with have the time 0.
    ['Changed', Date.parse(Stat.ModifyTime) > 0 && time(Stat.ModifyTime)],
    ['Created', Date.parse(Stat.CreateTime) > 0 && time(Stat.CreateTime)],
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
export const znodes = {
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
    path !== '/' &&
    may('operator', 'write') &&
    workButton('Delete', async () => (await import('./folders.js')).askToDeleteZnode(path, entry, parentOf(path))),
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
  const page = useListing('roost/znode/children', { path: parent, prefix: q }, `znodes ${parent}`);
  const row = (/** @type {any} */ { Name, Path, Stat, Data }) => {
    const isFolder = Boolean(Stat && Stat.Children);
    const note = !Stat
      ? 'no access'
      : isFolder
        ? count(Stat.Children, 'child', 'children')
        : [Stat.EphemeralOwner && [icon('sessions'), h('span.unseen', 'ephemeral, ')], shortValue(Data, Stat.Size)];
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
