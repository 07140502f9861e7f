// Parts that several views have.

import { h } from './dom.js';
import { time } from './format.js';
import { live } from './live.js';

export const link = (...parts) => `#/${parts.map(encodeURIComponent).join('/')}`;

export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1) + (/[.!?]$/.test(text) ? '' : '.');

/**
 * Shows the parts between backticks as code.
 * @param {string} text
 */
export const withCode = text => text.split('`').map((part, i) => i % 2 ? h('code', {}, part) : part);

export const loading = () => h('p.loading', { role: 'status' }, 'Loading');

// What is shown instead of data that cannot be loaded.
export function trouble(error, retry) {
  const title = { 403: 'Not allowed', 404: 'Not found' }[error.status] ?? 'That did not work';
  return h('section.trouble', { 'data-key': 'trouble' },
    h('h1', {}, title),
    h('p', {}, sentence(error.message)),
    h('p', {}, retry && h('button', { type: 'button', onclick: retry }, 'Try again'),
      h('a', { href: '#/' }, 'Look at the cluster')));
}

// Why the data on the page is not refreshed any more.
export const stale = ({ failure }) => failure && h('p.stale', { role: 'status' },
  failure.status === 403 ? 'Not allowed' : failure.loadedAt ? ['As of ', time(failure.loadedAt, { withDate: false, seconds: true })] : 'Not up to date', `: ${failure.message}`);

export const empty = (title, ...advice) => h('div.empty', {}, h('p', {}, h('strong', {}, title)), advice.length > 0 && h('p', {}, advice));

/**
 * An empty list. ACLs may hide its entries.
 * @type {(things: string, ...advice: unknown[]) => Element}
 */
export const noneYet = (things, ...advice) => live.cluster?.isRestricted
  ? empty(`There are no ${things} that you may see`, 'Your ACLs may hide some. ', advice) : empty(`There are no ${things} yet`, advice);

/** @type {(name: string, value: unknown, href?: string) => Element} */
export const fact = (name, value, href) => h('div', {}, h('dt', {}, name), h('dd', {}, href ? h('a', { href }, value) : value));

// Each head is a selector and a title.
export const table = (heads, rows) => h('table', {},
  h('thead', {}, h('tr', {}, heads.map(([cell, title]) => h(cell, { scope: 'col' }, title)))), h('tbody', {}, rows));

// A field that filters a list, or searches.
export function searchField(label, value, oninput, properties = {}) {
  return h('input.search', { type: 'search', 'aria-label': label, placeholder: label, 'data-search': true, autocomplete: 'off',
    spellcheck: 'false', value, oninput: event => oninput(event.target.value),
    onkeydown: event => { if (event.key === 'Escape' && !event.target.value) event.target.blur(); }, ...properties });
}

// The replicas of a partition: the leader first and marked, those that are not in sync marked too.
export function replicas({ leader, replicas, isr, adding = [], removing = [] }) {
  const isUp = id => live.cluster?.brokers.some(broker => broker.id === id && broker.state !== 'down');
  const chip = id => {
    const [kind, meaning] = id === leader ? ['lead', 'leads'] : isr.includes(id) ? ['sync', 'in sync']
      : adding.includes(id) ? ['adding', 'is being added'] : ['behind', isUp(id) ? 'not in sync' : 'down'];
    const leaves = removing.includes(id) ? ', is being removed' : '';
    return h('span', { class: `replica ${kind} ${leaves && 'leaves'}`, title: `Broker ${id}: ${meaning}${leaves}` }, id,
      h('span.hidden', {}, ` ${meaning}${leaves}`));
  };
  return h('span.replicas', {}, replicas.map(chip));
}

// A bar for a share of a whole.
export const bar = (part, whole, kind = '') => h('span', { class: `meter ${kind}`, share: whole > 0 ? Math.min(1, part / whole) : 0, 'aria-hidden': 'true' });

// The head of a sorted column. `order` is the column's name, with a minus for descending.
export function sortable(page, name, label, properties = {}, descendingFirst = false) {
  const order = page.parameters.sort ?? '';
  const isHere = order.replace('-', '') === name;
  const direction = isHere ? (order.startsWith('-') ? 'descending' : 'ascending') : undefined;
  const first = descendingFirst ? `-${name}` : name;
  const other = descendingFirst ? name : `-${name}`;
  const next = order === first ? other : first;
  return h('th', { scope: 'col', 'aria-sort': direction, ...properties },
    h('button.sort', { type: 'button', onclick: () => page.go({ ...page.parameters, sort: next }) }, label,
      h('span', { 'aria-hidden': 'true' }, direction ? (direction === 'ascending' ? '↑' : '↓') : '')));
}

// Orders rows by the page's chosen column. Rows without a value come last.
export function sorted(rows, page, fallback, values) {
  const order = page.parameters.sort ?? fallback;
  const value = values[order.replace('-', '')] ?? values[fallback.replace('-', '')];
  const sign = order.startsWith('-') ? -1 : 1;
  const compare = (a, b) => {
    const [x, y] = [value(a), value(b)];
    if (x === y) return 0;
    if (x === null || x === undefined) return 1;
    if (y === null || y === undefined) return -1;
    return sign * (typeof x === 'string' ? x.localeCompare(y, 'en', { numeric: true }) : x - y);
  };
  return [...rows].sort(compare);
}
