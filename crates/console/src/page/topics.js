// The list of topics, and one topic with its tabs.

import { aclList } from './acls.js';
import { rounded } from './chart.js';
import { clientsTab, followRejections } from './clients.js';
import { h } from './dom.js';
import { action } from './form.js';
import { bytes, duration, number, plural } from './format.js';
import { groupTable, incomplete } from './groups.js';
import { followHistory } from './history.js';
import { live } from './live.js';
import { may } from './permissions.js';
import { bar, empty, link, loading, noneYet, replicas, searchField, sortable, sorted, stale, trouble } from './pieces.js';
import { openProduce } from './produce.js';
import { recordsTab } from './records.js';
import { ask } from './server.js';
import { settingsList } from './settings.js';
import { addPartitions, changeSetting, createTopic, deleteRecords, deleteTopic } from './topic-forms.js';

const ROWS = 300;

// The last list is there at once when somebody comes back to it.
let answer = null;

export function topics(page) {
  page.title('Topics');
  let rows = ROWS;
  page.every(5000, async () => { answer = await ask('topics', {}, { signal: page.signal }); });
  return () => {
    if (!answer) return page.failure ? trouble(page.failure) : loading();
    const { find = '', internal } = page.parameters;
    const needle = find.trim().toLowerCase();
    const inner = answer.topics.filter(topic => topic.isInternal).length;
    const fitting = answer.topics.filter(topic => (internal || needle || !topic.isInternal) && topic.name.toLowerCase().includes(needle));
    const all = sorted(fitting, page, 'name', { name: topic => topic.name, partitions: topic => topic.partitions,
      rate: topic => topic.rate, retention: ({ retention }) => retention && (retention.ms ?? Number.MAX_VALUE),
      size: topic => topic.bytes, bucket: topic => topic.bucketBytes, state: topic => severity(topic) });
    return [
      h('header.headline.row', {}, h('h1', {}, 'Topics'), h('p', {}, `${plural(answer.topics.length - inner, 'topic')}`)),
      stale(page),
      h('div.toolbar', {},
        searchField('Filter by name', find, value => page.go({ ...page.parameters, find: value })),
        h('label.check', {}, h('input', { type: 'checkbox', checked: Boolean(internal), onchange: event => page.go({ ...page.parameters, internal: event.target.checked ? 1 : '' }) }),
          `Internal (${inner})`),
        h('div.actions', {}, action(may(page, 'Create', 'cluster') || may(page, 'Create', 'any-topic'), 'Create a topic', () => createTopic(page), 'primary'))),
      all.length ? topicTable(page, all.slice(0, rows)) : noTopics(needle),
      all.length > rows && h('p', {}, h('button', { type: 'button', onclick: () => { rows += ROWS; page.redraw(); } }, `Show more of ${number(all.length)}`)),
      answer.found > answer.topics.length && h('p.soft', {}, `Only the first ${number(answer.topics.length)} of ${number(answer.found)} topics are listed.`),
    ];
  };
}

const noTopics = needle => needle
  ? empty('No topic has such a name', 'The filter matches substrings and ignores case.')
  : noneYet('topics', 'Create one: ', h('code', {}, `raftsman topics create orders -b ${live.cluster?.brokers[0]?.address ?? '127.0.0.1:9092'}`));

const severity = topic => topic.leaderless ? 4 : topic.readOnly ? 3 : topic.underReplicated ? 2 : topic.moving ? 1 : 0;

function health(topic) {
  if (topic.leaderless) return h('span.state.bad', {}, `${number(topic.leaderless)} offline`);
  if (topic.readOnly) return h('span.state.bad', {}, `${number(topic.readOnly)} reject writes`);
  if (topic.underReplicated) return h('span.state.warn', {}, `${number(topic.underReplicated)} not in sync`);
  if (live.cluster?.inContact === false) return h('span.state', {}, 'unknown');
  if (topic.moving) return h('span.state', {}, `${number(topic.moving)} moving`);
  return h('span.state.good', {}, topic.isMirror ? 'local replicas in sync' : 'in sync');
}

/** @param {{ ms: number | null, bytes: number | null, isCompacted: boolean } | null} retention */
function retentionText(retention) {
  if (!retention) return '–';
  const limits = [retention.ms !== null && duration(retention.ms), retention.bytes !== null && `${bytes(retention.bytes)} per partition`];
  return [retention.isCompacted && 'compacted', limits.filter(Boolean).join(' or ')].filter(Boolean).join(', ') || 'forever';
}

function topicTable(page, rows) {
  const largest = Math.max(...rows.map(topic => topic.bytes ?? 0));
  const hasBucket = rows.some(topic => topic.bucketBytes !== null);
  const row = topic => h('tr', { 'data-key': topic.name, 'data-row': true },
    h('th', { scope: 'row' }, h('a.mono.whole', { href: link('topics', topic.name) }, topic.name), topic.isMirror && h('span.tag', {}, 'mirror')),
    h('td.num', { 'data-label': 'partitions' }, number(topic.partitions)),
    h('td.num.wide', { 'data-label': 'replicas' }, `× ${topic.replicas}`),
    h('td.num', { 'data-label': 'records/s' }, topic.rate === null ? '–' : rounded(topic.rate)),
    h('td.num.wide', {}, retentionText(topic.retention)),
    h('td.num.size', {}, bar(topic.bytes ?? 0, largest, 'plain'), h('span', {}, bytes(topic.bytes))),
    hasBucket && h('td.num.wide', {}, bytes(topic.bucketBytes)),
    h('td', {}, health(topic)));
  return h('table.topics', {}, h('thead', {}, h('tr', {}, sortable(page, 'name', 'Name', { class: 'grow' }), sortable(page, 'partitions', 'Partitions', { class: 'num' }, true),
    h('th.num.wide', { scope: 'col' }, 'Replicas'), sortable(page, 'rate', 'Records/s', { class: 'num' }, true),
    sortable(page, 'retention', 'Retention', { class: 'num wide' }, true), sortable(page, 'size', hasBucket ? 'On disk' : 'Size', { class: 'num' }, true),
    hasBucket && sortable(page, 'bucket', 'In object storage', { class: 'num wide' }, true), sortable(page, 'state', 'State', {}, true))),
  h('tbody', {}, rows.map(row)));
}

// NaN if an offset is unknown.
const total = (state, offset) => state.partitionList.reduce((sum, partition) => sum + (partition[offset] ?? NaN), 0);

const count = ({ first, end }) => first === null || end === null ? null : end - first;

function recordCount({ partitionList }) {
  const known = partitionList.map(count).filter(records => records !== null);
  const sum = known.reduce((all, records) => all + records, 0);
  if (known.length === partitionList.length) return `about ${plural(sum, 'record')}`;
  return sum > 0 ? `about ${plural(sum, 'record')} in ${number(known.length)} of the partitions` : 'an unknown number of records';
}

const sizes = state => state.bucketBytes === null ? [state.bytes === null ? 'size unknown' : bytes(state.bytes)]
  : [`${bytes(state.bytes)} on disk`, `${bytes(state.bucketBytes)} ${state.isTiered ? 'in object storage' : 'backed up'}`];

const TABS = { records: 'Records', partitions: 'Partitions', history: 'History', settings: 'Settings', groups: 'Groups', clients: 'Clients', acls: 'ACLs' };

export function topic(page, name, chosen = 'records') {
  page.title(name);
  let state = null;
  let rate = null;
  page.every(3000, async () => {
    const [before, asked] = [state, performance.now()];
    state = await ask('topic', { name }, { signal: page.signal });
    const written = total(state, 'end') - total(before ?? state, 'end');
    rate = before ? Math.max(0, written) * 1000 / (asked - before.asked) : null;
    state.asked = asked;
  });
  const tab = { records: recordsTab, partitions: partitionsTab, history: historyTab, settings: settingsTab, groups: groupsTab, clients: clientsTab, acls: aclList }[chosen];
  const render = tab?.(page, name);
  const rejections = chosen === 'records' ? followRejections(page, name) : null;
  return () => {
    if (!tab) return trouble({ status: 404, message: `Topics have no tab “${chosen}”` });
    if (page.failure?.status === 404) return trouble(page.failure);
    const parts = state && [plural(state.partitions, 'partition'), plural(state.replicas, 'replica'), recordCount(state),
      rate > 0 && `${rate < 10 ? rate.toFixed(1) : number(Math.round(rate))} more each second`, ...sizes(state)];
    return [
      h('header.headline.topic', {},
        h('p.crumb', {}, h('a', { href: '#/topics' }, 'Topics')),
        h('h1.mono', {}, name),
        state && h('p', {}, parts.filter(Boolean).join(' · '), ' ', health(state)),
        state?.isMirror ? h('div.actions', {}, h('a', { href: '#/links' }, 'Read-only mirror of another cluster')) : h('div.actions', {},
          // Groups and transactions would not survive these changes of their topics.
          state && !state.isInternal && [action(may(page, 'Alter', 'topic', name), 'Add partitions', () => addPartitions(page, state)),
            action(may(page, 'Delete', 'topic', name), 'Delete records', () => deleteRecords(page, state), 'danger'),
            action(may(page, 'Delete', 'topic', name), 'Delete the topic', () => deleteTopic(page, state), 'danger')],
          action(may(page, 'Write', 'topic', name), 'Write a record', () => openProduce(page, name, state?.partitions ?? 1), 'primary'))),
      h('nav.tabs', { 'aria-label': 'Topic' }, Object.entries(TABS).map(([key, label]) =>
        h('a', { href: key === 'records' ? link('topics', name) : link('topics', name, key), 'aria-current': key === chosen ? 'page' : null }, label))),
      rejections?.(),
      render(state),
    ];
  };
}

function partitionsTab(page) {
  return state => {
    if (!state) return page.failure ? trouble(page.failure) : loading();
    const largest = Math.max(...state.partitionList.map(partition => partition.bytes ?? 0));
    const rows = sorted(state.partitionList, page, 'index', { index: p => p.index, leader: p => p.leader, size: p => p.bytes,
      records: count });
    const row = partition => h('tr', { 'data-key': partition.index, 'data-row': true },
      h('th.num', { scope: 'row', 'data-label': 'Partition' }, h('a.whole', { href: `${link('topics', state.name)}?partition=${partition.index}` }, partition.index)),
      h('td', {}, replicas(partition), partition.leader === null && h('span.state.bad', {}, 'offline'),
        partition.isReadOnly && h('span.state.bad', {}, 'rejects writes')),
      h('td.num.wide', {}, number(partition.first)),
      h('td.num.wide', {}, number(partition.end)),
      h('td.num', { 'data-label': 'records' }, number(count(partition))),
      h('td.num.size', {}, bar(partition.bytes ?? 0, largest, 'plain'), h('span', {}, bytes(partition.bytes))));
    return [h('section', {}, stale(page), h('table.partitions', {}, h('thead', {}, h('tr', {},
      sortable(page, 'index', 'Partition', { class: 'num' }), h('th.grow', { scope: 'col' }, 'Replicas'), h('th.num.wide', { scope: 'col' }, 'First offset'),
      h('th.num.wide', { scope: 'col' }, 'End'), sortable(page, 'records', 'Records', { class: 'num' }, true), sortable(page, 'size', state.isTiered ? 'On disk' : 'Size', { class: 'num' }, true))),
    h('tbody', {}, rows.map(row)))), state.bucketBytes !== null && bucketSection(state, rows)];
  };
}

const offsets = (first, end) => first === null || end === null ? '–' : first < end ? `${number(first)} to ${number(end - 1)}` : 'none';

function bucketSection(state, rows) {
  const cells = ({ first, end, firstLocal, bucket }) => ({
    'Offsets in object storage': bucket ? offsets(bucket.first, bucket.end) : 'none',
    'Offsets on disk': offsets(firstLocal, end),
    'Records not copied': first === null || end === null ? '–' : number(Math.max(0, end - Math.max(first, bucket?.end ?? 0))),
    'In object storage': bytes(bucket?.bytes ?? 0),
  });
  const row = partition => h('tr', { 'data-key': partition.index },
    h('th.num', { scope: 'row', 'data-label': 'Partition' }, partition.index),
    Object.entries(cells(partition)).map(([label, text]) => h('td.num', { 'data-label': label.toLowerCase() }, text)));
  return h('section', {}, h('h2', {}, state.isTiered ? 'Tiered storage' : 'Backup'),
    h('table', {}, h('thead', {}, h('tr', {}, ['Partition', ...Object.keys(cells(rows[0]))].map(label => h('th.num', { scope: 'col' }, label)))),
      h('tbody', {}, rows.map(row))));
}

function historyTab(page, name) {
  const history = followHistory(page, { topic: name });
  return () => [stale(page), history()];
}

function settingsTab(page, name) {
  let settings = null;
  page.every(15000, async () => { ({ settings } = await ask('topic-settings', { name }, { signal: page.signal })); });
  const button = topic => setting => action(may(page, 'AlterConfigs', 'topic', name), 'Change', () => changeSetting(page, topic, setting), 'quiet', setting.name);
  return state => settings && state ? [stale(page), settingsList(page, settings, 'this topic', button(state))] : page.failure ? trouble(page.failure) : loading();
}

function groupsTab(page, name) {
  let listed = null;
  page.every(3000, async () => { listed = await ask('groups', { topic: name }, { signal: page.signal }); });
  return () => {
    if (!listed) return page.failure ? trouble(page.failure) : loading();
    if (!listed.groups.length) return incomplete(listed) || empty('No group reads this topic', 'A group appears here when it has a member that reads it, or a committed offset.');
    return h('section', {}, stale(page), incomplete(listed), groupTable(page, listed.groups));
  };
}
