// The way back: the undo of one entry of the log, and the rewind of a folder or a subtree. First comes
// the server's preview, then the change, if the preview still holds.

import { call, hasStatus } from '../core/api.js';
import { h } from '../core/dom.js';
import { name, number, plain, time } from '../core/format.js';
import { accessLine } from '../data/znodes.js';
import { ask } from '../widgets/dialog.js';
import { button, checkbox, notice, select } from '../widgets/widgets.js';
import {
  ITEMS_SHOWN,
  effectText,
  itemsView,
  notesOf,
  previewOf,
  refusalOf,
  refusalView,
  skipsView,
} from './preview.js';

/** @typedef {import('../core/dom.js').Child} Child */
/** @typedef {import('../core/api.js').Query} Query */
/**
 * @typedef {{Index: number, Creates: number, Updates: number, Deletes: number, Expiring?: number,
 *   Items: import('./preview.js').Item[], Skips: number, Skipped: import('./preview.js').Skip[],
 *   Writers?: Writer[], Gains?: Gain[], MoreGains?: boolean}} Report
 */
/** @typedef {import('../data/znodes.js').Access & {Count: number, Example: string}} Gain */
/**
 * @typedef {{Who?: {Address?: string, Accessor?: string, Session?: string, Identities?: string[]},
 *   Changes: number, Example: string}} Writer
 */
/**
 * @typedef {object} Reversal
 * @property {'undo' | 'rewind'} route
 * @property {Child} title
 * @property {() => Query} query
 * @property {(look: () => void) => Child} [fields] They call `look` when they have changed the query.
 * @property {Child} [alternative] Offered if later changes are in the way.
 */

const WORDS = {
  undo: { verb: 'Undo', done: 'Undone', refused: 'It cannot be undone.' },
  rewind: { verb: 'Rewind', done: 'Rewound', refused: 'It cannot be rewound.' },
};
const MISSING = 'Only bring back what is missing';

/** @param {Report} report */
function changeCount({ Creates, Updates, Deletes }) {
  return Creates + Updates + Deletes;
}

/**
 * @param {Report} report
 * @param {string[]} verbs For what is created, updated and deleted.
 */
function summary({ Creates, Updates, Deletes, Items }, verbs) {
  return effectText(Items.some(({ Path }) => Path) ? 'znode' : 'key', verbs, [Creates, Updates, Deletes]);
}

/** @param {Writer} writer */
function writerView({ Who = {}, Changes, Example }) {
  const { Address, Session, Accessor, Identities = [] } = Who;
  const parts = [Address, Session && `session ${Session}`, Accessor && `token ${Accessor}`, ...Identities];
  const changes = Changes === 1 ? '1 change, of' : `${number(Changes)} changes, such as`;
  return h('li', plain(`${parts.filter(Boolean).join(' ') || 'A client'}: ${changes} ${Example}`));
}

/** @param {Writer[]} writers */
function writersView(writers) {
  return notice('warning', [
    `This also reverts the changes of clients that are still running. To keep them, choose “${MISSING}”.`,
    h('ul', writers.map(writerView)),
  ]);
}

/** @param {Report} report */
function gainsView({ Gains, MoreGains }) {
  const line = (/** @type {Gain} */ gain) =>
    h('li', accessLine(gain), ' on ', name(gain.Example), gain.Count > 1 && ` and ${number(gain.Count - 1)} more`);
  return Gains && notice('warning', 'These gain access:', h('ul', Gains.map(line), MoreGains && h('li', 'and others')));
}

/** @param {Report} report */
function reportView(report) {
  const { Items, Skips, Skipped, Expiring, Writers } = report;
  const effect = summary(report, ['brings back', 'reverts', 'deletes']);
  const sentence = ['This ', h('b', effect), ', all at once. It can be undone in turn.'];
  return [
    h('p', { role: 'status' }, effect ? sentence : 'There is nothing to change.'),
    gainsView(report),
    Writers && writersView(Writers),
    itemsView(Items, changeCount(report)),
    skipsView('The servers will delete these again:', notesOf(Items), Expiring),
    skipsView('These are left alone:', Skipped, Skips),
  ];
}

/**
 * Programs go on writing after the preview, so the server may leave more alone than it announced.
 * @param {Report} done
 * @param {Report} shown
 */
function outcome(done, shown) {
  const known = new Set(shown.Skipped.map(({ Key, Path }) => Key || Path));
  const added = done.Skipped.find(({ Key, Path }) => !known.has(Key || Path));
  return [
    `${summary(done, ['brought back', 'reverted', 'deleted']) || 'there was nothing left to do'}.`,
    done.Skips > 0 && ` Left ${number(done.Skips)} alone.`,
    added && ` New among them is ${plain(added.Key || added.Path || '')}: ${plain(added.Reason)}.`,
    done.Index > 0 && undoButton(done.Index),
  ];
}

/** @param {Reversal} reversal */
function askToReverse({ route, title, query, fields, alternative }) {
  const words = WORDS[route];
  let missing = false;
  const preview = previewOf(async (signal) => {
    const asked = { ...query(), missing, limit: ITEMS_SHOWN };
    /** @type {Report} */
    const report = await call('GET', `roost/${route}`, { query: asked, signal });
    return report;
  });
  const choose = (/** @type {boolean} */ isOn) => {
    missing = isOn;
    preview.look();
  };
  const refusal = (/** @type {Error} */ error) => [
    refusalView(hasStatus(error, 403) ? `You may not ${route} this.` : words.refused, error),
    refusalOf(error).MissingHelps && h('p', `To keep what has changed since, choose “${MISSING}”.`),
    hasStatus(error, 409) && alternative,
  ];
  preview.look();
  ask({
    title,
    isWide: true,
    body: () => [
      fields && fields(preview.look),
      checkbox(MISSING, missing, choose),
      preview.value ? reportView(preview.value) : preview.error ? refusal(preview.error) : h('p.loading', 'Loading…'),
    ],
    verb: words.verb,
    isRefused: () => !preview.value || !changeCount(preview.value),
    closed: preview.cancel,
    act: async (signal) => {
      const shown = /** @type {Report} */ (preview.value);
      const asked = { ...query(), missing, cas: shown.Index, limit: ITEMS_SHOWN, values: 'false' };
      try {
        return [`${words.done}: `, outcome(await call('PUT', `roost/${route}`, { query: asked, signal }), shown)];
      } catch (error) {
        if (!hasStatus(error, 409, 410, 501)) throw error;
        await preview.look();
        throw new Error(preview.error ? 'Nothing was written.' : refusalOf(error).Message);
      }
    },
  });
}

/**
 * @param {number | string} entry Its index, or several with commas between them.
 * @param {() => unknown} [rewind] Asks for the rewind to before the entry.
 */
export function askToUndo(entry, rewind) {
  askToReverse({
    route: 'undo',
    title: `Undo the change at index ${entry}?`,
    query: () => ({ entry }),
    alternative: rewind && h('p', button('Rewind instead', rewind)),
  });
}

/**
 * For the message after a change.
 * @param {number | string} entry
 */
export function undoButton(entry) {
  return button('Undo', () => askToUndo(entry));
}

/**
 * The reader can widen the rewind to any folder above the place.
 * @param {import('../data/tree.js').Tree} tree
 * @param {{path: string, isAlone: boolean}} place One key or znode, or all that is in a folder.
 * @param {{Index: number, Time: string}} change
 * @param {{side: 'before' | 'after', warning?: Child}} options
 */
export function askToRewind(tree, { path, isAlone }, { Index, Time }, { side, warning }) {
  const to = side === 'before' ? Index - 1 : Index;
  const scopes = tree.lineage(path).map((folder, depth) => ({
    label: depth ? `${plain(folder)} and all below it` : `All ${tree.noun}s`,
    selector: tree.below(folder),
  }));
  if (isAlone) scopes.push({ label: `Only ${plain(path)}`, selector: tree.selector(path) });
  const labels = scopes.reverse().map(({ label }) => label);
  let chosen = 0;
  askToReverse({
    route: 'rewind',
    title: `Rewind to index ${to}?`,
    query: () => ({ ...scopes[chosen].selector, to }),
    fields: (look) => [
      h('p', `That is just ${side} the change of `, time(Time), '. It covers all clients’ changes.'),
      select('What to rewind', labels, chosen, (index) => {
        chosen = index;
        look();
      }),
      warning && notice('warning', warning),
      chosen === scopes.length - 1 && notice('warning', `This covers the ${tree.noun}s of all programs.`),
    ],
  });
}
