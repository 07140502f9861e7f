// Writes a record by hand, where console.write.enable allows it.

import { h, showDialog, toast, update } from './dom.js';
import { link, sentence } from './pieces.js';
import { ask } from './server.js';

export function openProduce(page, topic, partitions) {
  const form = h('form.produce', { onsubmit: event => { event.preventDefault(); send(form, topic, dialog, page); } },
    h('h2', {}, 'Write a record to ', h('span.mono', {}, topic)),
    field('Key', h('input.mono', { name: 'key', autocomplete: 'off', spellcheck: 'false' }), 'Records with the same key stay in order.'),
    field('Value', h('textarea.mono', { name: 'value', rows: 8, spellcheck: 'false' })),
    h('label.check', {}, h('input', { type: 'checkbox', name: 'tombstone', onchange: event => { form.elements.value.disabled = event.target.checked; } }), 'Tombstone: no value, deletes the key'),
    field('Headers', h('textarea.mono', { name: 'headers', rows: 2, spellcheck: 'false', placeholder: 'name: value' }), 'One in each line.'),
    field('Partition', h('select', { name: 'partition' }, h('option', { value: '' }, 'Chosen by the key'), Array.from({ length: partitions }, (_, index) => h('option', { value: index }, index)))),
    h('p.stale', { hidden: true, role: 'alert' }),
    h('footer', {}, h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'), h('button.primary', {}, 'Write')));
  const dialog = showDialog(`Write a record to ${topic}`, form);
}

const field = (label, control, hint) => h('label.field', {}, h('span', {}, label), control, hint && h('small', {}, hint));

async function send(form, topic, dialog, page) {
  const { key, value, tombstone, headers, partition } = form.elements;
  const text = content => ({ text: content });
  const pairs = headers.value.split('\n').filter(line => line.trim()).map(line => {
    const [name, ...rest] = line.split(':');
    return [name.trim(), rest.length ? text(rest.join(':').trim()) : null];
  });
  const body = { topic, key: key.value === '' ? null : text(key.value), value: tombstone.checked ? null : text(value.value), headers: pairs,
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
