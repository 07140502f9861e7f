// Dialogs that change something, and their fields.

import { h, showDialog, toast, update } from './dom.js';
import { live, onChange } from './live.js';
import { sentence, withCode } from './pieces.js';
import { pause } from './server.js';

/**
 * @typedef {Record<string, string>} Values The fields' texts by name. A box has one if it is ticked.
 */

/**
 * The node's account of what the form would do.
 * @template Result
 * @typedef {object} Preview
 * @property {(values: Values) => object | null} [of] The parameters. There is no preview while they are null.
 * @property {(parameters: object, signal: AbortSignal) => Promise<Result>} load
 * @property {(values: Values) => boolean} [isHeld] Whether the user has begun to confirm the result, which then stays.
 * @property {Result} [first] The result for the initial values, if it is known.
 */

/**
 * The functions get the preview of the current values, or null while there is none.
 * @template Result
 * @typedef {object} Form
 * @property {string} title
 * @property {string} [about] The name of what is changed.
 * @property {string | ((values: Values, preview: Result | null) => string)} verb The text of the button.
 * @property {boolean} [isDangerous]
 * @property {Values} [initial]
 * @property {Preview<Result>} [preview]
 * @property {(values: Values, preview: Result | null) => unknown} fields Called again after each input.
 * @property {(values: Values, preview: Result | null) => boolean} [isReady]
 * @property {(values: Values, preview: Result | null) => Promise<string | void>} submit Resolves with what was done,
 *   or with nothing if the dialog stays open. What it throws is shown in the dialog.
 */

const TYPING_MS = 300;
const REFRESH_MS = 2000;
// Any broker may answer a page, and some learn of a change a moment later.
const SETTLING_MS = 500;

/** @type {() => { mayWrite?: boolean, enforcesAcls?: boolean, isRestricted?: boolean, user?: string, seen?: number, partitions?: number, brokers?: { state: string }[] }} */
export const clusterNow = () => live.cluster ?? {};

/**
 * A button that changes something. It is left out unless the user is allowed to make the change.
 * @type {(isAllowed: boolean | undefined, text: string, onclick: () => void, kind?: string, about?: string) => unknown}
 */
export const action = (isAllowed, text, onclick, kind, about) => Boolean(isAllowed)
  && h('button', { type: 'button', class: kind, onclick, 'aria-label': about && `${text} ${about}` }, text);

/** @param {unknown} error */
const messageOf = error => sentence(error instanceof Error ? error.message : String(error));

/**
 * Keeps a preview current.
 * @template Result
 */
class Previewer {
  /** @type {Result | null} */
  result = null;
  problem = '';
  asked = '';
  isHeld = false;
  stop = new AbortController();

  /**
   * @param {Preview<Result> | undefined} preview
   * @param {() => void} changed
   */
  constructor(preview, changed) {
    this.preview = preview;
    this.changed = changed;
  }

  /** @param {Values} values */
  follow(values) {
    this.isHeld = this.preview?.isHeld?.(values) ?? false;
    const parameters = this.preview?.of ? this.preview.of(values) : {};
    if (JSON.stringify(parameters) === this.asked) return;
    const isFirst = this.asked === '';
    [this.asked, this.result, this.problem] = [JSON.stringify(parameters), isFirst ? this.preview?.first ?? null : null, ''];
    this.restart(isFirst ? 0 : TYPING_MS);
  }

  /** @param {number} delayMs */
  async restart(delayMs) {
    this.stop.abort();
    this.stop = new AbortController();
    const [{ signal }, parameters] = [this.stop, JSON.parse(this.asked)];
    if (!this.preview || !parameters) return;
    await pause(delayMs, signal);
    while (!signal.aborted) {
      const started = performance.now();
      const [result, problem] = await this.preview.load(parameters, signal).then(it => [it, ''], error => [null, messageOf(error)]);
      if (signal.aborted) return;
      if (!this.isHeld || !this.result || problem) [this.result, this.problem] = [/** @type {Result | null} */ (result), String(problem)];
      this.changed();
      await pause(Math.max(REFRESH_MS, 2 * (performance.now() - started)), signal);
    }
  }
}

/**
 * @template Result
 * @param {import('./loading.js').Page} page
 * @param {Form<Result>} form
 */
export function openForm(page, { title, about, verb, isDangerous, initial, preview, fields, isReady, submit }) {
  const values = { ...initial };
  let [problem, isBusy] = ['', false];
  const previewer = new Previewer(preview, () => isBusy || draw());
  const trouble = () => problem || (live.lostAt ? 'This node is not responding, so this dialog may be out of date.' : previewer.problem);
  const canSubmit = () => !isBusy && !live.lostAt && isReady?.(values, previewer.result) !== false;
  const draw = () => update(form,
    h('h2', {}, title, about && [' ', h('span.mono', {}, about)]),
    h('div.fields', {}, fields(values, previewer.result)),
    h('p.stale', { role: 'alert', hidden: !trouble() }, withCode(trouble())),
    h('footer', {}, h('button', { type: 'button', onclick: () => dialog.close() }, isBusy ? 'Close' : 'Cancel'),
      // A disabled button would lose the focus.
      h('button.primary', { class: isDangerous && 'danger', 'aria-disabled': String(!canSubmit()) },
        typeof verb === 'string' ? verb : verb(values, previewer.result))));

  /** @param {{ target: HTMLInputElement }} event */
  function oninput({ target }) {
    values[target.name] = target.type === 'checkbox' ? (target.checked ? 'on' : '') : target.value;
    problem = '';
    previewer.follow(values);
    draw();
  }

  /** @param {Event} event */
  async function onsubmit(event) {
    event.preventDefault();
    if (!canSubmit()) return;
    [problem, isBusy] = ['', true];
    draw();
    try {
      const done = await submit({ ...values }, previewer.result);
      if (done) {
        dialog.close();
        toast(done);
        page.reload();
        setTimeout(() => page.reload(), SETTLING_MS);
      }
    } catch (error) {
      problem = messageOf(error);
      if (dialog.open) previewer.restart(0);
      else toast(problem);
    }
    isBusy = false;
    draw();
    if (dialog.open) form.querySelector('footer').scrollIntoView({ block: 'nearest' });
  }

  const form = h('form.change', { oninput, onsubmit });
  previewer.follow(values);
  draw();
  const dialog = showDialog(title, form);
  const closed = new AbortController();
  onChange(() => isBusy || draw(), closed.signal);
  dialog.addEventListener('close', () => [closed, previewer.stop].forEach(it => it.abort()));
  page.signal.addEventListener('abort', () => dialog.close());
  return dialog;
}

/** @type {(label: string, control: unknown, hint?: unknown) => unknown} */
export const field = (label, control, hint) =>
  h('label.field', { 'data-key': label }, h('span', {}, label), control, hint && h('small', {}, hint));

/** @type {(values: Values, name: string, label: string, more?: Record<string, unknown>) => unknown} */
export const input = (values, name, label, { hint, ...properties } = {}) => field(label,
  h(properties.rows ? 'textarea.mono' : 'input', { name, 'aria-label': label, value: values[name], autocomplete: 'off',
    autocapitalize: 'none', spellcheck: 'false', ...properties }), hint);

/** @type {(values: Values, name: string, label: string, options: Record<string, string>) => unknown} */
export const select = (values, name, label, options) => field(label,
  h('select', { name, 'aria-label': label, value: values[name] },
    Object.entries(options).map(([value, text]) => h('option', { value }, text))));

/** @type {(values: Values, name: string, label: string, required?: boolean) => unknown} */
export const checkbox = (values, name, label, required) => h('label.check', { 'data-key': name },
  h('input', { type: 'checkbox', name, checked: Boolean(values[name]), required }), label);

/** @param {unknown[]} fields */
export const beside = (...fields) => h('div.beside', {}, fields);

/** @param {unknown[]} text */
export const warning = (...text) => h('p.stale', {}, text);

/** @type {(min: number, max?: number) => object} */
export const wholeNumber = (min, max = 2 ** 31 - 1) => ({ type: 'number', min, max });

/** @param {string | undefined} text */
export const numberOrNull = text => text ? Number(text) : null;
