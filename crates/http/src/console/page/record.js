// A single record with everything in it.

import { copy, h } from './dom.js';
import { bytes, plural, stamp, zone } from './format.js';
import { asText, bytesOf, FORMS, formsOf, schemaNumber, show } from './payload.js';
import { sentence } from './pieces.js';
import { ask } from './server.js';

// Returns a function that draws the record named in the address, if one is.
export function openRecord(page, topic) {
  const loaded = new Map();
  const chosen = {};
  const load = async name => {
    const [partition, offset] = name.split(':');
    loaded.set(name, {});
    try {
      loaded.set(name, { record: await ask('record', { topic, partition, offset }, { signal: page.signal }) });
    } catch (error) {
      if (error.name !== 'AbortError') loaded.set(name, { error });
    }
    if (loaded.size > 50) loaded.delete(loaded.keys().next().value);
    page.redraw();
  };
  return brief => {
    const name = page.parameters.record;
    if (!name) return null;
    if (!loaded.has(name)) load(name);
    const { record = brief, error } = loaded.get(name) ?? {};
    const close = () => page.go({ ...page.parameters, record: '' }, true);
    const [partition, offset] = name.split(':');
    return h('aside.record', { 'aria-label': `Record ${offset} of partition ${partition}`, 'data-key': 'record' },
      h('header', {}, h('h2', {}, h('span.soft', {}, 'Partition '), partition, h('span.soft', {}, ', offset '), offset),
        h('button.quiet', { type: 'button', onclick: close, 'aria-label': 'Close the record' }, '✕')),
      error ? h('p.stale', {}, sentence(error.message)) : record ? content(page, record, chosen) : h('p.loading', {}, 'Loading'));
  };
}

function content(page, record, chosen) {
  const size = (record.key?.size ?? 0) + (record.value?.size ?? 0);
  return [
    h('dl.small', {},
      h('dt', {}, record.isAppendTime ? 'Written' : 'Created'), h('dd', {}, stamp(record.time), h('span.soft', {}, ` ${zone()}`)),
      zone() !== 'UTC' && [h('dt', {}, ''), h('dd', {}, stamp(record.time, true), h('span.soft', {}, ' UTC'))],
      h('dt', {}, 'Size'), h('dd', {}, bytes(size), record.epoch >= 0 && h('span.soft', {}, `, leader epoch ${record.epoch}`))),
    payload(page, 'Key', record.key, chosen, 'no key'),
    payload(page, 'Value', record.value, chosen, 'This record is a tombstone: it deletes its key from a compacted topic.'),
    record.headers.length > 0 && h('section', {}, h('h3', {}, 'Headers'),
      h('dl.headers', {}, record.headers.map(([name, value]) => [h('dt.mono', {}, name), h('dd.mono', {}, value ? asText(value, formsOf(value).find(form => form !== 'JSON')) : h('span.none', {}, 'null'))]))),
  ];
}

function payload(page, title, value, chosen, missing) {
  if (!value) return h('section', {}, h('h3', {}, title), h('p.none', {}, missing));
  const forms = formsOf(value);
  const form = forms.includes(chosen[title]) ? chosen[title] : forms[0];
  const schema = schemaNumber(value);
  const shown = value.text !== undefined ? new TextEncoder().encode(value.text).length : bytesOf(value).length;
  const tab = name => h('button', { type: 'button', 'aria-pressed': String(name === form), disabled: !forms.includes(name),
    onclick: () => { chosen[title] = name; page.redraw(); } }, name);
  return h('section', {}, h('header', {}, h('h3', {}, title), schema !== null && h('span.tag.plain', {}, `schema ${schema}`),
    value.size > 0 && h('span.choice', { role: 'group', 'aria-label': `Show the ${title.toLowerCase()} as` }, FORMS.map(tab)),
    h('button.quiet', { type: 'button', onclick: () => copy(asText(value, form), `${title} copied`) }, 'Copy'),
    title === 'Value' && h('button.quiet', { type: 'button', onclick: () => save(value) }, 'Save')),
  value.size === 0 ? h('p.none', {}, 'empty') : show(value, form),
  shown < value.size && h('p.soft', {}, `${bytes(value.size - shown)} more are not shown here. ${plural(value.size, 'byte')} in all.`));
}

function save(value) {
  const address = URL.createObjectURL(new Blob([bytesOf(value)]));
  const anchor = h('a', { href: address, download: 'record' });
  anchor.click();
  setTimeout(() => URL.revokeObjectURL(address), 10000);
}
