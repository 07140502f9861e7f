// Creates, changes, empties and deletes topics.

import { h } from './dom.js';
import { beside, checkbox, clusterNow, input, numberOrNull, openForm, select, warning, wholeNumber } from './form.js';
import { bytes, duration, meaning, number, plural } from './format.js';
import { link } from './pieces.js';
import { ask } from './server.js';

/**
 * @typedef {import('./loading.js').Page} Page
 * @typedef {import('./form.js').Values} Values
 * @typedef {{ name: string, id: string, partitions: number, bytes: number | null, recoveryMs: number | null, queues: string[] }} Topic
 * @typedef {{ name: string, value: string | null, about: string | null, isOwn: boolean }} Setting
 * @typedef {{ value: string | null, losses: string[] }} SettingPreview
 * @typedef {{ records: number, cuts: Record<string, number>, note: string | null }} Trim
 * @typedef {{ groups: { name: string }[], isIncomplete: boolean }} Readers
 */

const DEFAULT = 'The cluster’s default';
const POLICIES = { '': DEFAULT, delete: 'Delete old records', compact: 'Keep each key’s latest', 'compact,delete': 'Both' };
/** @type {Record<string, string>} */
const EXAMPLES = { ms: '7 days, 12 h or 30 min', bytes: '500 kB, 10 MB or 1 GiB' };
const NAMED_GROUPS = 10;

/**
 * @param {string} name
 * @param {string | null} [value] As the node has read it.
 */
function unitHint(name, value) {
  const unit = name.split('.').at(-1) ?? '';
  if (!(unit in EXAMPLES)) return undefined;
  const meant = meaning(name, value);
  return value ? `That is ${meant ? `${meant} (${value})` : `${value} ${unit}`}.` : `Such as ${EXAMPLES[unit]}.`;
}

/** @param {Topic} topic */
const identity = ({ name, id }) => ({ name, topic_id: id });

/** @param {Page} page */
export const createTopic = page => openForm(page, {
  title: 'Create a topic',
  verb: 'Create',
  preview: {
    of: ({ retention }) => retention?.trim() ? { setting: 'retention.ms', text: retention } : null,
    load: (parameters, signal) => ask('typed', parameters, { signal }),
  },
  fields: (values, /** @type {{ value: string } | null} */ retention) => [
    input(values, 'name', 'Name', { required: true, hint: 'Letters, digits, dots, hyphens and underscores.' }),
    beside(
      input(values, 'partitions', 'Partitions', { ...wholeNumber(1), placeholder: DEFAULT, hint: 'More can be added later.' }),
      input(values, 'replicas', 'Replicas', { ...wholeNumber(1, 2 ** 15 - 1), placeholder: DEFAULT,
        hint: `The cluster has ${plural(clusterNow().brokers?.length, 'broker')}.` })),
    beside(
      select(values, 'policy', 'Cleanup', POLICIES),
      input(values, 'retention', 'Keep records for', { placeholder: DEFAULT, hint: unitHint('retention.ms', retention?.value) })),
    input(values, 'more', 'More settings', { rows: 3, placeholder: 'retention.bytes=10 GB', hint: 'One per line.' }),
  ],
  async submit(values) {
    const [partitions, replicas] = [values.partitions, values.replicas].map(numberOrNull);
    const name = values.name.trim();
    const settings = Object.fromEntries([['cleanup.policy', values.policy], ['retention.ms', values.retention]].filter(([, text]) => text?.trim()));
    await ask('create-topic', { name }, { body: { partitions, replicas, settings, lines: values.more } });
    location.hash = link('topics', name);
    return 'The topic was created';
  },
});

/**
 * The name of the box that accepts the losses. A tick carries over to other counts, but not to another value or another
 * kind of loss.
 * @param {SettingPreview} preview
 */
const acceptance = ({ value, losses }) => `accepts ${value} ${losses.join().replace(/[\d.]+ \w+/g, '')}`;

/** @type {(page: Page, topic: Topic, setting: Setting) => void} */
export const changeSetting = (page, topic, setting) => openForm(page, {
  title: `Change ${setting.name} of`,
  about: topic.name,
  verb: 'Save',
  initial: { value: setting.value ?? '' },
  preview: {
    of: ({ value, useDefault }) => useDefault ? { use_default: 1 } : value === (setting.value ?? '') ? null : { value },
    load: (parameters, signal) => ask('topic-change', { ...identity(topic), setting: setting.name, ...parameters }, { signal }),
  },
  fields: (values, /** @type {SettingPreview | null} */ preview) => [
    h('p.soft', {}, setting.about),
    input(values, 'value', 'Value', { disabled: Boolean(values.useDefault), hint: unitHint(setting.name, preview?.value) }),
    setting.isOwn && checkbox(values, 'useDefault', 'Use the cluster’s default'),
    preview && preview.losses.length > 0 && warning(preview.losses.join(' '),
      checkbox(values, acceptance(preview), 'I know that this may delete records permanently', true)),
  ],
  async submit(values, preview) {
    const body = { [setting.name]: values.useDefault ? null : values.value };
    await ask('topic-settings', { ...identity(topic), accepts_loss: preview && values[acceptance(preview)] }, { body });
    return 'The setting was saved';
  },
});

/** @type {(page: Page, topic: Topic) => void} */
export const addPartitions = (page, { name, id, partitions }) => openForm(page, {
  title: 'Add partitions to',
  about: name,
  verb: 'Add',
  initial: { total: String(partitions + 1) },
  fields: values => [
    input(values, 'total', 'Total partitions', { ...wholeNumber(partitions + 1), required: true, hint: `It has ${partitions} now.` }),
    warning('Partitions cannot be removed again. New records of a key may go to another partition than its older ones.'),
  ],
  async submit({ total }) {
    await ask('add-partitions', { name, topic_id: id }, { body: { total: Number(total) } });
    return 'The partitions were added';
  },
});

/** @param {Values} values */
const confirmation = values => input(values, 'confirmed', 'Type the topic’s name to confirm');

/** @param {Topic} topic */
const queueWarning = ({ name, queues }) => queues.length > 0 && warning(queues.map(queue =>
  `It holds the ${queue === name ? 'jobs' : 'failed jobs'} of the queue ${queue}, including those that are still waiting. `));

/** @param {Trim} trim */
function trimText({ records, cuts, note }) {
  const partitions = Object.entries(cuts);
  if (partitions.length === 0) return 'There is nothing to delete.';
  const place = partitions.length === 1 ? `before offset ${number(partitions[0][1])} of partition ${partitions[0][0]}` : `in ${plural(partitions.length, 'partition')}`;
  return `${note ?? ''} This deletes up to ${plural(records, 'record')} ${place}. Later records, the topic and its settings stay.`;
}

/** @type {(page: Page, topic: Topic) => void} */
export const deleteRecords = (page, topic) => openForm(page, {
  title: 'Delete records of',
  about: topic.name,
  verb: 'Delete permanently',
  isDangerous: true,
  preview: {
    of: ({ partition = '', before = '' }) => ({ partition, before }),
    isHeld: ({ confirmed }) => Boolean(confirmed),
    load: (parameters, signal) => ask('delete-records', { ...identity(topic), ...parameters }, { signal }),
  },
  fields: (values, /** @type {Trim | null} */ trim) => [
    beside(
      input(values, 'partition', 'Partition', { ...wholeNumber(0, topic.partitions - 1), placeholder: 'All' }),
      input(values, 'before', 'Before offset', { ...wholeNumber(0, Number.MAX_SAFE_INTEGER), placeholder: 'The end' })),
    warning(trim ? trimText(trim) : 'The number of records is not known yet.'),
    queueWarning(topic),
    confirmation(values),
  ],
  isReady: ({ confirmed }, trim) => confirmed?.trim() === topic.name && Boolean(trim?.records),
  async submit(_, trim) {
    await ask('delete-records', identity(topic), { body: trim?.cuts });
    page.onWritten?.();
    return 'The records were deleted';
  },
});

/** @param {Readers} readers */
function readersText({ groups, isIncomplete }) {
  const found = groups.length;
  const names = groups.slice(0, NAMED_GROUPS).map(({ name }) => name);
  const known = found === 0 ? 'No group is known to read it.'
    : `${plural(found, 'group loses its', 'groups lose their')} offsets for it: ${names.join(', ')}${found > names.length ? ' and more' : ''}.`;
  return isIncomplete || clusterNow().isRestricted ? `${known} There may be groups that are not listed.` : known;
}

/** @type {(page: Page, topic: Topic) => void} */
export const deleteTopic = (page, topic) => openForm(page, {
  title: 'Delete the topic',
  about: topic.name,
  verb: 'Delete',
  isDangerous: true,
  // The groups are only named, so a missing coordinator does not prevent the deletion.
  preview: {
    load: (_, signal) => Promise.all([ask('topic', { name: topic.name }, { signal }), ask('groups', { topic: topic.name }, { signal })]),
  },
  fields: (values, /** @type {[Topic, Readers] | null} */ current) => [
    warning(`Its records${current?.[0].bytes ? ` (${bytes(current[0].bytes)})` : ''} and its settings are deleted. `,
      current ? readersText(current[1]) : 'Its size and its groups are not known yet.'),
    queueWarning(topic),
    h('p.soft', {}, topic.recoveryMs ? [h('code', {}, `raftsman topics undelete ${topic.name}`),
      ` can recover it within deleted.topic.retention.ms, which is ${duration(topic.recoveryMs)} on this node.`] : 'This cannot be undone.'),
    confirmation(values),
  ],
  isReady: ({ confirmed }) => confirmed?.trim() === topic.name,
  async submit() {
    await ask('delete-topic', identity(topic), { body: {} });
    location.hash = link('topics');
    return 'The topic was deleted';
  },
});
