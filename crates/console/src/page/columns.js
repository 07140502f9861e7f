// Fields of records as columns, and the dialog that chooses them and the formats of keys and values.

import { h } from './dom.js';
import { beside, input, openForm, select } from './form.js';
import { brief, missing, PRIMITIVES, readable } from './payload.js';
import { ask } from './server.js';

/**
 * @typedef {{ size: number, text: string, base64: string }} Bytes Has either `text` or `base64`.
 * @typedef {Bytes & { decoded?: Bytes, format?: string, schema?: import('./schemas.js').Summary }} Payload
 * @typedef {object} KafkaRecord
 * @property {number} partition
 * @property {number} offset
 * @property {number} time
 * @property {boolean} isAborted
 * @property {boolean} isHeldBack
 * @property {Payload | null} key
 * @property {Payload | null} value
 * @property {[string, Payload | null][]} headers
 * @property {number} headerCount
 * @property {(Bytes | null)[]} columns The JSON of each chosen field.
 * @typedef {{ parameters: Record<string, string>, records: KafkaRecord[], columns: string[] }} Search
 */

const FORMATS = { '': 'Automatic', raw: 'Text or bytes', ...PRIMITIVES };
// Fields are suggested from this many records.
const SAMPLES = 8;
const MAX_SUGGESTIONS = 300;
const MAX_DEPTH = 8;

/** @param {string} text */
export const isNumber = text => /^-?\d+(\.\d+)?([eE][+-]?\d+)?$/.test(text);

/**
 * Only strings are parsed, because JavaScript would round large numbers.
 * @type {(json: string) => string}
 */
export const unquoted = json => json.startsWith('"') ? JSON.parse(json) : json;

/** @param {Bytes | null} field */
export function cell(field) {
  if (!field || field.text === 'null') return h('span.none', {}, field ? 'null' : '–');
  return missing(field) > 0 ? brief(field) : unquoted(field.text);
}

/**
 * Each column's width in characters, and whether it holds only numbers.
 * @param {Search} search
 */
export const measure = ({ columns, records }) => columns.map((name, index) => {
  const texts = records.map(record => record.columns[index]?.text ?? 'null').filter(text => text !== 'null');
  const longest = texts.reduce((most, text) => Math.max(most, text.length), 4);
  return { share: Math.max(Math.min(longest, 40), name.length + 1), class: texts.length > 0 && texts.every(isNumber) && 'num' };
});

/** @type {(value: unknown, path: string[], found: Set<string>, depth?: number) => void} */
function collectPaths(value, path, found, depth = 0) {
  if (found.size >= MAX_SUGGESTIONS) return;
  if (value === null || typeof value !== 'object' || depth === MAX_DEPTH) {
    found.add(path.join('.'));
  } else if (Array.isArray(value)) {
    collectPaths(value[0], path, found, depth + 1);
  } else {
    for (const [name, inner] of Object.entries(value)) {
      collectPaths(inner, [...path, /^[\p{L}\p{N}_@-]+$/u.test(name) ? name : JSON.stringify(name)], found, depth + 1);
    }
  }
}

/** @type {(topic: string, records: KafkaRecord[]) => Promise<string[]>} */
async function suggest(topic, records) {
  /** @type {Set<string>} */
  const found = new Set();
  const parsed = (/** @type {Payload | null} */ part) =>
    part && missing(part.decoded ?? part) === 0 ? JSON.parse(readable(part).json ?? '{}') : {};
  const step = Math.ceil(records.length / SAMPLES);
  for (const { partition, offset } of records.filter((_, index) => index % step === 0)) {
    /** @type {KafkaRecord} */
    const { key, value, headers } = await ask('record', { topic, partition, offset });
    collectPaths(parsed(value), [], found);
    collectPaths(parsed(key), ['$key'], found);
    collectPaths(Object.fromEntries(headers.map(([name]) => [name, null])), ['$headers'], found);
  }
  return [...found].filter(path => path && path !== '$key');
}

/**
 * @param {import('./loading.js').Page} page
 * @param {Search} search
 * @param {(changes: object, isStep: boolean) => void} choose
 */
export function openColumns(page, search, choose) {
  const { topic, columns = '', keyFormat = '', valueFormat = '' } = search.parameters;
  /** @type {string[]} */
  let paths = [];
  let note = 'Looking for fields';
  /** @param {string} [text] */
  const enter = text => {
    const field = dialog.querySelector('[name=columns]');
    field.value = text ?? field.value;
    field.dispatchEvent(new Event('input', { bubbles: true }));
  };
  /** @param {import('./form.js').Values} values */
  const fields = values => {
    const chosen = [...values.columns.match(/(?:"(?:\\.|[^"\\])*"|[^,])+/g) ?? []].map(it => it.trim()).filter(Boolean);
    const toggle = (/** @type {string} */ path) =>
      enter((chosen.includes(path) ? chosen.filter(it => it !== path) : [...chosen, path]).join(', '));
    return [
      input(values, 'columns', 'Fields', { class: 'mono', placeholder: 'None: the whole value',
        hint: 'Separate fields with commas, or choose them below.' }),
      h('div.chips', {}, paths.length === 0 && h('p.soft', {}, note), paths.map(path => h('button.mono',
        { type: 'button', 'aria-pressed': String(chosen.includes(path)), onclick: () => toggle(path) }, path))),
      beside(select(values, 'keyFormat', 'Read keys as', FORMATS), select(values, 'valueFormat', 'Read values as', FORMATS)),
    ];
  };
  const dialog = openForm(page, {
    title: 'Columns and formats',
    verb: 'Apply',
    initial: { columns, keyFormat, valueFormat },
    fields,
    submit: async values => {
      dialog.close();
      choose(values, true);
    },
  });
  suggest(topic, search.records)
    .then(found => { [paths, note] = [found, 'The listed records have no fields.']; })
    .catch(error => { note = `No fields can be suggested: ${error.message}`; })
    .then(() => enter());
}
