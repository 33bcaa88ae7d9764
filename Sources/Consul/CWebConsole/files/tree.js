// What the views of keys and of znodes share: a list beside the chosen entry.

import { getPage } from './api.js';
import { fromBase64, fromText, toBase64 } from './bytes.js';
import { textOf } from './content.js';
import { announce, ask } from './dialog.js';
import { h, redraw } from './dom.js';
import { inOrder, name, plain, size } from './format.js';
import { icon } from './icons.js';
import { use } from './live.js';
import { currentRoute, go, linkWith } from './route.js';
import { valueView } from './value.js';
import { button, empty, field, lazy, loaded, tabs } from './widgets.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {{value: string, flags?: string, isNull?: boolean}} Content `value` is base64. */
/** @typedef {Content & {index: number, raw: any}} Entry `raw` is the server's description. */
/**
 * @typedef {object} Creation Who gets access to a znode that is created.
 * @property {'open' | 'private' | 'earlier'} [access] The reader's choice.
 * @property {Entry | null} [earlier] The version that was deleted, if the page has seen it.
 */

/**
 * @typedef {object} Tree
 * @property {'key' | 'znode'} noun
 * @property {(path: string, query?: import('./route.js').Route['query']) => string} link
 * @property {(path: string) => import('./api.js').Query} selector For the history of this one alone.
 * @property {(path: string, signal?: AbortSignal) => Promise<Entry | null>} read
 * @property {(path: string, content: Content, base: Entry | null, creation: Creation) => Promise<boolean>} write
 *   False if `base` is not the present version.
 * @property {(path: string, entry: Entry | null) => boolean | undefined} mayWrite
 * @property {(path: string, entry: Entry) => Child} deleteButton
 * @property {(entry: Entry) => Child} details
 * @property {(entry: Entry) => Child} caution What to know before it is changed.
 * @property {(creation: Creation) => Child} creationFields
 * @property {(path: string) => Child} [namesake] What else has the name of one that is missing.
 */

const ROWS_PER_PAGE = 100;
/** The server lists by bytes. A list of up to so many names is read whole, to sort its numbers. */
const SORTED_MAX = 1000;
const SHORT_VALUE_BYTES = 40;

/** @type {import('./value.js').ValueState & {link?: string}} */
let shown = {};
/** @type {typeof import('./editor.js') | null} Once something has been edited. */
let editor = null;

export const withHistory = lazy(() => import('./history.js'));

/**
 * A button whose work begins by loading something.
 * @param {Child} label
 * @param {() => Promise<unknown>} work
 * @param {import('./dom.js').Props} [props]
 */
export function workButton(label, work, props) {
  return button(label, () => work().then(redraw, (error) => announce(error.message)), props);
}

/**
 * @param {string} path
 * @param {import('./api.js').Query} selector Of one name that was deleted.
 * @param {number} version That name's last index.
 */
export function deletionMessage(path, selector, version) {
  const undo = async () => (await import('./undo.js')).askToUndoDeletion(selector, version);
  return [`Deleted ${plain(path)}.`, workButton('Undo', undo)];
}

/**
 * Without leading slashes, which clients drop too, so that they would not find the key.
 * @param {string} typed
 */
export function keyName(typed) {
  if (/^\/*$/.test(typed)) throw new Error('Give it a name.');
  return typed.replace(/^\/+/, '');
}

/** @param {string | undefined} flags */
export function checkedFlags(flags) {
  if (flags === undefined) return flags;
  if (/^\d+$/.test(flags) && BigInt(flags) < 2n ** 64n) return String(BigInt(flags));
  throw new Error('Flags are a whole number from 0 to 18446744073709551615.');
}

/**
 * A page of keys or children. The view's `after` is the server's, a dot, and the rows to skip.
 * @param {string} path
 * @param {import('./api.js').Query} selection
 * @param {string} place
 * @returns {import('./live.js').Resource<import('./api.js').Page<any>>}
 */
export function useListing(path, selection, place) {
  const [after, skipped] = (currentRoute().query.after || '').split('.');
  const query = { ...selection, after: after || null, inline: SHORT_VALUE_BYTES, limit: SORTED_MAX };
  const load = async (/** @type {AbortSignal} */ signal) => {
    const { Items, Next } = await getPage(path, query, signal);
    return { Items: after || Next ? Items : inOrder(Items, (item) => item.Key || item.Name), Next };
  };
  const { value, error } = use(JSON.stringify([path, query]), load, place);
  const start = Number(skipped) || 0;
  const end = start + ROWS_PER_PAGE;
  if (!value) return { value, error };
  const Next = end < value.Items.length ? `${after}.${end}` : value.Next;
  return { value: { Items: value.Items.slice(start, end), Next }, error };
}

/**
 * For a list: the value if it is short text, and else its size.
 * @param {string | undefined} base64
 * @param {number} bytes
 */
export function shortValue(base64, bytes) {
  const text = base64 && textOf(fromBase64(base64));
  return text ? [h('span.unseen', ' has the value '), h('code', name(text.replace(/(?<=.)\n$/, '')))] : size(bytes);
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

/** @param {KeyboardEvent} event */
function moveFocus(event) {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  const links = [.../** @type {Element} */ (event.currentTarget).querySelectorAll('input[type=search], li a')];
  const next = step && links[links.indexOf(/** @type {Element} */ (event.target)) + step];
  if (!(next instanceof HTMLElement)) return;
  event.preventDefault();
  next.focus();
}

/** Leads the keyboard past the rest of the list, to the panel beside it. */
function skipButton() {
  const skip = () => {
    const beside = document.querySelector('.list + section');
    if (!(beside instanceof HTMLElement)) return;
    beside.tabIndex = -1;
    beside.focus();
  };
  return button('Skip the list', skip, { class: 'skip' });
}

/**
 * @param {string} label
 * @param {Child[]} content
 */
export function listPanel(label, ...content) {
  return h('section.panel.list', { 'aria-label': label, onkeydown: moveFocus }, skipButton(), content);
}

/** @param {{path: string, label: string, href: string, isFolder: boolean, isCurrent: boolean, note: Child}[]} rows */
export function listRows(rows) {
  return h(
    'ul',
    rows.map(({ path, label, href, isFolder, isCurrent, note }) => {
      return h(
        'li',
        { key: path },
        h(
          'a',
          { href, 'aria-current': isCurrent && 'true', class: isFolder && 'folder' },
          icon(isFolder ? 'folder' : 'value'),
          h('span.grow', name(label)),
          h('small', note),
        ),
        isCurrent && skipButton(),
      );
    }),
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
          go(tree.link(path));
          return `Created ${plain(path)}.`;
        },
      }),
    { class: 'primary' },
  );
}

/**
 * @param {Tree} tree
 * @param {string} path
 */
export function useEntry(tree, path) {
  return use(`entry ${tree.link(path)}`, (signal) => tree.read(path, signal));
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
      h('a', { href: linkWith({ tab: 'history' }) }, 'history'),
      ' can bring it back.',
    ]);
  }
  if (shown.link !== tree.link(path)) shown = { link: tree.link(path) };
  return [entry.isNull ? empty('It has no data') : valueView(entry.value, shown, path), tree.details(entry)];
}

/**
 * @param {Tree} tree
 * @param {string} path
 * @param {import('./api.js').Query} [below] Selects what is below it, if anything can be.
 */
export function entryPanel(tree, path, below) {
  const resource = useEntry(tree, path);
  const entry = resource.value || null;
  const tab = currentRoute().query.tab || '';
  const mayWrite = tree.mayWrite(path, entry);
  const editing = editor && editor.isEdited(tree, path) ? editor : null;
  const edit = async () => {
    editor = await import('./editor.js');
    await editor.styled;
    if (entry) editor.beginEdit(tree, path, entry);
  };
  const choices = [['Value', ''], ['History', 'history'], ...(below ? [['Changes below', 'below']] : [])];
  const content = () => {
    if (tab === 'history') {
      return withHistory(({ historyView }) =>
        loaded(resource, () => historyView(tree, path, entry, Boolean(mayWrite))),
      );
    }
    if (tab === 'below' && below) return withHistory(({ changesView }) => changesView(tree, below));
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
