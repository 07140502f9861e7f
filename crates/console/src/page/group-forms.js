// Resets a group's offsets after a preview, and deletes groups.

import { h } from './dom.js';
import { beside, input, openForm, select, warning, wholeNumber } from './form.js';
import { number, plural, times } from './format.js';
import { link, sentence, table } from './pieces.js';
import { ask } from './server.js';

/**
 * @typedef {import('./loading.js').Page} Page
 * @typedef {{ name: string, partitions: { topic: string }[] }} Group
 * @typedef {{ topic: string, partition: number, current: number | null, offset: number, note: string | null }} Move
 * @typedef {{ offsets: Move[], passedOver: number, notes: string[], obstacle: string | null }} Plan
 * @typedef {{ offsets: Record<string, number>, hasHiddenTopics: boolean }} Deletion
 */

const TARGETS = { earliest: 'The oldest record', latest: 'The end', time: 'A time', offset: 'An offset', shift: 'Some records back or ahead' };
const LARGEST = Number.MAX_SAFE_INTEGER;

/**
 * @param {Page} page
 * @param {Group} group
 */
export function resetOffsets(page, { name, partitions }) {
  const topics = [...new Set(partitions.map(({ topic }) => topic))];
  const dialog = openForm(page, {
    title: 'Reset the offsets of',
    about: name,
    verb: 'Preview',
    initial: { to: 'earliest' },
    fields: values => [
      beside(
        select(values, 'to', 'Move to', TARGETS),
        values.to === 'time' && input(values, 'time', 'Time', { type: 'datetime-local', step: 1, required: true,
          hint: times.inUtc ? 'In UTC.' : 'In your time zone.' }),
        values.to === 'offset' && input(values, 'offset', 'Offset', { ...wholeNumber(0, LARGEST), required: true }),
        values.to === 'shift' && input(values, 'shift', 'Records', { ...wholeNumber(-LARGEST, LARGEST), required: true,
          hint: 'A negative number goes back.' })),
      beside(
        input(values, 'topic', 'Topic', { list: 'topics', placeholder: 'All of the group' }),
        input(values, 'partition', 'Partition', { ...wholeNumber(0), placeholder: 'All' })),
      h('datalist', { id: 'topics' }, topics.map(value => h('option', { value }))),
    ],
    async submit({ to, topic, partition, ...typed }) {
      const value = to === 'time' ? Date.parse(typed.time + (times.inUtc ? 'Z' : '')) : typed[to];
      const wanted = { name, to, value, topic: topic?.trim(), partition };
      const plan = await ask('reset-offsets', wanted);
      if (dialog.open) confirmReset(page, wanted, plan, () => dialog.close());
    },
  });
}

/** @param {Move} move */
const distance = ({ current, offset }) => offset - (current ?? offset);

/** @param {Move} move */
function effect(move) {
  const by = distance(move);
  if (by > 0) return h('span.state.warn', {}, `skips ${number(by)}`);
  return h('span.state', {}, by < 0 ? `reads ${number(-by)} again` : move.current === null ? 'starts here' : 'stays');
}

/** @type {(plan: Plan, sign: number) => number} */
const total = ({ offsets }, sign) => offsets.reduce((sum, move) => sum + Math.max(0, sign * distance(move)), 0);

/** @param {Plan} plan */
const basis = ({ offsets }) => offsets.map(({ topic, partition, current }) => `${topic}-${partition} ${current}`).join();

/** @param {Plan} plan */
function planView(plan) {
  const starting = plan.offsets.filter(({ current }) => current === null).length;
  /** @param {Move} move */
  const row = move => h('tr', {},
    h('th.mono', { scope: 'row' }, `${move.topic}-${move.partition}`),
    h('td.num', { 'data-label': 'now' }, number(move.current)),
    h('td.num', { 'data-label': 'new' }, number(move.offset)),
    h('td', {}, effect(move), move.note && h('div.soft', {}, move.note)));
  return [
    h('p', {}, `The group will read about ${plural(total(plan, -1), 'record')} again and skip ${plan.passedOver > 0 ? 'up to ' : ''}${number(total(plan, 1) + plan.passedOver)}. `,
      starting > 0 && `It gets its first offset in ${plural(starting, 'partition')}. `, plan.notes.map(note => `${note} `), 'Nothing has changed yet.'),
    h('div.preview', { tabindex: 0 }, table([['th.grow', 'Partition'], ['th.num', 'Now'], ['th.num', 'New'], ['th', 'Effect']], plan.offsets.map(row))),
    plan.obstacle && warning(sentence(plan.obstacle)),
  ];
}

/** @type {(page: Page, wanted: { name: string }, first: Plan, onDone: () => void) => void} */
function confirmReset(page, wanted, first, onDone) {
  const dialog = openForm(page, {
    title: 'Preview for',
    about: wanted.name,
    verb: 'Commit these offsets',
    isDangerous: total(first, 1) + first.passedOver > 0,
    preview: { first, load: (_, signal) => ask('reset-offsets', wanted, { signal }) },
    fields: (_, plan) => plan && [basis(plan) !== basis(first) && warning('The group has committed other offsets meanwhile, so this is a new preview.'), planView(plan)],
    isReady: (_, plan) => plan !== null && !plan.obstacle,
    async submit(_, plan) {
      await ask('reset-offsets', { name: wanted.name }, { body: plan ?? undefined });
      // In this order, the focus returns to the page's button.
      dialog.close();
      onDone();
      return 'The offsets were reset';
    },
  });
}

/** @param {Deletion} deletion */
function deletionText({ offsets, hasHiddenTopics }) {
  const topics = Object.entries(offsets).map(([topic, count]) => `${topic} (${plural(count, 'partition')})`);
  if (hasHiddenTopics) topics.push('topics that you may not describe');
  return topics.length > 0 ? `Its offsets in ${new Intl.ListFormat('en').format(topics)} are deleted. ` : 'It has no offsets. ';
}

/** @type {(page: Page, name: string) => void} */
export const deleteGroup = (page, name) => openForm(page, {
  title: 'Delete the group',
  about: name,
  verb: 'Delete permanently',
  isDangerous: true,
  preview: { load: (_, signal) => ask('delete-group', { name }, { signal }) },
  fields: (_, /** @type {Deletion | null} */ deletion) => deletion && warning(deletionText(deletion),
    'Consumers that come back start like new ones, and may skip records or read them again.'),
  isReady: (_, deletion) => deletion !== null,
  async submit() {
    await ask('delete-group', { name }, { body: {} });
    location.hash = link('groups');
    return 'The group was deleted';
  },
});
