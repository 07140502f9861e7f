// ACLs: all of them, or those that apply to a topic.

import { accessTab, filteredList } from './access.js';
import { h } from './dom.js';
import { action, beside, checkbox, input, openForm, select, warning } from './form.js';
import { may } from './permissions.js';
import { empty, link, table } from './pieces.js';
import { ask } from './server.js';

/**
 * @typedef {import('./loading.js').Page} Page
 * @typedef {import('./form.js').Values} Values
 * @typedef {Record<'principal' | 'resource' | 'name' | 'pattern' | 'host' | 'permission', string> & { operations: string[] }} Rule
 * @typedef {object} List
 * @property {Rule[]} rows
 * @property {number} found
 * @property {{ onlyLogs: boolean, allowsIfNoAcl: boolean } | null} authorizer
 * @property {Record<string, Record<string, string[]>>} operations By type of resource: all, and those of each role.
 */

const ROLES = { consumer: 'Consume', producer: 'Produce', custom: 'Something else' };
const PATTERNS = 'A name, a prefix as in shop-*, or * for all.';

/** @param {string} name Such as DESCRIBE_CONFIGS. */
const words = name => name.toLowerCase().replaceAll('_', ' ');

/** @param {string} name */
const capitalized = name => name[0] + words(name).slice(1);

/** @param {Rule} rule */
function resourceOf({ resource, name, pattern }) {
  if (pattern === 'PREFIXED') return [`${words(resource)}s that begin with `, h('span.mono', {}, name)];
  if (resource === 'CLUSTER') return 'the cluster';
  return name === '*' ? `all ${words(resource)}s` : [`${words(resource)} `, h('span.mono', {}, name)];
}

/** @param {Rule} rule */
const rightsOf = ({ permission, operations }) => [
  h('span.tag', { class: permission === 'DENY' && 'bad' }, words(permission)), ' ', operations.map(words).join(', ')];

/** @param {Rule} rule */
const summary = rule => h('p.rule', {}, h('span.mono', {}, rule.principal), ' ', rightsOf(rule), ' on ', resourceOf(rule),
  rule.host !== '*' && ` from ${rule.host}`);

/** @param {List} list */
function howItIsJudged({ authorizer }) {
  if (!authorizer) return 'Authorization is disabled. Set authorizer.class.name on all nodes to use ACLs.';
  if (authorizer.onlyLogs) return 'ACLs are not enforced: with authorizer.log.only, denials are only logged.';
  const otherwise = authorizer.allowsIfNoAcl ? 'A resource without any ACL is open to everybody.' : 'Access is denied unless an ACL allows it.';
  return `${otherwise} Deny takes precedence over allow. Super users need no ACLs.`;
}

/** @param {Page} page */
export function acls(page) {
  const list = aclList(page);
  return accessTab(page, 'acls', () => [
    page.parameters.principal && h('p.soft', {}, 'These are the ACLs of ', h('span.mono', {}, page.parameters.principal),
      '. Those of User:* and of its groups apply too. ', h('a', { href: link('acls') }, 'Show all')),
    list(),
  ]);
}

/**
 * @param {Page} page
 * @param {string} [topic]
 */
export const aclList = (page, topic) => filteredList(page, 'acls', { topic }, (/** @type {List} */ list) => {
  const rows = list.rows.map(rule => h('tr', { 'data-key': JSON.stringify(rule), 'data-row': true },
    h('th.mono.wrap', { scope: 'row' }, rule.principal),
    h('td.wrap', {}, rightsOf(rule)),
    h('td.wrap', { 'data-label': 'on' }, resourceOf(rule)),
    h('td.names', { 'data-label': 'from' }, rule.host === '*' ? h('span.soft', {}, 'anywhere') : rule.host),
    h('td.buttons', {}, action(may(page, 'Alter', 'cluster'), 'Delete', () => deleteRule(page, list, rule), 'quiet', `ACLs of ${rule.principal} on ${rule.name}`))));
  return {
    button: list.authorizer && action(may(page, 'Alter', 'cluster'), 'Add ACLs', () => addRules(page, list, topic), 'primary'),
    table: table([['th.grow', 'Principal'], ['th.grow', 'Operations'], ['th.grow', 'On'], ['th', 'From'], ['th', '']], rows),
    none: empty(list.authorizer ? 'There are no ACLs' : 'This node has no authorizer', howItIsJudged(list)),
    note: howItIsJudged(list),
  };
});

/**
 * The rules that a form stands for, as far as it is filled in.
 * @param {Values} values
 * @param {List['operations']} operations
 * @param {string} [principal] As the node has read it.
 * @returns {Rule[]}
 */
function rulesOf(values, operations, principal) {
  const isCustom = values.role === 'custom';
  return resourcesOf(values).flatMap(resource => {
    const typed = resource === 'CLUSTER' ? 'kafka-cluster' : values[resource]?.trim();
    if (!principal || !typed) return [];
    const isPrefix = typed.length > 1 && typed.endsWith('*');
    return {
      principal,
      resource,
      name: isPrefix ? typed.slice(0, -1) : typed,
      pattern: isPrefix ? 'PREFIXED' : 'LITERAL',
      host: values.host?.trim() || '*',
      permission: isCustom ? values.permission : 'ALLOW',
      operations: isCustom ? ['ALL', ...operations[resource].all].filter(name => values[name]) : operations[resource][values.role],
    };
  });
}

/** @param {Values} values */
const resourcesOf = ({ role, resource }) => ({ consumer: ['TOPIC', 'GROUP'], producer: ['TOPIC', 'TRANSACTIONAL_ID'] })[role] ?? [resource];

/** @type {(values: Values, resource: string) => unknown} */
function nameField(values, resource) {
  const isOptional = values.role === 'producer' && resource === 'TRANSACTIONAL_ID';
  return resource !== 'CLUSTER' && input(values, resource, resource === 'USER' ? 'Owner of tokens' : capitalized(resource),
    { required: !isOptional, placeholder: isOptional && 'None', hint: PATTERNS });
}

/** @type {(page: Page, list: List, topic?: string) => void} */
const addRules = (page, { operations, authorizer }, topic = '') => openForm(page, {
  title: 'Add ACLs',
  verb: 'Add',
  initial: { role: 'consumer', permission: 'ALLOW', resource: 'TOPIC', TOPIC: topic, user: page.parameters.principal ?? '' },
  preview: { of: ({ user }) => user.trim() ? { text: user } : null, load: (parameters, signal) => ask('typed', parameters, { signal }) },
  fields: (values, /** @type {{ value: string } | null} */ principal) => [
    beside(
      input(values, 'user', 'User', { required: true, hint: 'Or Group:NAME, a certificate’s subject, or * for all.' }),
      input(values, 'host', 'From', { placeholder: 'Anywhere', hint: 'An IP address or a network.' })),
    beside(select(values, 'role', 'To', ROLES), values.role === 'custom' && [
      select(values, 'permission', 'Permission', { ALLOW: 'Allow', DENY: 'Deny' }),
      select(values, 'resource', 'On', Object.fromEntries(Object.keys(operations).map(name => [name, capitalized(name)])))]),
    beside(resourcesOf(values).map(resource => nameField(values, resource))),
    values.role === 'custom' && h('fieldset.boxes', {}, h('legend', {}, 'Operations'),
      ['ALL', ...operations[values.resource].all].map(name => checkbox(values, name, capitalized(name)))),
    rulesOf(values, operations, principal?.value).map(summary),
    authorizer?.allowsIfNoAcl && warning('Once a resource has an ACL, principals without one are denied.'),
  ],
  async submit(values) {
    const principal = await ask('typed', { text: values.user });
    await ask('create-acls', {}, { body: rulesOf(values, operations, principal.value) });
    return 'The ACLs were added';
  },
});

/** @type {(page: Page, list: List, rule: Rule) => void} */
const deleteRule = (page, { authorizer }, rule) => openForm(page, {
  title: 'Delete ACLs',
  verb: 'Delete permanently',
  isDangerous: true,
  initial: Object.fromEntries(rule.operations.map(name => [name, 'on'])),
  fields: values => [
    summary(rule),
    rule.operations.length > 1 && h('fieldset.boxes', {}, h('legend', {}, 'Operations to delete'),
      rule.operations.map(name => checkbox(values, name, capitalized(name)))),
    warning(rule.permission === 'DENY' ? 'What other ACLs allow is no longer denied.' : 'Clients that rely on these permissions are denied immediately.',
      authorizer?.allowsIfNoAcl && ' A resource that loses its last ACL is open to everybody.'),
  ],
  async submit(values) {
    await ask('delete-acls', {}, { body: [{ ...rule, operations: rule.operations.filter(name => values[name]) }] });
    return 'The ACLs were deleted';
  },
});
