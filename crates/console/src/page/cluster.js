// The cluster at a glance, and single brokers.

import { copy, h } from './dom.js';
import { followHealth } from './findings.js';
import { bytes, duration, number, plural, time } from './format.js';
import { followHistory } from './history.js';
import { followIntegrity, integritySection } from './integrity.js';
import { live, now, onChange } from './live.js';
import { bar, fact, link, loading, stale, trouble } from './pieces.js';
import { ask } from './server.js';
import { settingsList } from './settings.js';

export function cluster(page) {
  page.title('');
  let disks = {};
  let moves = [];
  page.every(10000, async () => {
    const answer = await ask('disks', {}, { signal: page.signal });
    disks = Object.fromEntries(answer.brokers.map(usage => [usage.broker, usage]));
  });
  page.every(2000, async () => {
    moves = live.cluster?.moving === 0 ? [] : (await ask('moves', {}, { signal: page.signal })).moves;
  });
  const headline = followHealth(page);
  const history = followHistory(page, {});
  return () => {
    const state = live.cluster;
    // The notice above says what is wrong.
    if (!state) return live.lostAt ? null : loading();
    return [
      headline(facts(state)),
      !live.lostAt && stale(page),
      state.buildNotice && h('p.soft', {}, state.buildNotice),
      h('section', { 'aria-label': 'Brokers' }, brokerTable(state, disks), legend(state)),
      history(),
      moves.length > 0 && h('section', {}, h('h2', {}, 'Ongoing reassignments'), moveList(moves, state.moving)),
      h('div.columns', {},
        h('section', {}, h('h2', {}, 'Latest events'), eventList(state)),
        h('section', {}, h('h2', {}, 'Connect'), connect(state))),
    ];
  };
}

const demotion = broker => `It is demoted because ${broker.demotionReason}. It leads ${plural(broker.leaders, 'partition')}, and ${number(broker.behind)} of its replicas are outside the ISR.`;

// While this page's node does not respond, its last report is no evidence that a broker is up.
const stateOf = broker => live.lostAt && broker.state !== 'down' ? 'unknown' : broker.state;

const brokenLinks = broker => `unreachable from broker${broker.unreachableFrom.length > 1 ? 's' : ''} ${broker.unreachableFrom.join(', ')}`;

function brokerCount({ brokers }) {
  const [down, unknown] = ['down', 'unknown'].map(word => brokers.filter(broker => stateOf(broker) === word).length);
  const up = brokers.length - down - unknown;
  if (up === brokers.length) return number(up);
  if (unknown && !up) return 'unknown';
  return `${up} of ${brokers.length} up${unknown ? `, ${unknown} unknown` : ''}`;
}

function facts(state) {
  return [fact('Brokers', brokerCount(state)), fact('Topics', number(state.topics), '#/topics'),
    fact('Partitions', number(state.partitions)), fact('Controller', live.lostAt || !state.inContact ? 'unknown' : state.controller === null ? 'none' : `Node ${state.controller}`)];
}

function brokerTable(state, disks) {
  const row = broker => {
    const isDown = broker.state === 'down';
    const isUnknown = stateOf(broker) === 'unknown';
    const since = state.events.find(event => event.kind === 'broker-down' && event.broker === broker.id)?.at;
    const traffic = !isDown && !isUnknown && disks[broker.id]?.traffic;
    const tags = [
      isUnknown && h('span.tag.warn', { title: 'This page has no current information about the broker' }, 'unknown'),
      !isUnknown && broker.id === state.controller && h('span.tag', { title: 'The active controller decides about leaders and topics' }, 'controller'),
      broker.id === state.node && h('span.tag.plain', { title: 'This page comes from here' }, 'this page'),
      broker.rack && h('span.tag.plain', {}, `rack ${broker.rack}`),
      broker.state === 'stopping' && h('span.tag.warn', {}, 'stopping'),
      broker.unreachableFrom.length > 0 && h('span.tag.bad', {}, brokenLinks(broker)),
      broker.demotionReason && h('span.tag.warn', { title: demotion(broker) }, 'demoted'),
      broker.failedDirectories > 0 && h('span.tag.bad', {}, plural(broker.failedDirectories, 'failed disk')),
      broker.kafka !== state.kafka && broker.kafka && h('span.tag.plain', {}, `supports metadata.version ${broker.kafka}`),
    ];
    return h('tr', { class: isDown ? 'down' : isUnknown ? 'unconfirmed' : '', 'data-key': `broker-${broker.id}`, 'data-row': true },
      h('th.id', { scope: 'row' }, h('a', { href: link('brokers', broker.id) }, h('span.hidden', {}, 'Broker '), broker.id)),
      h('td.address', {}, h('span.mono', {}, broker.address ?? 'no address'), ' ', isDown
        ? h('span.tag.bad', {}, since ? `down for ${duration(now() - since)}` : 'down') : tags,
        broker.isInMaintenance && h('span.tag.warn', {}, 'maintenance')),
      h('td.raft', {}, raft(broker, state)),
      h('td.num', { 'data-label': 'leads' }, number(broker.leaders)),
      h('td.num', { 'data-label': 'replicas' }, number(broker.replicas)),
      h('td.num', { 'data-label': 'in' }, traffic ? `${bytes(traffic.written)}/s` : '–'),
      h('td.num', { 'data-label': 'out' }, traffic ? `${bytes(traffic.read)}/s` : '–'),
      h('td.disk', {}, isDown || isUnknown ? '' : disk(disks[broker.id]?.directories)));
  };
  return h('table.brokers', {},
    h('thead', {}, h('tr', {}, h('th', { scope: 'col' }, h('span.hidden', {}, 'Broker')), h('th', { scope: 'col' }, 'Address'),
      h('th', { scope: 'col' }, 'Partitions'), h('th.num', { scope: 'col' }, 'Leads'), h('th.num', { scope: 'col' }, 'Replicas'),
      h('th.num', { scope: 'col' }, 'In'), h('th.num', { scope: 'col' }, 'Out'), h('th.num', { scope: 'col' }, 'Disk'))),
    h('tbody', {}, state.brokers.map(row)));
}

// Every partition as a piece of a log: brokers together are the raft.
function raft(broker, state) {
  if (!broker.raft) {
    const followers = broker.replicas - broker.leaders - broker.behind;
    const part = (count, kind) => count > 0 && h('span', { class: kind, share: count / Math.max(1, state.partitions) });
    return h('span.shares', { 'aria-hidden': 'true' }, part(broker.leaders, 'lead'), part(followers, 'sync'), part(broker.behind, 'behind'));
  }
  const width = broker.raft.length > 100 ? 1 : 0.86;
  const pieces = kind => Array.from(broker.raft, (letter, i) => letter === kind ? `M${i} 0h${width}v1h-${width}z` : '').join('');
  return h('svg', { viewBox: `0 0 ${Math.max(1, broker.raft.length)} 1`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
    h('path.lead', { d: pieces('L') }), h('path.sync', { d: pieces('s') }), h('path.copy-to', { d: pieces('c') }), h('path.behind', { d: pieces('b') }));
}

const legend = state => state.brokers.some(broker => broker.replicas > 0) && h('p.legend', { 'aria-hidden': 'true' },
  h('span.lead', {}, 'leads'), h('span.sync', {}, 'in sync'), state.moving > 0 && h('span.copy-to', {}, 'being copied'), h('span.behind', {}, 'behind or down'));

function disk(directories) {
  if (!directories?.some(directory => !directory.isOffline)) return '–';
  const sum = name => directories.reduce((all, directory) => all + (directory[name] ?? 0), 0);
  const [total, free] = [sum('total'), sum('free')];
  if (!total) return bytes(sum('bytes'));
  const share = 1 - free / total;
  return [bar(total - free, total, share > 0.95 ? 'bad' : share > 0.88 ? 'warn' : 'calm'), h('span', {}, `${bytes(free)} free`)];
}

function moveList(moves, all) {
  const row = ({ topic, partition, adding, removing }) => h('li', { 'data-key': `${topic}-${partition}` },
    h('a.mono', { href: link('topics', topic, 'partitions') }, `${topic}-${partition}`),
    h('span', {}, adding.map(({ broker, bytes: there, of }) => h('span.move', {}, `to broker ${broker} `, bar(there ?? 0, of),
      h('span.num', {}, there === null || of === null ? 'unknown' : of > 0 && `${Math.min(100, Math.floor(100 * there / of))} %`))),
    removing.length > 0 && h('span.soft', {}, ` leaves broker ${removing.join(', ')}`)));
  return [h('ul.moves', {}, moves.map(row)), all > moves.length && h('p.soft', {}, `and ${plural(all - moves.length, 'partition')} more`)];
}

const topicLink = name => h('a.mono', { href: link('topics', name) }, name);

// A sentence for each kind of event that the node reports.
const SENTENCES = {
  'broker-down': event => ['bad', [`Broker ${event.broker} went down`, event.led > 0 && `; ${plural(event.led, 'partition has', 'partitions have')} another leader now`,
    event.leaderless > 0 && `; ${plural(event.leaderless, 'partition has', 'partitions have')} no leader`]],
  'broker-up': event => ['good', `Broker ${event.broker} is up`],
  'broker-stopping': event => ['', `Broker ${event.broker} is being stopped`],
  'broker-demoted': event => ['warn', `Broker ${event.broker} was demoted because ${event.reason}`],
  'maintenance-started': event => ['warn', `Node ${event.node} entered maintenance`],
  'maintenance-ended': event => ['good', `Node ${event.node} left maintenance`],
  'broker-restored': event => ['good', `Broker ${event.broker} is no longer demoted`],
  'broker-removed': event => ['', `Broker ${event.broker} was removed from the cluster`],
  controller: event => ['', `Node ${event.node} is the controller now`],
  contact: event => event.is_there ? ['good', 'This node reconnected to the controllers'] : ['bad', 'This node lost its connection to the controllers'],
  'topic-created': event => ['', [topicLink(event.topic), ` was created with ${plural(event.partitions, 'partition')}`]],
  'topic-deleted': event => ['', [h('span.mono', {}, event.topic), ' was deleted']],
  'move-started': event => ['', [`${plural(event.partitions, 'partition')} of `, topicLink(event.topic), ' began to move']],
  'move-ended': event => ['', [`${plural(event.partitions, 'partition')} of `, topicLink(event.topic), event.partitions === 1 ? ' has moved' : ' have moved']],
  'move-cancelled': event => ['', [`The move of ${plural(event.partitions, 'partition')} of `, topicLink(event.topic), ' was cancelled']],
  'fell-behind': event => ['warn', `${plural(event.partitions, 'partition')} lost a replica that fell behind`],
  'caught-up': event => ['good', `${plural(event.partitions, 'partition is', 'partitions are')} fully in sync again`],
};

function eventList(state) {
  if (!state.events.length) return h('p.soft', {}, `Nothing happened since node ${state.node} started.`);
  const today = new Date(now()).toDateString();
  return h('ol.events', {}, state.events.slice(0, 12).map(event => {
    const [tone, text] = SENTENCES[event.kind]?.(event) ?? ['', event.kind];
    const isToday = new Date(event.at).toDateString() === today;
    return h('li', { class: tone, 'data-key': `${event.at}-${event.kind}-${event.broker ?? event.topic ?? ''}` },
      time(event.at, { withDate: !isToday, seconds: true }), h('span', {}, text));
  }));
}

function connect(state) {
  const addresses = state.brokers.filter(broker => broker.state !== 'down').map(broker => broker.address).join(',');
  return [
    h('p', {}, 'Any Kafka client works. Give it this:'),
    h('p.copy', {}, h('code', {}, h('span.soft', {}, 'bootstrap.servers='), addresses),
      h('button.quiet', { type: 'button', onclick: () => copy(addresses, 'Addresses copied') }, 'Copy')),
    h('dl.small', {}, h('dt', {}, 'Cluster'), h('dd.mono', {}, state.clusterId ?? 'not formed yet'),
      h('dt', {}, 'Raftsman'), h('dd', {}, `${state.release}${state.commit ? ` (${state.commit})` : ''} on node ${state.node}`),
      state.kafka && [h('dt', {}, 'metadata.version'), h('dd', {}, state.kafka)]),
  ];
}

export function broker(page, id) {
  page.title(`Broker ${id}`);
  let directories = null;
  let settings = null;
  let isHidden = false;
  page.every(10000, async () => {
    const answer = await ask('disks', {}, { signal: page.signal });
    isHidden = answer.isHidden;
    directories = answer.brokers.find(({ broker }) => String(broker) === id)?.directories ?? [];
    settings ??= (await ask('broker-settings', { id }, { signal: page.signal })).settings;
  });
  const integrity = followIntegrity(page);
  onChange(() => page.redraw(), page.signal);
  return () => {
    const state = live.cluster;
    if (!state) return loading();
    const found = state.brokers.find(candidate => String(candidate.id) === id);
    if (!found) return trouble({ status: 404, message: `The cluster has no broker ${id}` });
    const word = { up: 'up', down: 'down', stopping: 'being stopped', unknown: 'in an unknown state' }[stateOf(found)];
    return [
      h('header.headline', {},
        h('p.crumb', {}, h('a', { href: '#/' }, 'Cluster')),
        h('h1', { class: { up: 'good', unknown: 'unknown' }[stateOf(found)] ?? 'bad' }, `Broker ${id} is ${word}`),
        found.unreachableFrom.length > 0 && h('p', {}, `It is ${brokenLinks(found)}.`),
        found.demotionReason && h('p', {}, demotion(found)),
        h('dl.facts', {}, fact('Address', found.address), fact('Leads', plural(found.leaders, 'partition')),
          fact('Replicas', number(found.replicas)), fact('Behind', number(found.behind)), found.rack && fact('Rack', found.rack))),
      found.state !== 'down' && stale(page),
      !isHidden && h('section', {}, h('h2', {}, 'Disks'), directories === null ? loading() : directoryTable(directories, found)),
      integritySection(integrity.find(({ broker }) => String(broker) === id)),
      settings && h('section', {}, h('h2', {}, 'Settings'), settingsList(page, settings, 'this broker')),
    ];
  };
}

function directoryTable(directories, broker) {
  if (!directories.length) {
    return h('p.soft', {}, broker.state === 'down' ? 'Disk usage is unavailable while the broker is down.' : 'The broker is not responding.');
  }
  const row = directory => h('tr', { 'data-key': directory.path },
    h('th.mono', { scope: 'row' }, directory.path, directory.isOffline && h('span.tag.bad', {}, 'failed')),
    h('td.num', { 'data-label': 'replicas' }, number(directory.replicas)), h('td.num', { 'data-label': 'records' }, bytes(directory.bytes)),
    h('td.disk', {}, disk([directory])));
  return h('table', {}, h('thead', {}, h('tr', {}, ['Directory', 'Replicas', 'Records', 'Disk'].map((name, i) =>
    h('th', { scope: 'col', class: i > 0 ? 'num' : 'grow' }, name)))), h('tbody', {}, directories.map(row)));
}
