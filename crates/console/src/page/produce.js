// Writes a record by hand or resends one, where console.write.enable allows it.

import { h, showDialog, toast, update } from './dom.js';
import { draftOf, FORMATS, headerLines, headersOf, payloadOf } from './draft.js';
import { beside, field } from './form.js';
import { indented } from './payload.js';
import { link, sentence } from './pieces.js';
import { ask } from './server.js';

// `original` is the record to resend.
export function openProduce(page, topic, partitions, original) {
  const drafts = { Key: draftOf(original?.key), Value: draftOf(original?.value) };
  const headers = headerLines(original?.headers ?? []);
  const title = original ? `Resend record ${original.partition}:${original.offset} of ` : 'Write a record to ';
  const refresh = () => showState(form, drafts, original);
  const form = h('form.change.produce', { oninput: refresh, onkeydown: onKey, onsubmit: event => { event.preventDefault(); send(form, () => request(form, topic, drafts, original), dialog, page, topic); } },
    h('h2', {}, title, h('span.mono', {}, topic)),
    beside(
      original && field('Topic', h('input.mono', { name: 'topic', 'aria-label': 'Topic', list: 'topics', value: topic, required: true, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false',
        oninput: () => offerTopics(form, topic, original) })),
      // Clients hash keys differently, so only the original's partition is sure to keep a key's order.
      field('Partition', h('select', { name: 'partition', 'aria-label': 'Partition', value: original?.partition }, partitionOptions(Math.max(partitions, (original?.partition ?? 0) + 1))))),
    editor('Key', drafts.Key, Math.min(4, drafts.Key.text.split('\n').length)),
    schemaFields('Key'),
    editor('Value', drafts.Value, original ? 10 : 5),
    h('output.soft', { name: 'hint' }),
    schemaFields('Value'),
    h('datalist', { id: 'subjects' }),
    h('datalist', { id: 'topics' }),
    h('label.check', {}, h('input', { type: 'checkbox', name: 'tombstone', checked: original?.value === null }), 'Tombstone: no value, deletes the key'),
    field('Headers', h('textarea.mono', { name: 'headers', 'aria-label': 'Headers', rows: Math.min(4, Math.max(2, headers.length)), wrap: 'off', spellcheck: 'false', placeholder: 'name: value or name=value, one per line', value: headers.join('\n') })),
    h('p.stale', { hidden: true, role: 'alert' }),
    h('footer', {}, h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'), h('button.primary', {}, original ? 'Send' : 'Write')));
  refresh();
  const dialog = showDialog(title + topic, form);
  if (!original) form.elements.key.focus();
  offerSubjects(form, topic, original).then(refresh);
}

// Enter in a field of one line goes on to the value. Ctrl Enter sends the form.
function onKey(event) {
  const { currentTarget: form, target } = event;
  if (event.key !== 'Enter' || event.isComposing) return;
  if (event.ctrlKey || event.metaKey) form.requestSubmit();
  else if (target.matches('input, select')) (form.elements.value.disabled ? form.querySelector('.primary') : form.elements.value).focus();
  else return;
  event.preventDefault();
}

// Text that begins like JSON is probably meant as JSON.
function jsonHint({ text, format }) {
  if (format !== 'text' || !/^\s*[[{]/.test(text)) return '';
  try {
    JSON.parse(text);
    return '';
  } catch (error) {
    return `This is not valid JSON, and will be written as it is: ${error.message}`;
  }
}

const HASHES = { murmur2: 'Java', crc32: 'librdkafka', fnv1a: 'Sarama' };

const partitionOptions = count => [h('option', { value: '' }, 'By key, like the topic’s latest records'),
  Object.entries(HASHES).map(([value, client]) => h('option', { value }, `By key, like ${client} (${value})`)),
  Array.from({ length: count }, (_, index) => h('option', { value: index }, index))];

function editor(title, { format, text, label, isLocked }, rows) {
  const formats = { ...label && { original: label }, ...!isLocked && FORMATS };
  const tag = rows === 1 ? 'input.mono' : 'textarea.mono';
  return h('div.field', {},
    h('header', {}, h('span', {}, title), h('output.tag', { name: `${title}state` }),
      h('select', { name: `${title}format`, 'aria-label': `${title}’s format`, value: format, oninput: event => { event.target.isChosen = true; } },
        Object.entries(formats).map(([value, name]) => h('option', { value }, name)))),
    h(tag, { name: title.toLowerCase(), 'aria-label': title, rows: rows > 1 && rows, readonly: isLocked, autocomplete: 'off', spellcheck: 'false', value: text }));
}

const entered = ({ elements }, title) => ({ text: elements[title.toLowerCase()].value,
  ...Object.fromEntries(['format', 'subject', 'message'].map(name => [name, elements[title + name].value])) });

function isUnedited(form, title, drafts, original) {
  const { text, format } = entered(form, title);
  const togglesTombstone = title === 'Value' && form.elements.tombstone.checked !== (original?.value === null);
  return Boolean(original) && !togglesTombstone && text === drafts[title].text && format === drafts[title].format;
}

function showState(form, drafts, original) {
  form.elements.value.disabled = form.elements.tombstone.checked;
  form.elements.hint.value = form.elements.tombstone.checked ? '' : jsonHint(entered(form, 'Value'));
  for (const title of ['Key', 'Value']) {
    form.elements[`${title}subject`].closest('.pair').hidden = entered(form, title).format !== 'schema';
    const [state, isSame] = [form.elements[`${title}state`], isUnedited(form, title, drafts, original)];
    state.value = !original ? '' : isSame ? 'exact copy' : 'edited';
    state.classList.toggle('warn', !isSame);
  }
}

function report(form, error) {
  const problem = form.querySelector('.stale');
  update(problem, sentence(error.message));
  problem.hidden = false;
  problem.scrollIntoView({ block: 'center' });
}

// Suggests topics for what is typed, and offers the partitions of the chosen one.
async function offerTopics(form, source, original) {
  const { topic, partition } = form.elements;
  const find = topic.value.trim();
  const offer = count => {
    update(partition, partitionOptions(count));
    partition.value = find === source ? original.partition : find === original.origin?.topic && original.origin.partition < count ? original.origin.partition : '';
  };
  offer(find === source ? original.partition + 1 : 0);
  try {
    const { topics } = await ask('topics', { find });
    if (find !== topic.value.trim()) return;
    form.querySelector('#topics').replaceChildren(...topics.filter(({ isInternal }) => !isInternal).map(({ name }) => h('option', { value: name })));
    offer(topics.find(({ name }) => name === find)?.partitions ?? 0);
  } catch (error) {
    report(form, error);
  }
}

function schemaFields(title) {
  const input = (name, properties) => h('input.mono', { name: title + name, 'aria-label': `${title}’s ${name}`,
    autocomplete: 'off', spellcheck: 'false', ...properties });
  return h('div.pair', { hidden: true },
    field(`${title}’s subject`, input('subject', { list: 'subjects' }),
      'Its latest schema encodes your JSON.'),
    field('Message', input('message', { placeholder: 'The first' }), 'Only for Protobuf.'),
    h('button', { type: 'button', 'aria-label': `Insert a sample ${title.toLowerCase()}`, onclick: event => insertSample(event.target.form, title) }, 'Insert a sample'));
}

async function insertSample(form, title) {
  const { subject, message } = entered(form, title);
  const editor = form.elements[title.toLowerCase()];
  form.querySelector('.stale').hidden = true;
  try {
    if (!subject) throw new Error('choose a subject first');
    const { text, problem } = await ask('schema-sample', { subject, message: message.trim() });
    editor.value = editor.rows ? indented(text) : text;
    editor.rows &&= Math.max(editor.rows, Math.min(14, editor.value.split('\n').length));
    editor.dispatchEvent(new Event('input', { bubbles: true }));
    if (problem) throw new Error(`edit the sample before you write it: ${problem}`);
  } catch (error) {
    report(form, error);
  }
}

// Chooses the topic's own subjects, and suggests the others.
async function offerSubjects(form, topic, original) {
  try {
    const [own, all] = await Promise.all([ask('schemas', { find: `${topic}-` }), ask('schemas')]);
    const live = [...own.subjects, ...all.subjects].filter(({ isDeleted }) => !isDeleted);
    const names = new Set(live.map(({ subject }) => subject));
    update(form.querySelector('datalist'), [...names].map(name => h('option', { value: name })));
    for (const title of ['Key', 'Value']) {
      const name = `${topic}-${title.toLowerCase()}`;
      if (!names.has(name)) continue;
      form.elements[`${title}subject`].value ||= name;
      const format = form.elements[`${title}format`];
      if (!original && !format.isChosen) format.value = 'schema';
    }
  } catch (error) {
    report(form, error);
  }
}

function request(form, source, drafts, original) {
  const { topic, key, tombstone, headers, partition } = form.elements;
  const payload = (title, isNull) => {
    const part = title.toLowerCase();
    if (isUnedited(form, title, drafts, original)) return { copy: part };
    return isNull ? null : payloadOf(entered(form, title), original?.[part]);
  };
  return { topic: topic?.value.trim() ?? source, key: payload('Key', key.value === ''), value: payload('Value', tombstone.checked),
    headers: headersOf(headers.value, original?.headers ?? []),
    ...(/^\d+$/.test(partition.value) ? { partition: Number(partition.value) } : { partitioner: partition.value || 'auto' }),
    original: original && { topic: source, topicId: original.topicId, partition: original.partition, offset: original.offset } };
}

async function send(form, makeRequest, dialog, page, topic) {
  const [problem, button] = [form.querySelector('.stale'), form.querySelector('.primary')];
  if (button.ariaDisabled === 'true') return;
  button.ariaDisabled = 'true';
  problem.hidden = true;
  try {
    const body = makeRequest();
    const written = await ask('record', {}, { body });
    dialog.close();
    const place = written.offset === null ? '' : `?record=${written.partition}:${written.offset}`;
    toast('Written to partition ', written.partition, written.partitioner && `, chosen like ${HASHES[written.partitioner]}`, ' ', h('a', { href: `${link('topics', body.topic)}${place}` }, 'Show it'));
    if (body.topic === topic) page.onWritten?.();
  } catch (error) {
    report(form, error);
  } finally {
    button.ariaDisabled = 'false';
  }
}
