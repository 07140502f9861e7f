// Groups of all kinds: who reads what, and how much is left.

import { h } from './dom.js';
import { action } from './form.js';
import { number, plural } from './format.js';
import { causes, eventSection } from './group-events.js';
import { deleteGroup, resetOffsets } from './group-forms.js';
import { followHistory } from './history.js';
import { ageText, lagCaveats, lagSentence, lagText, partitionTags, trendSentence, trendState, waitingSection } from './lag.js';
import { may, mayResetOffsets } from './permissions.js';
import { bar, empty, link, loading, noneYet, searchField, sortable, sorted, stale, trouble } from './pieces.js';
import { ask } from './server.js';

// The last list is there at once when somebody comes back to it.
let answer = null;

export function groups(page) {
  page.title('Groups');
  page.every(3000, async () => { answer = await ask('groups', { find: page.parameters.find }, { signal: page.signal }); });
  return () => {
    if (!answer) return page.failure ? trouble(page.failure) : loading();
    const find = page.parameters.find ?? '';
    const rows = answer.groups.filter(group => group.name.toLowerCase().includes(find.trim().toLowerCase()));
    return [
      h('header.headline.row', {}, h('h1', {}, 'Groups'), h('p', {}, plural(answer.found, 'group'))),
      stale(page), incomplete(answer),
      h('div.toolbar', {}, searchField('Filter by name', find, value => page.go({ ...page.parameters, find: value }))),
      rows.length ? groupTable(page, rows) : find ? empty('No group has such a name', 'The filter matches substrings and ignores case.')
        : !answer.isIncomplete && noneYet('groups', 'A group appears here with its first member or committed offset.'),
      answer.found > answer.groups.length && h('p.soft', {}, `The first ${number(answer.groups.length)} of ${number(answer.found)} are shown: type a part of a name.`),
    ];
  };
}

const STATES = { Stable: 'good', Empty: '', Dead: '', PreparingRebalance: 'warn', CompletingRebalance: 'warn', Assigning: 'warn', Reconciling: 'warn' };
const WORDS = { Stable: 'stable', Empty: 'no members', Dead: 'gone', PreparingRebalance: 'rebalancing', CompletingRebalance: 'rebalancing', Assigning: 'rebalancing', Reconciling: 'rebalancing' };

// What consumers are in is not said, because most groups are of them.
const kindOf = kind => kind !== 'consumer' && h('span.tag', {}, kind);
const stateOf = state => h('span', { class: `state ${STATES[state] ?? ''}` }, WORDS[state] ?? state.toLowerCase());

export const incomplete = ({ isIncomplete }) => isIncomplete && h('p.stale', {}, 'Groups may be missing from this list: a coordinator is unavailable, or there are too many groups.');

const size = ({ minLag, maxLag }) => maxLag ?? minLag;
// An unknown lag may be the highest.
const rank = ({ maxLag }) => maxLag ?? Number.MAX_VALUE;

export function groupTable(page, groups) {
  const most = Math.max(...groups.map(size));
  const rows = sorted(groups, page, '-lag', { name: group => group.name, lag: rank, members: group => group.members, age: group => group.age });
  const row = group => h('tr', { 'data-key': group.name, 'data-row': true },
    h('th', { scope: 'row' }, h('a.mono.whole', { href: link('groups', group.name) }, group.name || '(no name)'), kindOf(group.kind)),
    h('td', {}, stateOf(group.state)),
    h('td', {}, trendState(group)),
    h('td.num.wide', {}, number(group.members)),
    h('td.wide.mono.names', {}, (group.topics ?? []).join(', ')),
    h('td.num', { 'data-label': 'time lag' }, ageText(group)),
    h('td.num.size.lag', { 'data-label': 'behind' }, group.maxLag !== null && bar(size(group), most, 'warn'), h('span', {}, lagText(group))));
  return h('table.groups', {}, h('thead', {}, h('tr', {}, sortable(page, 'name', 'Name', { class: 'grow' }), h('th', { scope: 'col' }, 'State'), h('th', { scope: 'col' }, 'Trend'),
    sortable(page, 'members', 'Members', { class: 'num wide' }, true), h('th.wide', { scope: 'col' }, 'Reads'), sortable(page, 'age', 'Time lag', { class: 'num' }, true), sortable(page, 'lag', 'Consumer lag', { class: 'num' }, true))),
  h('tbody', {}, rows.map(row)));
}

export function group(page, name) {
  page.title(name);
  let state = null;
  const history = followHistory(page, { group: name });
  page.every(2000, async () => { state = await ask('group', { name }, { signal: page.signal }); });
  return () => {
    if (!state || page.failure?.status === 404) return page.failure ? trouble(page.failure) : loading();
    return [
      h('header.headline.topic', {},
        h('p.crumb', {}, h('a', { href: '#/groups' }, 'Groups')),
        h('h1.mono', {}, state.name, kindOf(state.kind)),
        h('p', {}, page.failure ? 'The current lag is unknown.' : lagSentence(state), ' ', stateOf(state.state)),
        !page.failure && trendSentence(state),
        state.queue && h('p', {}, state.queue === name ? 'This group runs the jobs of the queue ' : 'Keep this group. It records the redriven jobs of the queue ',
          h('a.mono', { href: link('queues', state.queue) }, state.queue), '.'),
        h('div.actions', {}, action(may(page, 'Delete', 'group', name), 'Delete the group', () => deleteGroup(page, name), 'danger'),
          action(mayResetOffsets(page, name, state.partitions.map(it => it.topic)), 'Reset offsets', () => resetOffsets(page, state), 'primary'))),
      stale(page),
      causes(state),
      lagCaveats(state),
      history(),
      waitingSection(state),
      h('section', {}, h('h2', {}, 'Partitions'), state.partitions.length ? partitionTable(page, state) : h('p.soft', {}, 'The group has no assignments or committed offsets.')),
      eventSection(page, state),
      h('section', {}, h('h2', {}, 'Members'), state.members.length ? memberTable(state) : h('p.soft', {}, 'The group has no active members. The offsets stay until they expire.'),
        h('p.soft', {}, `Broker ${state.coordinator} coordinates this group${state.assignor ? `, which shares its partitions by “${state.assignor}”` : ''}.`)),
    ];
  };
}

// Kafka Streams names a thread's client after the application, with an id of the process.
const short = ({ name, kind }, client) => kind === 'streams' && client.startsWith(`${name}-`)
  ? client.slice(name.length + 1).replace(/^([0-9a-f]{8})(-[0-9a-f]{4}){3}-[0-9a-f]{12}/, '$1').replace(/-consumer$/, '') : client;

function partitionTable(page, state) {
  const most = Math.max(...state.partitions.map(size));
  const rows = sorted(state.partitions, page, 'partition', { partition: p => `${p.topic}-${p.partition}`, lag: rank, age: p => p.age });
  const name = at => state.members[at].instance ?? short(state, state.members[at].client);
  // Members of a share group read the same partitions.
  const readers = members => members.length === 0 ? h('span.none', {}, 'nobody') : members.length > 2 ? plural(members.length, 'member') : members.map(name).join(', ');
  const row = at => h('tr', { 'data-key': `${at.topic}-${at.partition}`, 'data-row': true },
    h('th', { scope: 'row' }, h('a.mono.whole', { href: `${link('topics', at.topic)}?partition=${at.partition}&start=offset&offset=${at.committed ?? 0}` }, `${at.topic}-${at.partition}`), partitionTags(at)),
    h('td.num', { 'data-label': state.kind === 'share' ? 'finished' : 'committed' }, number(at.committed)),
    h('td.num', { 'data-label': 'end' }, number(at.end)),
    h('td.wide', {}, readers(at.members)),
    h('td.num', { 'data-label': 'time lag' }, ageText(at)),
    h('td.num.size.lag', { 'data-label': 'behind' }, at.maxLag !== null && bar(size(at), most, 'warn'), h('span', {}, lagText(at))));
  return h('table.partitions', {}, h('thead', {}, h('tr', {}, sortable(page, 'partition', 'Partition', { class: 'grow' }), h('th.num', { scope: 'col' }, state.kind === 'share' ? 'Start offset' : 'Committed'), h('th.num', { scope: 'col' }, 'End'),
    h('th.wide', { scope: 'col' }, 'Read by'), sortable(page, 'age', 'Time lag', { class: 'num' }, true), sortable(page, 'lag', 'Consumer lag', { class: 'num' }, true))),
  h('tbody', {}, rows.map(row)));
}

function memberTable(state) {
  const hasHosts = state.members.some(member => member.host);
  const row = member => h('tr', { 'data-key': member.id },
    h('th', { scope: 'row' }, member.instance ?? member.client), h('td.mono.names', {}, member.id), hasHosts && h('td.mono', {}, member.host),
    h('td.num', { 'data-label': 'partitions' }, number(member.partitions)));
  const head = (name, kind) => h('th', { scope: 'col', class: kind }, name);
  return h('table', {}, h('thead', {}, h('tr', {}, head('Client', 'grow'), head('Member', ''), hasHosts && head('Address', ''), head('Partitions', 'num'))),
    h('tbody', {}, state.members.map(row)));
}
