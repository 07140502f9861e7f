// The dead letters of a queue that were neither redriven nor discarded: their list, search and selection.

import { h } from './dom.js';
import { action } from './form.js';
import { number, plural, time } from './format.js';
import { discard, jobName, redrive } from './job-forms.js';
import { brief } from './payload.js';
import { link, loading, searchField, sentence, table } from './pieces.js';
import { openRecord } from './record.js';
import { ask, pause } from './server.js';

/**
 * @typedef {import('./loading.js').Page} Page
 * @typedef {import('./job-forms.js').Job} Job
 * @typedef {import('./queues.js').Details} Details
 * @typedef {{ jobs: Job[], next?: object, error?: Error, isSearching?: boolean }} Found
 */

// A search stops with this many jobs or after this time, and the user can continue it.
const SEARCH_JOBS = 100;
const SEARCH_MS = 30000;
const TYPING_MS = 300;

/** @param {Job} job */
const keyOf = ({ partition, offset }) => `${partition}:${offset}`;

/** @type {(a: Job, b: Job) => number} */
const newestFirst = (a, b) => b.partition - a.partition || b.offset - a.offset;

export class FailedJobs {
  /** @type {Found | null} */
  found = null;
  /** @type {Map<string, Job>} */
  selected = new Map();
  /** @type {ReturnType<typeof openRecord> | undefined} */
  detail;
  /** @type {Details | undefined} The last state that was drawn. */
  queue;
  request = new AbortController();
  /** The parameters of `found`. */
  asked = '';

  /**
   * @param {Page} page
   * @param {string} name
   */
  constructor(page, name) {
    this.page = page;
    this.name = name;
    page.onParameters = () => this.choose({});
    page.onHandled = jobs => jobs ? jobs.forEach(job => this.selected.delete(keyOf(job))) : this.selected.clear();
    page.onEscape = () => {
      if (!page.parameters.record) return false;
      this.choose({ record: '' }, true);
      return true;
    };
    /** @type {AbortController | undefined} */
    let reloading;
    page.every(3000, async () => {
      // A search can read the whole topic, so only a change repeats it.
      if (page.parameters.text && reloading === page.reloading && !this.found?.error) return;
      reloading = page.reloading;
      const loaded = this.load();
      if (!page.parameters.text) await loaded;
    });
  }

  wanted() {
    const { partition, offset, text } = this.page.parameters;
    return { name: this.name, partition, offset, text };
  }

  /** @type {(changes: object, isStep?: boolean, delayMs?: number) => void} */
  choose(changes, isStep, delayMs) {
    this.page.go({ ...this.page.parameters, ...changes }, isStep);
    if (JSON.stringify(this.wanted()) === this.asked) return;
    this.found = null;
    this.selected.clear();
    this.load(delayMs);
  }

  /** Replaces the running request. A user who may not read the jobs still sees the rest of the page. */
  async load(delayMs = 0) {
    this.request.abort();
    this.request = new AbortController();
    const signal = AbortSignal.any([this.request.signal, this.page.signal]);
    const [wanted, started] = [this.wanted(), Date.now()];
    this.asked = JSON.stringify(wanted);
    if (delayMs > 0) await pause(delayMs, signal);
    /** @type {Found} */
    let found = { jobs: [], isSearching: true };
    while (found.isSearching) {
      const part = await ask('failed-jobs', { ...wanted, ...found.next }, { signal }).catch(error => ({ jobs: [], error }));
      if (signal.aborted) return;
      const jobs = [...found.jobs, ...part.jobs];
      found = { ...part, jobs, isSearching: Boolean(wanted.text && part.next) && jobs.length < SEARCH_JOBS && Date.now() - started < SEARCH_MS };
      this.found = found;
      this.page.redraw();
    }
  }

  /** @param {Details} queue */
  draw(queue) {
    const topic = queue.dead_letter_topic;
    return h('section.failed', { 'data-key': 'failed' }, h('h2', {}, 'Failed jobs'),
      topic ? this.content(queue, topic) : h('p.soft', {}, 'The queue has no dead-letter topic, so failed jobs are not kept.'));
  }

  /** @type {(queue: Details, topic: string) => Element} */
  content(queue, topic) {
    const { page } = this;
    if (this.queue && this.queue.dead_letter_topic_id !== queue.dead_letter_topic_id) {
      // In another topic, the same offsets are other jobs.
      [this.found, this.detail] = [null, undefined];
      this.selected.clear();
      this.load();
    }
    const found = this.found && { ...this.found, jobs: this.withSelected(this.found) };
    this.queue = queue;
    this.detail ??= openRecord(page, topic, {
      title: (/** @type {Job | undefined} */ job) => job ? jobName(job) : 'Failed job',
      button: (/** @type {Job} */ job) => [this.redriveButton(job), this.discardButton(job)],
    });
    const opened = this.detail(undefined, 0, queue.dead_letter_topic_id);
    return h('div', { class: opened ? 'split' : '' }, h('div', {},
      this.toolbar(queue, found?.jobs ?? []),
      !found ? loading() : found.error ? h('p.stale', {}, sentence(found.error.message)) : [this.list(queue, found), this.footer(topic, found)]), opened);
  }

  /**
   * The found jobs, and the selected ones that newer failures have pushed to the next page.
   * @param {Found} found
   */
  withSelected({ jobs, next }) {
    const last = jobs.at(-1);
    if (!next || !last) return jobs;
    return [...jobs, ...[...this.selected.values()].filter(job => newestFirst(last, job) < 0).sort(newestFirst)];
  }

  /** @param {Job} job */
  redriveButton(job) {
    const { page, queue } = this;
    return queue && action(queue.may_redrive, 'Redrive', () => redrive(page, queue, [job]), undefined, keyOf(job));
  }

  /** @param {Job} job */
  discardButton(job) {
    const { page, queue } = this;
    return queue && action(queue.may_discard, 'Discard', () => discard(page, queue, [job]), 'danger', keyOf(job));
  }

  /** @type {(queue: Details, listed: Job[]) => Element} */
  toolbar(queue, listed) {
    // Only listed jobs are changed, even if others were selected earlier.
    const chosen = listed.filter(job => this.selected.has(keyOf(job)));
    const search = (/** @type {string} */ text) => this.choose({ text, partition: '', offset: '' }, false, TYPING_MS);
    return h('div.toolbar', { 'data-key': 'toolbar' },
      searchField('Search failed jobs', this.page.parameters.text ?? '', search),
      chosen.length > 0 && h('div.actions', {}, h('span.soft', {}, `${number(chosen.length)} selected`),
        action(queue.may_discard, 'Discard selected', () => discard(this.page, queue, chosen), 'danger'),
        action(queue.may_redrive, 'Redrive selected', () => redrive(this.page, queue, chosen))));
  }

  /** @type {(jobs: Job[], label: string) => Element} */
  checkbox(jobs, label) {
    const checked = jobs.every(job => this.selected.has(keyOf(job)));
    const onchange = () => {
      jobs.forEach(job => checked ? this.selected.delete(keyOf(job)) : this.selected.set(keyOf(job), job));
      this.page.redraw();
    };
    return h('input', { type: 'checkbox', 'aria-label': label, checked, onchange });
  }

  /** @type {(queue: Details, found: Found) => unknown} */
  list(queue, { jobs, next, isSearching }) {
    const { parameters } = this.page;
    if (jobs.length === 0) {
      const isWhole = !next && !parameters.offset;
      const none = parameters.text ? `No failed job matches${isWhole ? '' : ' in this part of the dead-letter topic'}. Jobs without a copy are not searched.`
        : isWhole ? 'No failed job waits for a redrive.' : 'This part of the dead-letter topic has no jobs of the queue.';
      return !isSearching && h('p.soft', {}, none);
    }
    const row = (/** @type {Job} */ job) => h('tr', { 'data-key': keyOf(job), 'data-row': true, class: parameters.record === keyOf(job) && 'open' },
      queue.may_discard && h('td.pick', {}, this.checkbox([job], `Select ${keyOf(job)}`)),
      h('th.job', { scope: 'row' }, h('a.mono', { href: `${link('queues', this.name)}?${new URLSearchParams({ ...parameters, record: keyOf(job) })}`, 'aria-label': `Open ${keyOf(job)}` },
        job.key && [h('span.soft', {}, brief(job.key)), ' '], job.key || job.value ? brief(job.value) : 'No copy of the job')),
      h('td.num', { 'data-label': 'attempts' }, number(job.attempts)),
      h('td.names', {}, job.isRejected === null ? 'unknown' : job.isRejected ? 'rejected' : 'out of attempts'),
      h('td.names.extra', {}, time(job.time, { seconds: true })), h('td.extra', {}, this.redriveButton(job)));
    return table([...queue.may_discard ? [['th.pick', this.checkbox(jobs, 'Select all listed')]] : [],
      ['th.grow', 'Job'], ['th.num', 'Attempts'], ['th', 'Cause'], ['th.extra', 'Failed'], ['th.extra', h('span.hidden', {}, 'Action')]], jobs.map(row));
  }

  /** @type {(topic: string, found: Found) => Element} */
  footer(topic, { jobs, next, isSearching }) {
    const { offset, text } = this.page.parameters;
    if (isSearching) return h('p.soft.pages', { role: 'status' }, `Searching: ${plural(jobs.length, 'job')} so far`);
    /** @type {(label: string, position: object) => Element} */
    const turn = (label, position) => h('button', { type: 'button', onclick: () => this.choose(position, true) }, label);
    return h('p.soft.pages', {}, Boolean(offset) && turn('Newest', { partition: '', offset: '' }), next && turn(text ? 'Search older' : 'Older', next),
      h('span', {}, 'Redriven and discarded jobs stay in ', h('a.mono', { href: link('topics', topic) }, topic), '.'));
  }
}
