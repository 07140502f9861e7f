// Users with SCRAM passwords.

import { accessTab, filteredList } from './access.js';
import { h } from './dom.js';
import { action, checkbox, clusterNow, input, openForm, warning } from './form.js';
import { may } from './permissions.js';
import { empty, link, table } from './pieces.js';
import { ask } from './server.js';

/**
 * @typedef {import('./loading.js').Page} Page
 * @typedef {{ name: string, mechanisms: string[] }} User
 */

const MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512'];
const OTHERS = 'Users of PLAIN, OAuth and certificates are not kept in the cluster, so they are not listed.';

/** @param {Page} page */
export function users(page) {
  /** @param {User} user */
  const row = user => h('tr', { 'data-key': user.name, 'data-row': true },
    h('th.wrap', { scope: 'row' }, h('span.mono', {}, user.name), isSelf(user) && h('span.tag', {}, 'you')),
    h('td', {}, user.mechanisms.join(', ')),
    h('td', {}, h('a', { href: `${link('acls')}?${new URLSearchParams({ principal: `User:${user.name}` })}` }, 'ACLs')),
    h('td.buttons', {}, action(may(page, 'Alter', 'cluster'), 'Change password', () => setPassword(page, user), 'quiet', `of ${user.name}`),
      action(may(page, 'Alter', 'cluster'), 'Delete', () => deleteUser(page, user), 'quiet', user.name)));
  return accessTab(page, 'users', filteredList(page, 'users', {}, (/** @type {{ rows: User[], found: number }} */ { rows }) => ({
    button: action(may(page, 'Alter', 'cluster'), 'Create a user', () => setPassword(page), 'primary'),
    table: table([['th.grow', 'Name'], ['th', 'Mechanisms'], ['th', 'Permissions'], ['th', '']], rows.map(row)),
    none: empty('There are no SCRAM users', OTHERS),
    note: OTHERS,
  })));
}

/** @param {User} user */
const isSelf = user => user.name === clusterNow().user;

/** @param {User} user */
const consequence = user => isSelf(user)
  ? 'This is your own user: your session ends.'
  : 'Clients and nodes that use the current password can no longer authenticate.';

// 128 bits, in characters that no properties file or shell has to quote.
const randomPassword = () => Array.from(crypto.getRandomValues(new Uint8Array(16)), byte => byte.toString(16).padStart(2, '0')).join('');

/** @type {(page: Page, user?: User) => void} */
const setPassword = (page, user) => openForm(page, {
  title: user ? 'Change the password of' : 'Create a user',
  about: user?.name,
  verb: user ? 'Save' : 'Create',
  initial: { generated: randomPassword(), ...Object.fromEntries((user?.mechanisms ?? MECHANISMS).map(name => [name, 'on'])) },
  fields: values => [
    !user && input(values, 'name', 'Name', { required: true }),
    values.isGenerated
      ? input(values, 'generated', 'Password', { class: 'mono', readonly: true, hint: 'Copy it now: it cannot be shown again.' })
      : input(values, 'password', 'Password', { type: 'password', autocomplete: 'new-password', required: true }),
    checkbox(values, 'isGenerated', 'Generate a password'),
    h('fieldset.boxes', {}, h('legend', {}, 'Mechanisms'), MECHANISMS.map(name => checkbox(values, name, name))),
    user && warning(consequence(user)),
    !isSecureContext && warning('This connection is not encrypted: others on the network can read the password.'),
  ],
  async submit(values) {
    const password = values.isGenerated ? values.generated : values.password;
    const body = { password, mechanisms: MECHANISMS.filter(name => values[name]), isNew: !user };
    await ask('user', { name: user?.name ?? values.name }, { body });
    return user ? 'The password was changed' : 'The user was created';
  },
});

/** @type {(page: Page, user: User) => void} */
const deleteUser = (page, user) => openForm(page, {
  title: 'Delete the user',
  about: user.name,
  verb: 'Delete permanently',
  isDangerous: true,
  fields: () => warning('Its connected clients are disconnected, and its delegation tokens are deleted. Clients and nodes that use it can no longer authenticate. ',
    'Its ACLs and quotas stay, and would apply to a new user of this name.'),
  async submit() {
    await ask('delete-user', { name: user.name }, { body: {} });
    return 'The user was deleted';
  },
});
