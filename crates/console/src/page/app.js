// The frame of the page: which view is shown, the bar above it, and the keyboard.

import { acls } from './acls.js';
import { clients } from './clients.js';
import { cluster, broker } from './cluster.js';
import { h, showDialog, toast, update } from './dom.js';
import { duration, time, times } from './format.js';
import { groups, group } from './groups.js';
import { openJump } from './jump.js';
import { links } from './links.js';
import { follow, live, onChange } from './live.js';
import { showLogin, showUser } from './login.js';
import { sentence, trouble } from './pieces.js';
import { queues, queue } from './queues.js';
import { quotas } from './quotas.js';
import { schemas, subject } from './schemas.js';
import { loginDemanded, pause } from './server.js';
import { finishSingleSignOn } from './sso.js';
import { topics, topic } from './topics.js';
import { users } from './users.js';

const main = document.getElementById('view');

// Each view gets its names and the page, and returns a function that draws it.
const ROUTES = [
  [/^\/?$/, cluster, '#/'],
  [/^\/brokers\/([^/]+)$/, broker, '#/'],
  [/^\/topics$/, topics, '#/topics'],
  [/^\/topics\/([^/]+)(?:\/([a-z]+))?$/, topic, '#/topics'],
  [/^\/groups$/, groups, '#/groups'],
  [/^\/groups\/([^/]+)$/, group, '#/groups'],
  [/^\/clients$/, clients, '#/clients'],
  [/^\/queues$/, queues, '#/queues'],
  [/^\/queues\/([^/]+)$/, queue, '#/queues'],
  [/^\/schemas$/, schemas, '#/schemas'],
  [/^\/schemas\/([^/]+)$/, subject, '#/schemas'],
  [/^\/links$/, links, '#/links'],
  [/^\/users$/, users, '#/users'],
  [/^\/acls$/, acls, '#/users'],
  [/^\/quotas$/, quotas, '#/users'],
];

let current = null;

// How far each entry of the browser's history was scrolled, for the back button.
const scrolled = new Map();
let entries = 0;
const newEntry = () => ({ entry: `${Date.now()}-${entries += 1}` });

// What a view can use: parameters from the address, and redrawing, both until another view is opened.
class Page {
  constructor(path, parameters) {
    this.path = path;
    this.parameters = parameters;
    this.stop = new AbortController();
    this.signal = this.stop.signal;
    this.failures = new Map();
    this.reloading = new AbortController();
  }

  // Why something on the page could not be loaded the last time, if it could not.
  get failure() {
    return this.failures.values().next().value ?? null;
  }

  // Draws again soon. Several calls in a row draw once.
  redraw() {
    if (this.isWaiting || this.signal.aborted) return;
    this.isWaiting = true;
    // Hidden pages get no animation frames.
    (document.hidden ? setTimeout : requestAnimationFrame)(() => {
      this.isWaiting = false;
      if (!this.signal.aborted) draw(this);
    });
  }

  title(text) {
    document.title = text ? `${text} · Raftsman` : 'Raftsman';
  }

  // Changes the parameters in the address: as a new step for the back button, or in place.
  go(parameters, isStep = false) {
    const given = Object.entries(parameters).filter(([, value]) => value !== undefined && value !== null && value !== '');
    this.parameters = Object.fromEntries(given.map(([name, value]) => [name, String(value)]));
    const query = new URLSearchParams(given).toString();
    const address = `#${this.path}${query && '?'}${query}`;
    if (isStep) history.pushState(newEntry(), '', address);
    else history.replaceState(history.state, '', address);
    this.redraw();
  }

  // Loads everything on the page again now.
  reload() {
    this.reloading.abort();
    this.reloading = new AbortController();
  }

  // Calls `load` now and again and again, while the page is visible.
  async every(ms, load) {
    let loadedAt = null;
    while (!this.signal.aborted) {
      const reloaded = this.reloading.signal;
      if (!document.hidden) {
        try {
          await load();
          loadedAt = Date.now();
          this.failures.delete(load);
        } catch (error) {
          if (error.name === 'AbortError') return;
          this.failures.set(load, Object.assign(error, { loadedAt }));
        }
        this.redraw();
      }
      if (!reloaded.aborted) await pause(ms, reloaded);
    }
  }
}

function draw(page) {
  try {
    update(main, page.render());
  } catch (error) {
    console.error(error);
    update(main, trouble({ message: 'This page failed. See the browser’s developer console for details.' }));
  }
}

function open() {
  const [path, query] = (location.hash.slice(1) || '/').split('?');
  const parameters = Object.fromEntries(new URLSearchParams(query));
  for (const dialog of document.querySelectorAll('dialog[open]')) dialog.close();
  // The back button within one view: it keeps its data and takes the parameters.
  if (current?.path === path && current.onParameters) {
    current.parameters = parameters;
    current.onParameters();
    current.redraw();
    return;
  }
  current?.stop.abort();
  const page = new Page(path, parameters);
  current = page;
  const [match, view, home] = ROUTES.map(([pattern, ...rest]) => [path.match(pattern), ...rest]).find(([found]) => found) ?? [];
  for (const entry of document.querySelectorAll('nav a')) {
    entry.toggleAttribute('data-here', entry.getAttribute('href') === home);
    if (entry.getAttribute('href') === home) entry.setAttribute('aria-current', 'page');
    else entry.removeAttribute('aria-current');
  }
  const isFirst = !main.querySelector('*') || main.querySelector('noscript');
  main.replaceChildren();
  if (match) {
    page.render = view(page, ...match.slice(1).map(part => part && decode(part)));
  } else {
    page.title('Not found');
    page.render = () => trouble({ status: 404, message: 'The console has no such page' });
  }
  draw(page);
  // Who uses the keyboard or a screen reader goes on in the new content.
  if (!isFirst) main.focus({ preventScroll: true });
  if (!history.state) history.replaceState(newEntry(), '');
  scrollTo(0, scrolled.get(history.state.entry) ?? 0);
}

function decode(part) {
  try { return decodeURIComponent(part); } catch { return part; }
}

// The line above the page, when what it shows may be out of date.
function notice() {
  const place = document.getElementById('notice');
  main.toggleAttribute('data-stale', Boolean(live.lostAt));
  if (live.lostAt) {
    const node = live.cluster ? `Node ${live.cluster.node}` : 'This node';
    const why = live.lostWhy ? sentence(live.lostWhy) : `${node} has not responded for ${duration(Date.now() - live.lostAt)}.`;
    update(place, h('p', {}, h('strong', {}, why),
      live.cluster && [' What you see is from ', time(live.lostAt, { withDate: false, seconds: true }), '.'],
      ' The page reconnects automatically. You can also open another broker’s console.'));
  } else if (live.cluster && !live.cluster.inContact) {
    update(place, h('p', {}, h('strong', {}, 'No connection to an active controller.'),
      ' What you see may be out of date, and nothing can be changed. Start the missing controllers.'));
  } else {
    update(place);
  }
}

const THEMES = { '': ['Colours follow the system', '◐'], dark: ['Dark colours', '●'], light: ['Light colours', '○'] };

function theme(next) {
  const root = document.documentElement;
  if (next) {
    const names = Object.keys(THEMES);
    const chosen = names[(names.indexOf(root.dataset.theme ?? '') + 1) % names.length];
    if (chosen) root.dataset.theme = chosen;
    else delete root.dataset.theme;
    localStorage.setItem('theme', chosen);
  }
  const [label, sign] = THEMES[root.dataset.theme ?? ''] ?? THEMES[''];
  const button = document.getElementById('theme');
  button.textContent = sign;
  button.title = label;
  button.setAttribute('aria-label', `${label}. Change`);
}

const KEYS = [
  ['/', 'Search or filter what is shown'],
  ['Ctrl K', 'Go to a topic or group'],
  ['C   T   G   I   Q   S   L   A', 'Cluster, topics, groups, clients, queues, schemas, links, access'],
  ['↑  ↓', 'Move through a list'],
  ['Enter', 'Open'],
  ['Esc', 'Close'],
  ['U', 'Times in UTC or in your zone'],
  ['D', 'Dark, light, or as the system'],
  ['?', 'This list'],
];

function help() {
  const dialog = showDialog('Keyboard shortcuts',
    h('h2', {}, 'Keyboard'),
    h('dl.keys', {}, KEYS.map(([keys, meaning]) => [h('dt', {}, keys.split(/\s{2,}/).map(key => h('kbd', {}, key))), h('dd', {}, meaning)])),
    h('form', { method: 'dialog' }, h('button', {}, 'Close')));
  return dialog;
}

function explainReadOnly() {
  showDialog('Read-only', h('h2', {}, 'This console is read-only'),
    h('p', {}, 'To write records and to change topics, groups, users, ACLs and quotas here, start the node with ',
      h('code', {}, 'console.write.enable=true'), ' in server.properties, or after ', h('code', {}, '--override'), '.'),
    h('form', { method: 'dialog' }, h('button', {}, 'Close')));
}

// The rows of a list, for the arrow keys.
function step(by) {
  const rows = [...main.querySelectorAll('[data-row]')].filter(row => row.offsetParent);
  const at = rows.findIndex(row => row === document.activeElement || row.contains(document.activeElement));
  const next = rows[Math.max(0, Math.min(rows.length - 1, at < 0 ? 0 : at + by))];
  const focused = next?.matches('a, button, [tabindex]') ? next : next?.querySelector('a, button');
  focused?.focus();
  return Boolean(focused);
}

function onKey(event) {
  // The focus can be outside of an open dialog, for example after the focused element was removed.
  if (document.querySelector('dialog[open]')) return;
  if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === 'k') {
    event.preventDefault();
    openJump();
    return;
  }
  const isTyping = event.target.closest('input, textarea, select, [contenteditable]');
  if (event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented || isTyping) return;
  const actions = {
    '/': () => main.querySelector('[data-search]')?.focus(),
    '?': help,
    c: () => { location.hash = '#/'; },
    t: () => { location.hash = '#/topics'; },
    g: () => { location.hash = '#/groups'; },
    i: () => { location.hash = '#/clients'; },
    q: () => { location.hash = '#/queues'; },
    s: () => { location.hash = '#/schemas'; },
    l: () => { location.hash = '#/links'; },
    a: () => { location.hash = '#/users'; },
    u: () => { times.toggle(); current.onZone?.(); current.redraw(); },
    d: () => theme(true),
    ArrowDown: () => step(1),
    ArrowUp: () => step(-1),
    Escape: () => current.onEscape?.(),
  };
  const action = actions[event.key.length === 1 ? event.key.toLowerCase() : event.key];
  if (action && action() !== false) event.preventDefault();
}

history.scrollRestoration = 'manual';
addEventListener('hashchange', open);
addEventListener('scroll', () => scrolled.set(history.state?.entry, scrollY), { passive: true });
document.querySelector('.skip').onclick = event => { event.preventDefault(); main.focus(); };
if (/Mac|iP/.test(navigator.platform)) document.querySelector('#jump kbd').textContent = '⌘ K';
addEventListener('keydown', onKey);
document.getElementById('theme').onclick = () => theme(true);
document.getElementById('help').onclick = help;
document.getElementById('jump').onclick = openJump;
document.getElementById('read-only').onclick = explainReadOnly;
theme(false);
onChange(() => {
  notice();
  showUser(live.cluster ?? {});
  document.getElementById('read-only').hidden = live.cluster?.mayWrite !== false;
  current?.redraw();
}, new AbortController().signal);
loginDemanded.then(demand => {
  current?.stop.abort();
  removeEventListener('hashchange', open);
  removeEventListener('keydown', onKey);
  if (live.cluster && !document.querySelector('.toast')) toast('Your session has ended.');
  live.lostAt = null;
  notice();
  showLogin(main, demand);
});
setInterval(() => live.lostAt && notice(), 1000);
finishSingleSignOn().then(() => {
  open();
  follow();
});
