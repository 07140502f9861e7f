// Job queues: their jobs by state, their workers and their settings.

import { h } from './dom.js';
import { FailedJobs } from './failed-jobs.js';
import { action } from './form.js';
import { duration, number, plural } from './format.js';
import { followHistory } from './history.js';
import { discardAll, redriveAll } from './job-forms.js';
import { now } from './live.js';
import { empty, fact, link, loading, noneYet, searchField, sentence, stale, table, trouble } from './pieces.js';
import { settingsSection } from './queue-settings.js';
import { ask } from './server.js';

/**
 * @typedef {import('./loading.js').Page} Page
 * @typedef {'ready' | 'running' | 'scheduled' | 'retrying' | 'behind_key' | 'dead_letters' | 'unfinished' | 'removed' | 'oldest_due_ms'} Count
 * @typedef {Record<Count, number | null> & { queue: string, topics: string[], worker_count: number, dead_letter_topic: string | null, dead_letter_topic_id?: string | null }} Queue
 * @typedef {{ topic: string, partition: number, first_offset: number, last_offset: number, member_id: string | null, attempts: number, remaining_ms: number }} Held
 * @typedef {Queue & { held?: { running: Held[], retrying: Held[], unknown_partitions: number }, workers: Record<string, string>[], settings: import('./queue-settings.js').Setting[], problems: string[], stalled_since: number | null, may_redrive: boolean, may_discard: boolean }} Details
 */

const WORDS = { unit: 'jobs', produced: 'Added', consumed: 'Finished or failed', lag: 'Unfinished', title: 'Backlog' };

/** @param {number | null} value */
const count = value => value === null ? 'unknown' : number(value);

/** @type {[string, (queue: Queue) => string][]} */
const COLUMNS = [
  ['Ready', it => count(it.ready)],
  ['Running', it => count(it.running)],
  ['Scheduled', it => count(it.scheduled)],
  ['Retrying', it => count(it.retrying)],
  ['Dead', it => it.dead_letter_topic ? count(it.dead_letters) : 'not kept'],
  ['Oldest due', ({ oldest_due_ms: ms }) => ms === null ? 'unknown' : ms === 0 ? '–' : duration(ms)],
  ['Workers', it => number(it.worker_count)],
];

/** @param {string[]} problems */
const caveats = problems => problems.map(problem => h('p.stale', {}, sentence(problem)));

/** @param {Queue} queue */
const tags = ({ ready, removed, worker_count: workers }) => [
  Boolean(ready) && workers === 0 && h('span.tag.warn', {}, 'no workers'),
  Boolean(removed) && h('span.tag.bad', {}, `${number(removed)} removed`),
];

/** @param {Page} page */
export function queues(page) {
  page.title('Queues');
  /** @type {{ queues: Queue[], problems: string[] } | null} */
  let listed = null;
  page.every(3000, async () => { listed = await ask('queues', { find: page.parameters.find }, { signal: page.signal }); });
  return () => {
    if (!listed) return page.failure ? trouble(page.failure) : loading();
    const find = page.parameters.find ?? '';
    const rows = listed.queues.map(it => h('tr', { 'data-key': it.queue, 'data-row': true },
      h('th', { scope: 'row' }, h('a.mono.whole', { href: link('queues', it.queue) }, it.queue), tags(it)),
      COLUMNS.map(([title, text]) => h('td.num', { 'data-label': title.toLowerCase() }, text(it)))));
    const none = find ? empty('No queue has such a name') : noneYet('queues', 'Create one with ', h('code', {}, 'raftsman queues create NAME'), '.');
    return [
      h('header.headline.row', {}, h('h1', {}, 'Queues'), h('p', {}, plural(rows.length, 'queue'))),
      stale(page), caveats(listed.problems),
      h('div.toolbar', { 'data-key': 'toolbar' }, searchField('Filter by name', find, (/** @type {string} */ value) => { page.go({ find: value }); page.reload(); })),
      rows.length > 0 ? table([['th.grow', 'Name'], ...COLUMNS.map(([title]) => ['th.num', title])], rows) : listed.problems.length === 0 && none,
    ];
  };
}

/** @type {(page: Page, name: string) => () => unknown} */
export function queue(page, name) {
  page.title(name);
  /** @type {Details | null} */
  let state = null;
  const history = followHistory(page, { group: name }, WORDS);
  const failedJobs = new FailedJobs(page, name);
  page.every(2000, async () => { state = await ask('queue', { name }, { signal: page.signal }); });
  return () => {
    if (!state) return page.failure ? trouble(page.failure) : loading();
    const isStalled = state.stalled_since !== null && state.worker_count > 0 && !state.running;
    return [
      headline(page, state), stale(page), caveats(state.problems),
      isStalled && h('p.stale', {}, `Stalled: jobs are due, but none has run for ${duration(now() - Number(state.stalled_since))}. Check the workers.`),
      Boolean(state.removed) && h('p.stale', {}, `Retention or DeleteRecords removed up to ${plural(state.removed, 'unfinished job')}. Remove the topic’s shortened retention.ms or its retention.bytes, and submit them again.`),
      // The number of held jobs changes all the time, which would move the failed jobs while the user selects them.
      history(), failedJobs.draw(state), heldJobs(state), workers(state), settingsSection(name, state.settings),
    ];
  };
}

/** @type {(page: Page, state: Details) => Element} */
const headline = (page, state) => h('header.headline.topic', {},
  h('p.crumb', {}, h('a', { href: '#/queues' }, 'Queues')),
  h('h1.mono', {}, state.queue, tags(state)),
  h('p', {}, state.unfinished === null ? 'An unknown number of jobs' : plural(state.unfinished, 'unfinished job'),
    state.topics.map((topic, index) => [index ? ', ' : ' in ', h('a.mono', { href: link('topics', topic) }, topic)]),
    '. The ', h('a', { href: link('groups', state.queue) }, 'share group'), ' has the details of each partition.'),
  h('div.actions', {}, Boolean(state.dead_letters) && [
    action(state.may_discard, 'Discard all failed', () => discardAll(page, state), 'danger'),
    action(state.may_redrive, 'Redrive all', () => redriveAll(page, state), 'primary')]),
  h('dl.facts', {}, COLUMNS.map(([title, text]) => fact(title, text(state))), Boolean(state.behind_key) && fact('Behind their key', number(state.behind_key))));

/** @param {Details} state */
function heldJobs({ held, workers, running, retrying }) {
  if (!held) return null;
  const worker = (/** @type {Held} */ { member_id: id }) => {
    const found = workers.find(it => it.member_id === id);
    return found ? `${found.client_id} at ${found.host.replace(/^\//, '')}` : `member ${id}, which has left`;
  };
  const row = (/** @type {Held} */ it) => h('tr', {},
    h('th', { scope: 'row' }, h('a.mono', { href: `${link('topics', it.topic)}?partition=${it.partition}&start=offset&offset=${it.first_offset}` },
      `${it.topic}-${it.partition} at ${it.first_offset}${it.last_offset > it.first_offset ? ` to ${it.last_offset}` : ''}`)),
    it.member_id !== null && h('td.lines.name', {}, worker(it)), h('td.num', { 'data-label': 'attempts' }, number(it.attempts)), h('td.num', {}, duration(it.remaining_ms)));
  /** @type {(title: string, jobs: Held[], total: number | null, heads: string[][]) => unknown} */
  const section = (title, jobs, total, heads) => {
    const shown = jobs.reduce((sum, it) => sum + it.last_offset - it.first_offset + 1, 0);
    return jobs.length > 0 && h('section', { 'data-key': title }, h('h2', {}, title), table([['th.grow', 'Jobs'], ...heads], jobs.map(row)),
      Number(total) > shown && h('p.soft', {}, `The first ${number(shown)} of ${number(total)} are shown.`));
  };
  return [
    held.unknown_partitions > 0 && h('p.stale', {}, `The running and retrying jobs of ${plural(held.unknown_partitions, 'partition')} are unknown.`),
    section('Running jobs', held.running, running, [['th', 'Worker'], ['th.num', 'Attempt'], ['th.num', 'Lock expires in']]),
    section('Retrying jobs', held.retrying, retrying, [['th.num', 'Failed attempts'], ['th.num', 'Next attempt in']]),
  ];
}

/** @param {Details} state */
const workers = state => h('section', { 'data-key': 'workers' }, h('h2', {}, 'Workers'), state.workers.length === 0 ? h('p.soft', {}, 'No worker is running.')
  : table([['th.grow', 'Client'], ['th', 'Member'], ['th', 'Address']], state.workers.map(worker => h('tr', {},
    h('th', { scope: 'row' }, worker.client_id), h('td.mono.names', {}, worker.member_id), h('td.mono', {}, worker.host.replace(/^\//, ''))))));
