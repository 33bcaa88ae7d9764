// The question that imports a file of keys or znodes. An import deletes nothing, and each write is refused if its key
// or znode has changed since the preview.

import { h } from '../core/dom.js';
import { count, number } from '../core/format.js';
import { accessChoices } from '../data/znodes.js';
import { ask, workButton } from '../widgets/dialog.js';
import { checkbox, field, notice, select } from '../widgets/widgets.js';
import { effectText, itemsView, notesOf, previewOf, refusalView, skipsView } from './preview.js';

/**
 * @typedef {import('./preview.js').Item & {index: number, Reason?: string, Replaces?: object, Version?: number,
 *   isGuess?: boolean, isSafe?: boolean, otherwise?: Step}} Step With a reason it is left alone. One that `isSafe`
 *   overwrites no value. `otherwise` is such a step, for a znode whose value stays.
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
 * @property {(due: Step[]) => string[]} warnings
 */

const TYPING_MILLISECONDS = 300;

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
 * @param {Importer<any>} importer
 */
export function askToImport({ noun }, folder, importer) {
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
    if (!preview.value) return content && h('p.loading', 'Comparing…');
    return [planView(noun, preview.value, options), importer.warnings(due()).map((text) => notice('warning', text))];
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
        const entries = job.entries.join();
        const undo = async () => (await import('./undo.js')).askToUndo(entries);
        return entries ? [done, ' ', workButton('Undo', undo)] : done;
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
