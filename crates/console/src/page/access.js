// The frame of the lists of users, ACLs and quotas.

import { h } from './dom.js';
import { number } from './format.js';
import { follow } from './loading.js';
import { empty, link, loading, searchField, stale, trouble } from './pieces.js';

/** @typedef {import('./loading.js').Page} Page */

const TABS = { users: 'Users', acls: 'ACLs', quotas: 'Quotas' };

/**
 * A list that the node filters.
 * @template {{ rows: unknown[], found: number }} List
 * @param {Page} page
 * @param {string} route
 * @param {object} fixed Parameters besides the filter.
 * @param {(list: List) => { button: unknown, table: unknown, none: unknown, note: unknown }} parts
 */
export function filteredList(page, route, fixed, parts) {
  /** @type {List | null} */
  let list = null;
  /** @type {Error | null} */
  let failure = null;
  const choose = follow(page, route, fixed, (answer, error) => { [list, failure] = [answer ?? list, error]; });
  return () => {
    if (!list) return failure ? trouble(failure) : loading();
    const { find = '' } = page.parameters;
    const { button, table, none, note } = parts(list);
    return [
      h('div.toolbar', {}, searchField('Filter', find, (/** @type {string} */ find) => choose({ find })), h('div.actions', {}, button)),
      stale({ failure }),
      list.found > 0 ? table : find ? empty('No matches', 'The filter matches substrings and ignores case.') : none,
      list.found > 0 && h('p.soft', {},
        list.found > list.rows.length && `The first ${number(list.rows.length)} of ${number(list.found)} are listed: use the filter. `, note),
    ];
  };
}

/**
 * @param {Page} page
 * @param {keyof typeof TABS} chosen
 * @param {() => unknown} render
 */
export function accessTab(page, chosen, render) {
  page.title(TABS[chosen]);
  return () => [
    h('header.headline', {}, h('h1', {}, 'Access')),
    h('nav.tabs', { 'aria-label': 'Access' }, Object.entries(TABS).map(([tab, label]) =>
      h('a', { href: link(tab), 'aria-current': tab === chosen && 'page' }, label))),
    render(),
  ];
}
