// The dialogs that redrive and discard failed jobs.

import { h, toast, update } from './dom.js';
import { openForm, warning } from './form.js';
import { number, plural } from './format.js';
import { brief } from './payload.js';
import { sentence } from './pieces.js';
import { ask } from './server.js';

/**
 * @typedef {import('./loading.js').Page} Page
 * @typedef {import('./queues.js').Queue} Queue
 * @typedef {{ size: number } | null} Payload
 * @typedef {{ partition: number, offset: number, time: number, key: Payload, value: Payload, attempts: number | null, isRejected: boolean | null }} Job
 * @typedef {Record<number, { start: number, end: number }>} Selection One range of offsets for each partition of the dead-letter topic.
 */

/**
 * A job is known by its key, or else by the beginning of its value.
 * @param {Job} job
 */
export const jobName = ({ key, value }) => key?.size ? brief(key) : value ? brief(value) : 'Job without a copy';

/** @param {Job[]} jobs */
const jobList = jobs => h('ul.preview.jobs.mono', { tabindex: 0 }, jobs.map(job => h('li', {}, jobName(job))));

/**
 * A selection for each run of consecutive offsets, oldest first.
 * @type {(jobs: Job[]) => Selection[]}
 */
function selectionsOf(jobs) {
  /** @type {Selection[]} */
  const selections = [];
  for (const { partition, offset } of [...jobs].sort((a, b) => a.partition - b.partition || a.offset - b.offset)) {
    const last = selections.at(-1)?.[partition];
    if (last?.end === offset) last.end += 1;
    else selections.push({ [partition]: { start: offset, end: offset + 1 } });
  }
  return selections;
}

/** @type {(count: number, changed: number, jobs?: Job[]) => string} */
const handledBefore = (count, changed, jobs) => changed < count
  ? ` ${number(count - changed)} had been redriven or discarded before${jobs ? '' : ', or belong to other queues'}.` : '';

/**
 * Opens a dialog for the jobs that have failed so far. It leaves out those that fail while it is open.
 * @type {(page: Page, queue: Queue, confirm: typeof confirmDiscard) => Promise<void>}
 */
const withAll = (page, queue, confirm) => ask('discard', { name: queue.queue }, { signal: page.signal }).then(
  ({ jobs, selection }) => { if (!document.querySelector('dialog[open]')) confirm(page, queue, jobs, [selection]); },
  error => { if (!page.signal.aborted) toast(sentence(error.message)); });

/** @param {Page} page */
const allText = page => h('p', {}, `These are all jobs that have failed so far, including those that are not listed${page.parameters.text ? ': the search is ignored' : ''}. `,
  'Jobs that fail from now on are kept. So are those of other queues in the same topic, which the number may include.');

/** @type {(page: Page, queue: Queue, jobs: Job[]) => void} */
export const redrive = (page, queue, jobs) => confirmRedrive(page, queue, jobs.length, selectionsOf(jobs), jobs);

/** @type {(page: Page, queue: Queue) => Promise<void>} */
export const redriveAll = (page, queue) => withAll(page, queue, confirmRedrive);

/** @type {typeof confirmDiscard} */
function confirmRedrive(page, { queue: name, dead_letter_topic_id: topicId }, count, left, jobs) {
  let [redriven, skipped] = [0, 0];
  const dialog = openForm(page, {
    title: `Redrive ${plural(count, 'failed job')} of`,
    about: name,
    verb: 'Redrive',
    fields: () => [jobs ? jobList(jobs) : allText(page),
      h('p.soft', { role: 'status' }, 'A job returns to the end of the queue with all its attempts. Every group that reads the topic gets it again.')],
    submit: async () => {
      let status = `${plural(redriven, 'job')} redriven.`;
      while (left.length > 0 && dialog.open) {
        const done = await ask('redrive', { name, topic_id: topicId }, { body: { selection: left[0] } });
        if (done.remaining > 0) left[0] = done.selection;
        else left.shift();
        redriven += done.jobs;
        skipped += done.skipped;
        status = [`${plural(redriven, 'job')} redriven${!jobs && done.remaining > 0 ? `, ${number(done.remaining)} left` : ''}`, ...done.warnings].map(sentence).join(' ');
        if (done.skipped > 0) throw new Error(`${plural(done.skipped, 'job')} cannot be redriven. ${status}`);
        if (done.isWaiting && done.remaining > 0) throw new Error(`Another redrive is running. ${status}`);
        update(dialog.querySelector('[role=status]'), status);
      }
      page.go({ ...page.parameters, record: '' });
      page.onHandled?.(jobs);
      return status + (left.length > 0 ? '' : handledBefore(count, redriven + skipped, jobs));
    },
  });
}

/**
 * Discards these jobs after a confirmation.
 * @type {(page: Page, queue: Queue, jobs: Job[]) => void}
 */
export const discard = (page, queue, jobs) => confirmDiscard(page, queue, jobs.length, selectionsOf(jobs), jobs);

/** @type {(page: Page, queue: Queue) => Promise<void>} */
export const discardAll = (page, queue) => withAll(page, queue, confirmDiscard);

/** @type {(page: Page, queue: Queue, count: number, left: Selection[], jobs?: Job[]) => void} */
function confirmDiscard(page, { queue: name, dead_letter_topic: topic, dead_letter_topic_id: topicId }, count, left, jobs) {
  let discarded = 0;
  const dialog = openForm(page, {
    title: `Discard ${plural(count, 'failed job')} of`,
    about: name,
    verb: `Discard ${plural(count, 'job')}`,
    isDangerous: true,
    fields: () => [
      jobs ? jobList(jobs) : allText(page),
      warning('A discarded job does not run again, and no redrive includes it.'),
      h('p.soft', {}, 'Its record stays in ', h('span.mono', {}, topic), ' until retention deletes it.'),
    ],
    submit: async () => {
      while (left.length > 0 && dialog.open) {
        const done = await ask('discard', { name, topic_id: topicId }, { body: { selection: left[0] } }).catch(error => {
          throw discarded > 0 ? new Error(`${plural(discarded, 'job')} discarded. ${sentence(error.message)}`) : error;
        });
        discarded += done.jobs;
        left.shift();
      }
      page.go({ ...page.parameters, record: '' });
      page.onHandled?.(jobs);
      return `${plural(discarded, 'job')} discarded.${left.length > 0 ? '' : handledBefore(count, discarded, jobs)}`;
    },
  });
}
