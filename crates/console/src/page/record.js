// A single record with everything in it.

import { copy, download, h, toast } from './dom.js';
import { action } from './form.js';
import { bytes, plural, stamp, zone } from './format.js';
import { headerValue } from './headers.js';
import { asText, FORMS, formsOf, missing, PRIMITIVES, show, sourceOf } from './payload.js';
import { may } from './permissions.js';
import { link, sentence } from './pieces.js';
import { openProduce } from './produce.js';
import { formatOf, versionLink } from './schemas.js';
import { ask } from './server.js';

const ENCODINGS = { ...PRIMITIVES, connect: 'Kafka Connect JSON, read by its embedded schema', internal: 'Kafka’s internal format' };

const formats = ({ parameters: { keyFormat, valueFormat } }) => ({ keyFormat, valueFormat });

// How soon a record is loaded again if it was missing, or if its transaction was open.
const RETRY_MS = 3000;

// Returns a function that draws the record named in the address, if one is. The record is loaded again when `version`
// changes. `button` replaces the Resend button, and `title` replaces the record's position as the heading.
export function openRecord(page, topic, { button, title } = {}) {
  const chosen = {};
  let shown = {};
  const load = async (state, partition, offset) => {
    const [record, error] = await ask('record', { topic, partition, offset, ...formats(page) }, { signal: page.signal })
      .then(record => [record], error => [undefined, error]);
    if (shown !== state || page.signal.aborted) return;
    Object.assign(state, { record, error });
    page.redraw();
    if (error || record.isHeldBack) setTimeout(() => shown === state && load(state, partition, offset), RETRY_MS);
  };
  return (brief, partitions, version) => {
    const name = page.parameters.record && [page.parameters.record, ...Object.values(formats(page)), version].join(':');
    if (name !== shown.name) {
      shown = { name };
      if (name) load(shown, ...name.split(':'));
    }
    if (!name) return null;
    const { error, record = error ? undefined : brief } = shown;
    const close = () => page.go({ ...page.parameters, record: '' }, true);
    const [partition, offset] = name.split(':');
    const position = [h('span.soft', {}, 'Partition '), partition, h('span.soft', {}, ', offset '), offset];
    return h('aside.record', { 'aria-label': `Record ${offset} of partition ${partition}`, 'data-key': 'record' },
      h('header', {}, h('h2', {}, title ? title(record) : position),
        record && record !== brief && (button ? button(record) : action(may(page, 'Write', 'any-topic'), 'Resend', () => openProduce(page, topic, partitions, record))),
        h('button.quiet', { type: 'button', onclick: close, 'aria-label': 'Close the record' }, '✕')),
      error ? h('p.stale', {}, sentence(error.message)) : record ? content(page, topic, record, chosen, Boolean(title))
        : h('p.loading', {}, 'Loading'));
  };
}

function content(page, topic, record, chosen, showsPosition) {
  const size = (record.key?.size ?? 0) + (record.value?.size ?? 0);
  const place = { topic, topic_id: record.topicId, partition: record.partition, offset: record.offset, ...formats(page) };
  const header = ([name, value], part) => h('div', {}, h('dt.mono', {}, name), h('dd.mono', {},
    value ? headerValue(name, value) : h('span.none', {}, 'null'),
    value && missing(value) > 0 && [rest(value), saveButton({ ...place, part })]));
  return [
    record.isAborted && h('p.stale', {}, 'Its transaction was aborted. Consumers with read_committed never get it.'),
    record.isHeldBack && h('p.stale', {},
      'An open transaction holds it back from consumers with read_committed. It may still be aborted.'),
    h('dl.small', {},
      h('dt', {}, record.isAppendTime ? 'Written' : 'Created'), h('dd', {}, stamp(record.time), h('span.soft', {}, ` ${zone()}`)),
      zone() !== 'UTC' && [h('dt', {}, ''), h('dd', {}, stamp(record.time, true), h('span.soft', {}, ' UTC'))],
      record.origin && [h('dt', {}, 'Failed in'), h('dd', {}, originLink(record.origin))],
      showsPosition && [h('dt', {}, 'Stored in'), h('dd', {}, originLink(place))],
      h('dt', {}, 'Size'), h('dd', {}, bytes(size), record.epoch >= 0 && h('span.soft', {}, `, leader epoch ${record.epoch}`))),
    payload(page, 'Key', record.key, { ...place, part: 'key' }, chosen, 'no key'),
    payload(page, 'Value', record.value, { ...place, part: 'value' }, chosen,
      record.origin ? 'This dead letter has no value.' : 'This record is a tombstone: it deletes its key from a compacted topic.'),
    record.headers.length > 0 && h('section', {}, h('h3', {}, 'Headers'),
      h('dl.headers', {}, record.headers.map(header))),
  ];
}

function originLink({ topic, partition, offset }) {
  const record = offset === null ? '' : `&start=offset&offset=${offset}&record=${partition}:${offset}`;
  return h('a', { href: `${link('topics', topic)}?partition=${partition}${record}` }, `${topic}-${partition}`, offset !== null && `, offset ${offset}`);
}

function payload(page, title, value, place, chosen, none) {
  if (!value) return h('section', {}, h('h3', {}, title), h('p.none', {}, none));
  const forms = formsOf(value);
  const form = forms.includes(chosen[title]) ? chosen[title] : forms[0];
  const { schema, undecoded, format } = value;
  const isGuessed = format in PRIMITIVES && !place[`${place.part}Format`];
  const source = sourceOf(value, form);
  const tab = name => h('button', { type: 'button', 'aria-pressed': String(name === form), disabled: !forms.includes(name),
    onclick: () => { chosen[title] = name; page.redraw(); } }, name);
  const copyAll = reporting(async () => {
    const decoded = source === value ? '' : 1;
    const all = missing(source) > 0 ? await (await wholePart({ ...place, decoded })).arrayBuffer() : null;
    await copy(asText(value, form, all && new Uint8Array(all)), `${title} copied`);
  });
  return h('section', {}, h('header', {}, h('h3', {}, title),
    source.size > 0 && h('span.choice', { role: 'group', 'aria-label': `Show the ${title.toLowerCase()} as` },
      FORMS.map(tab)),
    h('button.quiet', { type: 'button', onclick: copyAll }, 'Copy'),
    saveButton(place)),
  source.size === 0 ? h('p.none', {}, 'empty') : show(value, form),
  missing(source) > 0 && rest(source),
  schema && h('p.soft', {}, `${formatOf(schema)}: `,
    h('a', { href: versionLink(schema) }, `${schema.subject}, version ${schema.version}`), `, id ${schema.id}`),
  format && h('p.soft', {}, ENCODINGS[format], isGuessed && ', guessed from its bytes. Choose another format under Columns.'),
  undecoded && h('p.soft', {}, sentence(`not decoded${format ? ' with a schema' : ''}: ${undecoded}`)));
}

const rest = part => h('p.soft', {},
  `${bytes(missing(part))} more are not shown here. ${plural(part.size, 'byte')} in all.`);

const wholePart = place => ask('record-part', place, { asBlob: true });

const reporting = action => () => action().catch(error => toast(sentence(error.message)));

const saveButton = place => h('button.quiet', { type: 'button', title: 'Save all its bytes', 'data-part': place.part,
  onclick: reporting(() => save(place)) }, 'Save');

async function save(place) {
  const { topic, partition, offset, part } = place;
  download(await wholePart(place), `${topic}-${partition}-${offset}-${part}`);
}
