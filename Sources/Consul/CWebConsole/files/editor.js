// Edits a key or a znode with check-and-set. A lost race shows both versions, and loses neither.

import { fromHex } from './bytes.js';
import { draftNotes, fromDraft, inspect, isJSON, toDraft } from './content.js';
import { announce, failureText } from './dialog.js';
import { diffView } from './diff.js';
import { focus, h, redraw } from './dom.js';
import { number, visible } from './format.js';
import { restart } from './live.js';
import { valueView } from './value.js';
import { button, empty, field, notice } from './widgets.js';

/** @typedef {import('./tree.js').Tree} Tree */
/** @typedef {import('./tree.js').Entry} Entry */

/**
 * @typedef {object} Edit
 * @property {Entry | null} base The version that a save replaces.
 * @property {import('./content.js').Draft} draft
 * @property {string | undefined} flags
 * @property {boolean} hasLost `base` is the version that won a race.
 * @property {string | null} compared The draft's value, while its difference from `base` is shown.
 * @property {import('./value.js').ValueState} theirs
 * @property {import('./tree.js').Creation} creation
 * @property {boolean} isChanged
 * @property {boolean} isBusy
 * @property {string} error
 */

/** Characters. */
const COMPARED_WHILE_TYPING_MAX = 50000;

/** By link. They outlast a visit to another view. @type {Map<string, Edit>} */
const edits = new Map();

window.addEventListener('beforeunload', (event) => {
  if ([...edits.values()].some((edit) => edit.isChanged)) event.preventDefault();
});

/**
 * @param {Tree} tree
 * @param {string} path
 */
export function isEdited(tree, path) {
  return edits.has(tree.link(path));
}

/**
 * @param {Tree} tree
 * @param {string} path
 * @param {Entry} base
 */
export function beginEdit(tree, path, base) {
  edits.set(tree.link(path), {
    base,
    draft: toDraft(base.value),
    flags: base.flags,
    hasLost: false,
    compared: null,
    theirs: {},
    creation: { earlier: base },
    isChanged: false,
    isBusy: false,
    error: '',
  });
}

/** @param {string | undefined} flags */
export function checkedFlags(flags) {
  if (flags === undefined) return flags;
  if (/^\d+$/.test(flags) && BigInt(flags) < 2n ** 64n) return String(BigInt(flags));
  throw new Error('Flags are a whole number from 0 to 18446744073709551615.');
}

/**
 * @param {Tree} tree
 * @param {string} path
 * @param {Edit} edit
 */
async function write(tree, path, edit) {
  const mine = { value: fromDraft(edit.draft), flags: checkedFlags(edit.flags) };
  const isMine = (/** @type {Entry | null} */ entry) =>
    entry && entry.value === mine.value && entry.flags === mine.flags;
  // A save that changes nothing is not sent, so that it wakes no watcher.
  const isSent = !isMine(edit.base);
  if (isSent && (await tree.write(path, mine, edit.base, edit.creation))) return 'Saved.';
  const theirs = await tree.read(path);
  if (isMine(theirs)) return isSent ? 'Saved.' : 'Nothing has changed.';
  if (theirs && edit.base && edit.base.flags === mine.flags) edit.flags = theirs.flags;
  if (theirs) edit.creation = { earlier: theirs };
  Object.assign(edit, { base: theirs, hasLost: true, compared: mine.value });
  return '';
}

/**
 * @param {Tree} tree
 * @param {string} path
 * @param {Edit} edit
 */
async function save(tree, path, edit) {
  if (edit.isBusy) return;
  Object.assign(edit, { isBusy: true, error: '' });
  redraw();
  try {
    const outcome = await write(tree, path, edit);
    if (outcome) edits.delete(tree.link(path));
    announce(outcome);
  } catch (error) {
    edit.error = failureText(error);
  }
  edit.isBusy = false;
  restart();
  redraw();
}

/**
 * Runs what fails if the draft is no value.
 * @param {Edit} edit
 * @param {(value: string) => void} action
 */
function withValue(edit, action) {
  try {
    edit.error = '';
    action(fromDraft(edit.draft));
  } catch (error) {
    edit.error = failureText(error);
  }
}

/** @param {Edit} edit */
function formButton(edit) {
  const { isHex } = edit.draft;
  return button(
    isHex ? 'Edit as text' : 'Edit as bytes',
    () =>
      withValue(edit, (value) => {
        edit.draft = toDraft(value, !isHex);
        if (isHex && edit.draft.isHex) edit.error = 'These bytes are no text.';
      }),
    { class: 'quiet' },
  );
}

/**
 * @param {Tree} tree
 * @param {Edit} edit
 * @param {Entry | null} current
 */
function raceNotice(tree, { base, hasLost }, current) {
  if (hasLost) {
    return h(
      'div',
      { key: `lost ${base && base.index}` },
      notice(
        'critical',
        h('b', 'Not saved. '),
        `Somebody ${base ? 'changed' : 'deleted'} this ${tree.noun} while you edited it. Choose a version.`,
      ),
    );
  }
  if (base && current && current.index <= base.index) return null;
  return notice(
    'warning',
    `Somebody has ${current ? 'changed' : 'deleted'} this ${tree.noun} meanwhile. A save will show both versions.`,
  );
}

/** @param {Edit} edit */
function hints({ base, draft }) {
  const isBroken = base && !draft.isHex && inspect(base.value).isJSON && !isJSON(draft.text);
  return [isBroken && 'This is no longer valid JSON.', draftNotes(draft)].filter(Boolean).join(' ');
}

/**
 * @param {Tree} tree
 * @param {string} path
 * @param {Entry | null} current
 */
export function editorView(tree, path, current) {
  const edit = /** @type {Edit} */ (edits.get(tree.link(path)));
  const { base, draft, hasLost } = edit;
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    save(tree, path, edit);
  };
  const onkeydown = (/** @type {KeyboardEvent} */ event) => {
    // Not after a lost race, where a second press would replace a version unseen.
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey) && !hasLost) onsubmit(event);
  };
  const oninput = () => {
    edit.isChanged = true;
    if (edit.compared === null) return;
    const isQuick = draft.text.length < COMPARED_WHILE_TYPING_MAX && (!draft.isHex || fromHex(draft.text));
    edit.compared = isQuick ? fromDraft(draft) : null;
    redraw();
  };
  const compare = () => withValue(edit, (compared) => Object.assign(edit, { compared }));
  const label = (hasLost ? 'Your version' : 'Value') + (draft.isHex ? ', in hexadecimal' : '');
  return h(
    'form.editor',
    { onsubmit, onkeydown, oninput },
    raceNotice(tree, edit, current),
    h(
      'div',
      { class: hasLost && 'pair' },
      hasLost &&
        h(
          'div.theirs',
          h('h3', base ? `Their version, index ${number(base.index)}` : 'Their version'),
          base ? valueView(base.value, edit.theirs, path) : empty('Deleted'),
        ),
      field(label, draft, 'text', { rows: hasLost ? 12 : 16, mounted: focus, readonly: edit.isBusy }),
    ),
    edit.compared !== null &&
      h(
        'div',
        h('h3', hasLost ? 'From theirs to yours' : 'Your changes'),
        diffView(base ? base.value : '', edit.compared),
      ),
    h('p.muted', { 'aria-live': 'polite' }, hints(edit)),
    edit.flags !== undefined &&
      field('Flags', edit, 'flags', { inputmode: 'numeric', class: 'short', readonly: edit.isBusy }),
    base ? tree.caution(base) : tree.creationFields(edit.creation),
    edit.error && notice('critical', visible(edit.error)),
    h(
      'div.tools',
      h(
        'button.primary',
        { key: `save ${hasLost && base && base.index}`, 'aria-busy': String(edit.isBusy) },
        !hasLost ? 'Save' : base ? 'Replace theirs with mine' : 'Create it again',
      ),
      button(hasLost ? 'Discard mine' : 'Cancel', () => edits.delete(tree.link(path))),
      h('span.grow'),
      button('Show my changes', compare, { class: 'quiet' }),
      formButton(edit),
    ),
  );
}
