// What the views of keys and of znodes share: a list beside the chosen entry.

import { fromText, toBase64 } from '../core/bytes.js';
import { h } from '../core/dom.js';
import { name, plain } from '../core/format.js';
import { currentRoute, go, linkWith } from '../core/route.js';
import { checkedFlags, keyName } from '../data/keys.js';
import { useEntry } from '../data/tree.js';
import { ask, workButton } from '../widgets/dialog.js';
import { icon } from '../widgets/icons.js';
import { valueView } from '../widgets/value.js';
import { button, empty, field, lazy, loaded, tabs } from '../widgets/widgets.js';

/** @typedef {import('../data/tree.js').Creation} Creation */
/** @typedef {import('../data/tree.js').Entry} Entry */
/** @typedef {import('../data/tree.js').Tree} Tree */

/** @type {import('../widgets/value.js').ValueState & {link?: string}} */
let shown = {};
/** @type {typeof import('../actions/editor.js') | null} Once something has been edited. */
let editor = null;

const withHistory = lazy(() => import('./history.js'));
export const withChanges = lazy(() => import('./changes.js'));

/**
 * @param {Tree} tree
 * @param {string} path
 * @param {{isAlone: boolean, label?: string}} options Unless it is alone, all below it goes too.
 */
export function deleteButton(tree, path, { isAlone, label = 'Delete' }) {
  return workButton(label, async () => (await import('../actions/deletion.js')).askToDelete(tree, path, isAlone));
}

/**
 * @param {Tree} tree
 * @param {string} folder
 */
export function importButton(tree, folder) {
  return workButton('Import', async () => {
    const rules = tree.noun === 'key' ? import('../actions/keyimport.js') : import('../actions/znodeimport.js');
    const [{ askToImport }, { importer }] = await Promise.all([import('../actions/import.js'), rules]);
    askToImport(tree, folder, importer);
  });
}

/**
 * @param {string} root
 * @param {string} rootLink
 * @param {[name: string, link: string][]} ancestors
 */
export function breadcrumbs(root, rootLink, ancestors) {
  return h(
    'nav.crumbs',
    { 'aria-label': 'Path' },
    h('a', { href: rootLink }, root),
    ancestors.map(([one, href]) => [
      h('span', { 'aria-hidden': 'true' }, '/'),
      h('a', { href }, name(one || '(empty)')),
    ]),
  );
}

/**
 * @param {Tree} tree
 * @param {string} start The beginning of the new one's path.
 */
export function createButton(tree, start) {
  const state = { path: start, text: '', flags: tree.noun === 'key' ? '0' : undefined };
  /** @type {Creation} */
  const creation = { access: 'open' };
  return button(
    [icon('plus'), `New ${tree.noun}`],
    () =>
      ask({
        title: `New ${tree.noun}`,
        isWide: true,
        body: () => [
          field(tree.noun === 'key' ? 'Key' : 'Path', state, 'path', { required: true }),
          field('Value', state, 'text', { rows: 8 }),
          state.flags !== undefined && field('Flags', state, 'flags', { inputmode: 'numeric', class: 'short' }),
          tree.creationFields(creation),
        ],
        verb: 'Create',
        act: async () => {
          const content = { value: toBase64(fromText(state.text)), flags: checkedFlags(state.flags) };
          const path = tree.noun === 'key' ? keyName(state.path) : state.path;
          if (!(await tree.write(path, content, null, creation)))
            throw new Error(`This ${tree.noun} exists already. Choose another name, or edit it.`);
          go(tree.link(path, { top: currentRoute().query.top }));
          return `Created ${plain(path)}.`;
        },
      }),
    { class: 'primary' },
  );
}

/**
 * @param {Tree} tree
 * @param {string} path
 * @param {Entry | null} entry
 */
function valueTab(tree, path, entry) {
  if (!entry && path.includes('\ufffd')) {
    return empty('This name is no UTF-8', 'To open it, put its bytes in the link: %ff in place of %EF%BF%BD.');
  }
  if (!entry) {
    const namesake = tree.namesake && tree.namesake(path);
    return empty(`There is no such ${tree.noun}`, [
      namesake && [namesake, h('br')],
      `If the ${tree.noun} was deleted, its `,
      h('a', { href: linkWith({ tab: tree.noun === 'znode' ? 'below' : 'history' }) }, 'history'),
      ' can bring it back.',
    ]);
  }
  if (shown.link !== tree.link(path)) shown = { link: tree.link(path) };
  return [entry.isNull ? empty('It has no data') : valueView(entry.value, shown, path), tree.details(entry)];
}

/**
 * @param {Tree} tree
 * @param {string} path
 * @param {import('../core/api.js').Query} [below] Selects what is below it, if anything can be.
 */
export function entryPanel(tree, path, below) {
  const resource = useEntry(tree, path);
  const entry = resource.value || null;
  const tab = currentRoute().query.tab || '';
  const mayWrite = tree.mayWrite(path, entry);
  const editing = editor && editor.isEdited(tree, path) ? editor : null;
  const edit = async () => {
    editor = await import('../actions/editor.js');
    await editor.styled;
    if (entry) editor.beginEdit(tree, path, entry);
  };
  const choices = [['Value', ''], ['History', 'history'], ...(below ? [['Changes below', 'below']] : [])];
  const content = () => {
    if (tab === 'history') {
      // A wrong access list may forbid reading and writing, and yet allow its own undo.
      const mayReverse = Boolean(tree.mayWrite(path, null));
      const known = resource.error ? { value: null, error: null } : resource;
      return withHistory(({ historyView }) => loaded(known, () => historyView(tree, path, entry, mayReverse)));
    }
    if (tab === 'below' && below) return withChanges(({ changesView }) => changesView(tree, below));
    return loaded(resource, () => (editing ? editing.editorView(tree, path, entry) : valueTab(tree, path, entry)));
  };
  return h(
    'section.panel.entry',
    { key: path },
    h('h2.unseen', name(path)),
    h(
      'header',
      tabs(
        'Aspect',
        choices.map(([title, one]) => [title, linkWith({ tab: one, before: '' }), one === tab]),
      ),
      entry &&
        !tab &&
        !editing &&
        h(
          'div.tools',
          mayWrite
            ? workButton('Edit', edit)
            : mayWrite === false && h('span.muted', 'Read only'),
          tree.deleteButton(path, entry),
        ),
    ),
    h('div', { key: tab }, content()),
  );
}
