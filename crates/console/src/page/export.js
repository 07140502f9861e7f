// Exports the results of a search. JSON is copied as text, because JavaScript would round large numbers.

import { jsonCell, textCell } from './csv.js';
import { download, h, update } from './dom.js';
import { beside, openForm, select } from './form.js';
import { bytes, plural } from './format.js';
import { base64Of, isJson, missing } from './payload.js';
import { ask } from './server.js';

/**
 * @typedef {import('./columns.js').KafkaRecord} KafkaRecord
 * @typedef {import('./columns.js').Payload} Payload
 * @typedef {import('./columns.js').Search} Search
 * @typedef {[name: string, json: string]} Member
 */

// The browser holds the file until it is complete.
const MAX_BYTES = 250e6;
const PAGE_RECORDS = 500;

/** @type {(members: Member[]) => string} */
const object = members => `{${members.map(([name, json]) => `${JSON.stringify(name)}:${json}`).join(',')}}`;

/** @param {Payload | null} part */
const isBinary = part => Boolean(part && !part.decoded && (part.text === undefined || part.text.includes('\0')));

/** @type {(part: Payload | null) => string} */
function jsonOf(part) {
  if (!part) return 'null';
  if (part.decoded) return part.decoded.text;
  if (isBinary(part)) return `"${part.base64 ?? base64Of(new TextEncoder().encode(part.text))}"`;
  return /^\s*[[{]/.test(part.text) && isJson(part.text) ? part.text : JSON.stringify(part.text);
}

/** @type {(name: string, part: Payload | null) => Member[]} */
const membersOf = (name, part) =>
  isBinary(part) ? [[name, jsonOf(part)], [`${name}Encoding`, '"base64"']] : [[name, jsonOf(part)]];

/** @param {KafkaRecord} record */
const headersOf = ({ headers }) =>
  `[${headers.map(([name, value]) => object([['name', JSON.stringify(name)], ...membersOf('value', value)])).join(',')}]`;

/** @type {(record: KafkaRecord, search: Search) => Member[]} */
function metadataOf({ partition, offset, time, isAborted, isHeldBack }, { parameters }) {
  const status = isAborted ? 'aborted' : isHeldBack ? 'held back' : 'committed';
  const all = { topic: parameters.topic, partition, offset, timestamp: time < 0 ? null : new Date(time),
    ...parameters.isolation === 'uncommitted' ? { status } : {} };
  return Object.entries(all).map(([name, value]) => [name, JSON.stringify(value)]);
}

/** @type {Record<string, (record: KafkaRecord, search: Search, isFirst: boolean) => string>} */
const WRITERS = {
  jsonl(record, search) {
    const line = object([...metadataOf(record, search), ...membersOf('key', record.key),
      ...membersOf('value', record.value), ['headers', headersOf(record)]]);
    // In JSON, a raw line break can only be white space. Some readers also split at Unicode's separators.
    const escape = (/** @type {string} */ it) => `\\u${it.charCodeAt(0).toString(16).padStart(4, '0')}`;
    return `${line.replace(/[\r\n]/g, '').replace(/[\u0085\u2028\u2029]/g, escape)}\n`;
  },
  csv(record, search, isFirst) {
    const marked = (/** @type {Payload | null} */ it) => isBinary(it) ? `"base64:${jsonOf(it).slice(1)}` : jsonOf(it);
    const content = search.columns.length === 0 ? [['value', marked(record.value)], ['headers', headersOf(record)]]
      : search.columns.map((name, index) => [name, record.columns[index]?.text ?? 'null']);
    const metadata = metadataOf(record, search);
    const members = [...metadata, ['key', marked(record.key)], ...content];
    // The record's timestamp is a time, and no text.
    const cell = (/** @type {string[]} */ [name, json], /** @type {number} */ index) =>
      name === 'timestamp' && index < metadata.length && json !== 'null' ? json : jsonCell(json);
    // Excel needs the byte order mark to recognize UTF-8.
    const head = isFirst ? `\ufeff${members.map(([name]) => textCell(name)).join(',')}\r\n` : '';
    return `${head}${members.map(cell).join(',')}\r\n`;
  },
};

/** @param {Payload | null} part */
const isTruncated = part => Boolean(part && missing(part.decoded ?? part) > 0);

/**
 * Fetches what the node has left out of a record.
 * @type {(record: KafkaRecord, search: Search, signal: AbortSignal) => Promise<KafkaRecord>}
 */
async function complete(record, { parameters: { topic, topic_id: topicId, columns, keyFormat, valueFormat } }, signal) {
  const partsOf = (/** @type {KafkaRecord} */ { key, value, headers }) => [key, value, ...headers.map(it => it[1])];
  const hasAllHeaders = record.headers.length === record.headerCount;
  if (hasAllHeaders && ![...partsOf(record), ...record.columns].some(isTruncated)) return record;
  const place = { topic, topic_id: topicId, columns, keyFormat, valueFormat, partition: record.partition, offset: record.offset };
  /** @type {KafkaRecord} */
  const whole = await ask('record', place, { signal });
  if (whole.columns.some(isTruncated)) {
    throw new Error(`the columns of record ${place.partition}:${place.offset} are too large: export without columns`);
  }
  for (const [index, part] of partsOf(whole).entries()) {
    if (!part || !isTruncated(part)) continue;
    const wanted = { ...place, part: ['key', 'value'][index] ?? index - 2, decoded: part.decoded && 1 };
    const data = new Uint8Array(await (await ask('record-part', wanted, { signal, asBlob: true })).arrayBuffer());
    try {
      (part.decoded ?? part).text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(data);
    } catch {
      Object.assign(part, { text: undefined, base64: base64Of(data) });
    }
  }
  return whole;
}

/**
 * Runs the search again, to its end.
 * @param {Search} search
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<{ records: KafkaRecord[], columns: string[], searched: number }>}
 */
async function* allResults({ parameters }, signal) {
  for (let cursor = '', isDone = false, topicId = parameters.topic_id; !isDone;) {
    const part = await ask('records', { ...parameters, topic_id: topicId, cursor, limit: PAGE_RECORDS, export: 1 }, { signal });
    const [failure] = part.failures;
    if (failure) throw new Error(`partition ${failure[0]} cannot be read: ${failure[1]}`);
    if (part.schemaFailure) throw new Error(part.schemaFailure);
    ({ cursor, isDone, topicId } = part);
    yield part;
  }
}

/**
 * @param {import('./loading.js').Page} page
 * @param {Search & { isLive: boolean, isDone: boolean, failures: unknown[] }} search
 */
export function openExport(page, search) {
  const listed = { records: [...search.records], columns: search.columns, searched: 0 };
  const isAllListed = search.isLive || (search.isDone && search.failures.length === 0);
  const scopes = { ...isAllListed ? {} : { all: 'All results' },
    ...isAllListed || listed.records.length > 0 ? { listed: `The ${plural(listed.records.length, 'listed record')}` } : {} };
  const stop = new AbortController();

  /** @param {import('./form.js').Values} values */
  async function submit({ format, scope }) {
    const chunks = [];
    let [count, size, searched] = [0, 0, 0];
    for await (const part of scope === 'all' ? allResults(search, stop.signal) : [listed]) {
      let text = '';
      for (const record of part.records) {
        text += WRITERS[format](await complete(record, search, stop.signal), { ...search, columns: part.columns }, count === 0);
        count += 1;
        if (size + text.length > MAX_BYTES) throw new Error(`the export exceeds ${bytes(MAX_BYTES)}: narrow the search`);
      }
      const chunk = new Blob([text]);
      chunks.push(chunk);
      [size, searched] = [size + chunk.size, searched + part.searched];
      update(dialog.querySelector('[role=status]'),
        `${plural(count, 'record')}, ${bytes(size)} so far. ${plural(searched, 'record')} read.`);
    }
    download(new Blob(chunks), `${search.parameters.topic}.${format}`);
    return `Exported ${plural(count, 'record')}`;
  }

  const dialog = openForm(page, {
    title: 'Export records of',
    about: search.parameters.topic,
    verb: 'Download',
    initial: { format: 'jsonl', scope: isAllListed ? 'listed' : 'all' },
    fields: values => [
      beside(select(values, 'format', 'Format', { jsonl: 'JSON Lines', csv: 'CSV' }), select(values, 'scope', 'Records', scopes)),
      h('p.soft', { role: 'status' }, values.format === 'csv'
        ? 'One row per record, with the chosen columns, for a spreadsheet. Text such as 007 is marked so that it stays text.'
        : 'One line per record, with its whole key, value and headers.'),
    ],
    submit: values => submit(values).catch(error => {
      throw stop.signal.aborted ? new Error('the export was canceled') : error;
    }),
  });
  dialog.addEventListener('close', () => stop.abort());
}
