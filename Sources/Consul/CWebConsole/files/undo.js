// Reverses one entry of the log: first the server's preview, then the change, if that still holds.

import { call, getPage, hasStatus } from './api.js';
import { announce, ask } from './dialog.js';
import { diffView } from './diff.js';
import { h, redraw } from './dom.js';
import { count, name, number, visible } from './format.js';
import { nameList, notice } from './widgets.js';

/**
 * @typedef {{Kind: string, Action: string, Key?: string, Path?: string, Value?: string, Current?: string,
 *   Reason: string}} Item
 * @typedef {{Index: number, Creates: number, Updates: number, Deletes: number, Items: Item[], Skips: number,
 *   Skipped: Item[]}} Preview
 */

const ITEMS_SHOWN = 10;
/** Of one name, among which its deletion is sought. */
const CHANGES_SEARCHED = 20;

/** @param {Preview} preview */
function changeCount({ Creates, Updates, Deletes }) {
  return Creates + Updates + Deletes;
}

/**
 * @param {Preview} preview
 * @param {string[]} verbs For what is created, updated and deleted.
 */
function summary({ Creates, Updates, Deletes, Items }, verbs) {
  const noun = Items.length ? Items[0].Kind : 'item';
  return [Creates, Updates, Deletes]
    .map((amount, index) => amount && `${verbs[index]} ${count(amount, noun)}`)
    .filter(Boolean)
    .join(', ');
}

/**
 * @param {Item} item
 * @param {boolean} isOpen
 */
function difference({ Action, Key, Path, Value, Current }, isOpen) {
  const tone = Action === 'create' ? 'passing' : Action === 'delete' ? 'critical' : 'accent';
  return h(
    'details',
    { open: isOpen },
    h('summary', h(`span.tag.${tone}`, Action), ' ', name(Key || Path || '')),
    Value || Current ? diffView(Current || '', Value || '') : h('p.muted', 'The value is empty.'),
  );
}

/** @param {Preview} preview */
function previewView(preview) {
  const { Items, Skips, Skipped } = preview;
  const rest = changeCount(preview) - Items.length;
  const effect = summary(preview, ['brings back', 'reverts', 'deletes']);
  return [
    h('p', effect ? `This ${effect}, all at once. It can be undone in turn.` : 'There is nothing to undo.'),
    Items.length > 0 &&
      h(
        'div',
        Items.map((item) => difference(item, Items.length === 1)),
        rest > 0 && h('p.muted', `and ${number(rest)} more`),
      ),
    Skips > 0 &&
      notice(
        'warning',
        'Locks and ephemeral znodes do not come back:',
        nameList(
          Skipped.map(({ Key, Path, Reason }) => [name(Key || Path || ''), ': ', visible(Reason)]),
          Skips,
        ),
      ),
  ];
}

/** @param {Error} error */
function refusalView(error) {
  const hasNames = hasStatus(error, 409, 410) && error.message.startsWith('{');
  const { Message, Names, Count } = hasNames ? JSON.parse(error.message) : { Message: '', Names: [], Count: 0 };
  const names = Count > 0 && nameList(Names.map(name), Count);
  const verdict = hasStatus(error, 403) ? 'You may not undo this. ' : 'It cannot be undone. ';
  return notice('critical', h('b', verdict), visible(Message || error.message), names);
}

/** @param {number} entry Its index. */
export function askToUndo(entry) {
  /** @type {Preview | Error | null} */
  let shown = null;
  const look = async () => {
    shown = await call('GET', 'roost/undo', { query: { entry, limit: ITEMS_SHOWN } }).catch((error) => error);
    redraw();
  };
  look();
  ask({
    title: `Undo the change at index ${number(entry)}?`,
    isWide: true,
    body: () => {
      if (!shown) return h('p.loading', 'Loading…');
      return shown instanceof Error ? refusalView(shown) : previewView(shown);
    },
    verb: 'Undo',
    isRefused: () => !shown || shown instanceof Error || !changeCount(shown),
    act: async (signal) => {
      const query = { entry, cas: /** @type {Preview} */ (shown).Index, limit: 1, values: 'false' };
      try {
        const done = await call('PUT', 'roost/undo', { query, signal });
        return `Undone: ${summary(done, ['brought back', 'reverted', 'deleted']) || 'there was nothing left to do'}.`;
      } catch (error) {
        if (!hasStatus(error, 409, 410)) throw error;
        await look();
        throw new Error('Something has changed since the preview, so nothing was written.');
      }
    },
  });
}

/**
 * A deletion's response has no index, so it is sought in the history of one name that it deleted.
 * @param {import('./api.js').Query} selector Of that name.
 * @param {number} version An index at which the name was changed before.
 */
export async function askToUndoDeletion(selector, version) {
  const { Items } = await getPage('roost/history', { ...selector, values: 'false', limit: CHANGES_SEARCHED });
  const deletion = Items.filter(({ Action, Index }) => Action === 'delete' && Index > version).pop();
  if (deletion) askToUndo(deletion.Index);
  else announce('The history does not have this deletion.');
}
