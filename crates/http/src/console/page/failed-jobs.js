// The dead letters of a queue that were not redriven, and the dialog that redrives them.

import { h, update } from './dom.js';
import { action, openForm } from './form.js';
import { number, plural, time } from './format.js';
import { brief } from './payload.js';
import { link, loading, sentence, table } from './pieces.js';
import { openRecord } from './record.js';
import { ask } from './server.js';

/**
 * @typedef {import('./loading.js').Page} Page
 * @typedef {{ partition: number, offset: number, time: number, key: object | null, value: object | null, attempts: number | null, isRejected: boolean | null }} Job
 */

/** @param {Job} job */
const keyOf = ({ partition, offset }) => `${partition}:${offset}`;

/**
 * Returns a function that draws the failed jobs. A user who may not read them still sees the rest of the page.
 * @type {(page: Page, name: string) => (topic: string | null) => unknown}
 */
export function followFailedJobs(page, name) {
  /** @type {{ jobs: Job[], next?: object, error?: Error } | null} */
  let found = null;
  /** @type {ReturnType<typeof openRecord> | undefined} */
  let detail;
  page.onParameters = () => page.reload();
  page.every(3000, async () => {
    const { partition, offset } = page.parameters;
    found = await ask('failed-jobs', { name, partition, offset }, { signal: page.signal }).catch(error => ({ jobs: [], error }));
  });
  /** @type {(text: string, position: object) => Element} */
  const turn = (text, position) => h('button', { type: 'button', onclick: () => { page.go({ ...page.parameters, ...position }, true); page.reload(); } }, text);
  const button = (/** @type {Job} */ job) => action('Redrive', () => redrive(page, name, job), undefined, keyOf(job));
  const row = (/** @type {Job} */ job) => h('tr', { 'data-key': keyOf(job), 'data-row': true },
    h('th.job', { scope: 'row' }, h('a.mono', { href: `${link('queues', name)}?${new URLSearchParams({ ...page.parameters, record: keyOf(job) })}`, 'aria-label': `Open ${keyOf(job)}` },
      job.key && [h('span.soft', {}, brief(job.key)), ' '], job.key || job.value ? brief(job.value) : 'No copy of the job')),
    h('td.num', { 'data-label': 'attempts' }, number(job.attempts)),
    h('td.names', {}, job.isRejected === null ? 'unknown' : job.isRejected ? 'rejected' : 'out of attempts'),
    h('td.names.failed-at', {}, time(job.time, { seconds: true })), h('td', {}, button(job)));

  /** @param {string} topic */
  function content(topic) {
    if (!found) return loading();
    if (found.error) return h('p.stale', {}, sentence(found.error.message));
    detail ??= openRecord(page, topic, button);
    const opened = detail(undefined, 0);
    const isWhole = !found.next && !page.parameters.offset;
    return h('div', { class: opened ? 'split' : '' }, h('div', {},
      found.jobs.length === 0 ? h('p.soft', {}, isWhole ? 'No failed job waits for a redrive.' : 'This part of the dead-letter topic has no jobs of the queue.')
        : table([['th.grow', 'Job'], ['th.num', 'Attempts'], ['th', 'Cause'], ['th.failed-at', 'Failed'], ['th', h('span.hidden', {}, 'Action')]], found.jobs.map(row)),
      h('p.soft.pages', {}, Boolean(page.parameters.offset) && turn('Newest', { partition: '', offset: '' }), found.next && turn('Older', found.next),
        h('span', {}, 'Search all dead letters, including redriven ones, in ', h('a.mono', { href: link('topics', topic) }, topic), '.'))), opened);
  }

  return topic => h('section.failed', { 'data-key': 'failed' }, h('h2', {}, 'Failed jobs'),
    topic ? content(topic) : h('p.soft', {}, 'The queue has no dead-letter topic, so failed jobs are not kept.'));
}

/**
 * Redrives one job, or all that have failed so far.
 * @type {(page: Page, name: string, job?: Job) => void}
 */
export function redrive(page, name, job) {
  let selection = job && { [job.partition]: { start: job.offset, end: job.offset + 1 } };
  let redriven = 0;
  const progress = () => `${plural(redriven, 'job')} redriven`;
  const dialog = openForm(page, {
    title: job ? `Redrive job ${keyOf(job)} of` : 'Redrive all failed jobs of',
    about: name,
    verb: 'Redrive',
    fields: () => h('p.soft', { role: 'status' }, 'A job returns to the end of the queue with all its attempts. Every group that reads the topic gets it again.'),
    submit: async () => {
      for (;;) {
        const done = await ask('redrive', { name }, { body: { selection } });
        selection = done.selection;
        redriven += done.jobs;
        const status = [progress() + (done.remaining > 0 ? `, ${number(done.remaining)} left` : ''), ...done.warnings].map(sentence).join(' ');
        if (done.skipped > 0) throw new Error(`${plural(done.skipped, 'job')} cannot be redriven. ${status}`);
        if (done.isWaiting && done.remaining > 0) throw new Error(`Another redrive is running. ${status}`);
        if (done.remaining === 0 || !dialog.open) {
          page.go({ ...page.parameters, record: '' });
          return redriven === 0 && job ? 'This job was redriven or purged before' : status;
        }
        update(dialog.querySelector('[role=status]'), status);
      }
    },
  });
}
