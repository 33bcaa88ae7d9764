// Questions before a change, and a word after it.

import { hasStatus } from './api.js';
import { focus, h, redraw } from './dom.js';
import { visible } from './format.js';
import { restart } from './live.js';
import { button, notice } from './widgets.js';

/** @typedef {import('./dom.js').Child} Child */

/**
 * @typedef {object} Question
 * @property {Child} title
 * @property {() => Child} body
 * @property {string} verb What the button says.
 * @property {(signal: AbortSignal) => Promise<string | void>} act Returns what to announce. Cancel aborts the signal.
 * @property {boolean} [isDangerous]
 * @property {boolean} [isWide]
 */

/** @type {(Question & {id: number, error: string, isBusy: boolean, work: AbortController}) | null} */
let open = null;
let opened = 0;
let announcement = '';
let timer = 0;

/**
 * For the eye and for screen readers.
 * @param {string} text
 */
export function announce(text) {
  announcement = text;
  clearTimeout(timer);
  if (text) timer = setTimeout(() => announce(''), 5000);
  redraw();
}

/**
 * Why a change failed.
 * @param {unknown} error
 */
export function failureText(error) {
  const text = error instanceof Error ? error.message : String(error);
  const isUnsure = hasStatus(error, 0, 500, 502, 503, 504);
  return isUnsure ? `${text.replace(/\.?$/, '.')} Check whether the change was made before you repeat it.` : text;
}

/** @param {Question} question */
export function ask(question) {
  open = { ...question, id: ++opened, error: '', isBusy: false, work: new AbortController() };
  redraw();
}

/** Closing the element gives the focus back to where it was. */
export function closeDialog() {
  const element = document.querySelector('dialog');
  if (element) element.close();
  if (open) open.work.abort();
  open = null;
  redraw();
}

/** @param {Event} event */
async function submit(event) {
  event.preventDefault();
  const question = open;
  if (!question || question.isBusy) return;
  question.isBusy = true;
  question.error = '';
  redraw();
  try {
    announce((await question.act(question.work.signal)) || '');
    if (open === question) closeDialog();
  } catch (error) {
    question.error = failureText(error);
    if (open !== question) announce(question.error);
  }
  question.isBusy = false;
  restart();
  redraw();
}

/** @param {NonNullable<typeof open>} question */
function dialog(question) {
  const mounted = (/** @type {HTMLDialogElement} */ element) => {
    element.showModal();
    // So that Enter alone never answers yes to a question.
    const first = element.querySelector('input, textarea, .cancel');
    if (first instanceof HTMLElement) focus(first);
  };
  const onclose = () => open === question && closeDialog();
  return h(
    'dialog',
    { key: question.id, class: question.isWide && 'wide', 'aria-labelledby': 'question', mounted, onclose },
    h(
      'form',
      { onsubmit: submit },
      h('h2', { id: 'question' }, question.title),
      question.body(),
      question.error && notice('critical', visible(question.error)),
      h(
        'div.tools',
        button('Cancel', closeDialog, { class: 'cancel' }),
        h(
          'button',
          { class: question.isDangerous ? 'danger' : 'primary', 'aria-busy': String(question.isBusy) },
          question.verb,
        ),
      ),
    ),
  );
}

export function overlays() {
  return [open && dialog(open), h('div.toast', { role: 'status' }, announcement && h('p', announcement))];
}
