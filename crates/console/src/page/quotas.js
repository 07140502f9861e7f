// Quotas of users, client ids and addresses.

import { accessTab, filteredList } from './access.js';
import { h } from './dom.js';
import { action, beside, input, openForm, select, warning } from './form.js';
import { bytes, number } from './format.js';
import { may } from './permissions.js';
import { empty, table } from './pieces.js';
import { ask } from './server.js';

/**
 * @typedef {import('./loading.js').Page} Page
 * @typedef {{ entity: Record<string, string | null>, limits: Record<string, number> }} Quota
 */

/** @type {Record<string, string>} */
const TYPES = { user: 'User', 'client-id': 'Client id', ip: 'Address' };
const ENTITIES = { user: 'A user', 'client-id': 'A client id', 'user client-id': 'A client id of a user', ip: 'An IP address' };
const LIMITS = [
  { key: 'producer_byte_rate', label: 'Writing', isSize: true, per: '/s', hint: 'Per second, such as 10 MB.' },
  { key: 'consumer_byte_rate', label: 'Reading', isSize: true, per: '/s', hint: 'Per second, such as 10 MB.' },
  { key: 'request_percentage', label: 'Request time', per: '\u00a0%', hint: 'Percent of one thread.' },
  { key: 'controller_mutation_rate', label: 'Partitions', per: '/s', hint: 'Created or deleted per second.' },
  { key: 'connection_creation_rate', label: 'Connections', per: '/s', hint: 'New connections per second.', isOfAddress: true },
];
const NOTE = 'Quotas are enforced per broker. The most specific quota applies; a default applies separately to each entity without its own quota.';

/** @param {Quota} quota */
const whose = ({ entity }) => Object.keys(TYPES).filter(type => type in entity).map(type => {
  const kind = TYPES[type].toLowerCase();
  return entity[type] === null ? `default ${kind}` : `${kind} “${entity[type]}”`;
}).join(', ');

/** @param {Page} page */
export function quotas(page) {
  /** @param {Quota} quota */
  const row = quota => h('tr', { 'data-key': JSON.stringify(quota.entity), 'data-row': true },
    h('th.wrap', { scope: 'row' }, whose(quota)),
    LIMITS.map(({ key, label, isSize, per }) => key in quota.limits
      ? h('td.num', { 'data-label': label }, (isSize ? bytes : number)(quota.limits[key]), per)
      : h('td.num.wide.soft', {}, '–')),
    h('td.buttons', {}, action(may(page, 'AlterConfigs', 'cluster'), 'Change', () => setQuota(page, quota), 'quiet', whose(quota)),
      action(may(page, 'AlterConfigs', 'cluster'), 'Delete', () => deleteQuota(page, quota), 'quiet', whose(quota))));
  return accessTab(page, 'quotas', filteredList(page, 'quotas', {}, (/** @type {{ rows: Quota[], found: number }} */ { rows }) => ({
    button: action(may(page, 'AlterConfigs', 'cluster'), 'Set a quota', () => setQuota(page), 'primary'),
    table: table([['th.grow', 'For'], ...LIMITS.map(({ label }) => ['th.num', label]), ['th', '']], rows.map(row)),
    none: empty('There are no quotas', 'A quota throttles a user, a client id or an address that takes more than its share.'),
    note: NOTE,
  })));
}

/** @param {string} types */
const limitsOf = types => LIMITS.filter(({ isOfAddress = false }) => isOfAddress === (types === 'ip'));

/** @type {(page: Page, quota?: Quota) => void} */
const setQuota = (page, quota) => openForm(page, {
  title: quota ? `Change the quota of ${whose(quota)}` : 'Set a quota',
  verb: 'Save',
  initial: {
    types: quota ? Object.keys(quota.entity).join(' ') : 'user',
    ...Object.fromEntries(Object.entries(quota?.limits ?? {}).map(([key, limit]) => [key, String(limit)])),
  },
  fields: values => [
    !quota && [select(values, 'types', 'For', ENTITIES), beside(values.types.split(' ').map(type =>
      input(values, type, TYPES[type], { required: true, hint: '* is the default for all without a quota of their own.' })))],
    h('div.beside.two', {}, limitsOf(values.types).map(({ key, label, hint }) => input(values, key, label, { hint, placeholder: 'Not set' }))),
  ],
  async submit(values) {
    const entity = quota?.entity ?? Object.fromEntries(values.types.split(' ').map(type => [type, values[type]]));
    // Only what the form changes is sent, so that it removes no limit that it has not shown.
    const changes = limitsOf(values.types).map(({ key }) => [key, values[key]?.trim() ?? ''])
      .filter(([key, text]) => text !== String(quota?.limits[key] ?? ''));
    if (!changes.length) throw new Error(quota ? 'No limit was changed' : 'Give at least one limit');
    await ask('quota', {}, { body: { entity, isTyped: !quota, limits: Object.fromEntries(changes) } });
    return 'The quota was saved';
  },
});

/** @type {(page: Page, quota: Quota) => void} */
const deleteQuota = (page, quota) => openForm(page, {
  title: `Delete the quota of ${whose(quota)}`,
  verb: 'Delete permanently',
  isDangerous: true,
  fields: () => warning('These clients then have a less specific quota, or no limit.'),
  async submit() {
    const limits = Object.fromEntries(Object.keys(quota.limits).map(key => [key, '']));
    await ask('quota', {}, { body: { entity: quota.entity, limits } });
    return 'The quota was deleted';
  },
});
