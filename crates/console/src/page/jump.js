// Goes to a topic or a group by a part of its name.

import { h, showDialog, update } from './dom.js';
import { link } from './pieces.js';
import { ask } from './server.js';

const SHOWN = 12;

export async function openJump() {
  let places = [];
  let at = 0;
  const results = h('ul', { id: 'places', role: 'listbox', 'aria-label': 'Topics and groups' });
  const input = h('input', { type: 'text', role: 'combobox', 'aria-expanded': 'true', 'aria-controls': 'places', autocomplete: 'off', spellcheck: 'false',
    'aria-label': 'Name of a topic or group', placeholder: 'Name of a topic or group', oninput: () => { at = 0; draw(); }, onkeydown });
  const dialog = showDialog('Go to a topic or group', h('div.jumpbox', {}, input, results));

  const fitting = () => {
    const words = input.value.trim().toLowerCase();
    const rank = name => name.toLowerCase().startsWith(words) ? 0 : 1;
    return places.filter(([, name]) => name.toLowerCase().includes(words)).sort((a, b) => rank(a[1]) - rank(b[1])).slice(0, SHOWN);
  };
  const draw = () => {
    const found = fitting();
    at = Math.min(at, Math.max(0, found.length - 1));
    update(results, found.length ? found.map(([kind, name, href], i) => h('li', { role: 'option', id: `place-${i}`, 'aria-selected': String(i === at), 'data-key': href,
      onclick: () => go(href) }, h('span.mono', {}, name), h('span.soft', {}, kind))) : h('li.none', {}, places.length ? 'Nothing has such a name' : 'Loading'));
    input.setAttribute('aria-activedescendant', `place-${at}`);
  };
  const go = href => { dialog.close(); location.hash = href.slice(1); };
  function onkeydown(event) {
    const moves = { ArrowDown: 1, ArrowUp: -1 };
    if (event.key in moves) {
      at = Math.max(0, Math.min(fitting().length - 1, at + moves[event.key]));
      draw();
    } else if (event.key === 'Enter' && fitting()[at]) {
      go(fitting()[at][2]);
    } else {
      return;
    }
    event.preventDefault();
  }

  draw();
  const load = async (name, list, kind) => {
    try {
      const answer = await ask(name);
      places.push(...answer[list].map(entry => [kind, entry.name, link(list, entry.name)]));
    } catch {
      // What could be loaded is there; the views say what is wrong.
    }
    draw();
  };
  load('topics', 'topics', 'topic');
  load('groups', 'groups', 'group');
}
