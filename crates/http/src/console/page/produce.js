// Writes a record by hand, where console.write.enable allows it.

import { h, showDialog, toast, update } from './dom.js';
import { field } from './form.js';
import { link, sentence } from './pieces.js';
import { ask } from './server.js';

export function openProduce(page, topic, partitions) {
  const form = h('form.change', { onsubmit: event => { event.preventDefault(); send(form, topic, dialog, page); } },
    h('h2', {}, 'Write a record to ', h('span.mono', {}, topic)),
    field('Key', h('input.mono', { name: 'key', autocomplete: 'off', spellcheck: 'false' }), 'Records with the same key stay in order.'),
    schemaFields('Key'),
    field('Value', h('textarea.mono', { name: 'value', rows: 8, spellcheck: 'false' })),
    schemaFields('Value'),
    h('datalist', { id: 'subjects' }),
    h('label.check', {}, h('input', { type: 'checkbox', name: 'tombstone', onchange: event => { form.elements.value.disabled = event.target.checked; } }), 'Tombstone: no value, deletes the key'),
    field('Headers', h('textarea.mono', { name: 'headers', rows: 2, spellcheck: 'false', placeholder: 'name: value' }), 'One per line.'),
    field('Partition', h('select', { name: 'partition' }, h('option', { value: '' }, 'Chosen by the key'), Array.from({ length: partitions }, (_, index) => h('option', { value: index }, index)))),
    h('p.stale', { hidden: true, role: 'alert' }),
    h('footer', {}, h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'), h('button.primary', {}, 'Write')));
  const dialog = showDialog(`Write a record to ${topic}`, form);
  offerSubjects(form, topic);
}

function schemaFields(title) {
  const input = (name, properties) => h('input.mono', { name: title + name, 'aria-label': `${title}’s ${name}`,
    autocomplete: 'off', spellcheck: 'false', ...properties });
  return h('div.pair', { hidden: true },
    field(`${title}’s subject`, input('subject', { list: 'subjects', placeholder: 'None: plain text' }),
      'Its latest schema encodes your JSON.'),
    field('Message', input('message', { placeholder: 'The first' }), 'Only for Protobuf.'));
}

// Chooses the topic's own subjects, and suggests the others.
async function offerSubjects(form, topic) {
  try {
    const [own, all] = await Promise.all([ask('schemas', { find: `${topic}-` }), ask('schemas')]);
    const live = [...own.subjects, ...all.subjects].filter(({ isDeleted }) => !isDeleted);
    const names = new Set(live.map(({ subject }) => subject));
    update(form.querySelector('datalist'), [...names].map(name => h('option', { value: name })));
    for (const title of ['Key', 'Value']) {
      const name = `${topic}-${title.toLowerCase()}`;
      if (names.has(name)) form.elements[`${title}subject`].value ||= name;
    }
    for (const pair of form.querySelectorAll('.pair')) pair.hidden = names.size === 0;
  } catch (error) {
    const problem = form.querySelector('.stale');
    update(problem, sentence(error.message));
    problem.hidden = false;
  }
}

async function send(form, topic, dialog, page) {
  const { key, value, tombstone, headers, partition } = form.elements;
  const text = content => ({ text: content });
  const pairs = headers.value.split('\n').filter(line => line.trim()).map(line => {
    const [name, ...rest] = line.split(':');
    return [name.trim(), rest.length ? text(rest.join(':').trim()) : null];
  });
  const payload = (title, content) => {
    const [subject, message] = ['subject', 'message'].map(name => form.elements[title + name].value);
    return subject ? { json: { subject, message: message.trim() || null, text: content } } : text(content);
  };
  const body = { topic, key: key.value === '' ? null : payload('Key', key.value), headers: pairs,
    value: tombstone.checked ? null : payload('Value', value.value),
    partition: partition.value === '' ? null : Number(partition.value) };
  const [problem, button] = [form.querySelector('.stale'), form.querySelector('.primary')];
  button.disabled = true;
  problem.hidden = true;
  try {
    const written = await ask('record', {}, { body });
    dialog.close();
    const place = written.offset === null ? '' : `?record=${written.partition}:${written.offset}`;
    toast('Written to partition ', written.partition, ' ', h('a', { href: `${link('topics', topic)}${place}` }, 'Show it'));
    page.onWritten?.();
  } catch (error) {
    update(problem, sentence(error.message));
    problem.hidden = false;
  } finally {
    button.disabled = false;
  }
}
