// Selects dead letters in a list of records, and resends them to the partitions in which they failed.

import { h, update } from './dom.js';
import { openForm } from './form.js';
import { number, plural } from './format.js';
import { may } from './permissions.js';
import { table } from './pieces.js';
import { ask } from './server.js';

/**
 * @typedef {import('./columns.js').KafkaRecord & { origin: { topic: string, partition: number } }} Letter
 * @typedef {import('./loading.js').Page} Page
 */

/** @param {Letter} letter */
const keyOf = ({ partition, offset }) => `${partition}:${offset}`;

/** @type {(page: Page, letter: Letter) => boolean} */
const canResend = (page, letter) => Boolean(letter.origin && !letter.isAborted && !letter.isHeldBack && may(page, 'Write', 'topic', letter.origin.topic));

export class Selection {
  /** @type {Set<string>} */
  selected = new Set();
  /** @type {Set<string>} */
  resent = new Set();

  /**
   * @param {Page} page
   * @param {string} topic
   * @param {string} [topicId]
   */
  constructor(page, topic, topicId) {
    this.page = page;
    this.topic = topic;
    this.topicId = topicId;
  }

  /** @type {(letters: Letter[], label: string) => Element} */
  checkbox = (letters, label) => {
    const keys = letters.map(keyOf);
    const checked = keys.length > 0 && keys.every(key => this.selected.has(key));
    const onchange = () => {
      keys.forEach(key => checked ? this.selected.delete(key) : this.selected.add(key));
      this.page.redraw();
    };
    return h('input', { type: 'checkbox', 'aria-label': label, checked, onchange });
  };

  /** @param {Letter} record */
  box(record) {
    return canResend(this.page, record) && this.checkbox([record], `Select ${keyOf(record)}`);
  }

  /** @param {Letter} record */
  tag(record) {
    return this.resent.has(keyOf(record)) && h('span.tag', {}, 'resent');
  }

  /** @param {Letter[]} records The listed records. Others are never resent, even if they were selected earlier. */
  bar(records) {
    const letters = records.filter(record => canResend(this.page, record));
    const chosen = letters.filter(letter => this.selected.has(keyOf(letter)));
    return letters.length > 0 && h('div.selection', { 'data-key': 'selection' },
      h('label.check', {}, this.checkbox(letters.filter(letter => !this.resent.has(keyOf(letter))), 'Select all listed'), 'Select all listed'),
      h('span.soft', {}, `${number(chosen.length)} of ${plural(letters.length, 'dead letter')}`),
      h('button', { type: 'button', disabled: chosen.length === 0, onclick: () => this.confirm(chosen) }, 'Resend selected'));
  }

  /** @param {Letter[]} letters */
  confirm(letters) {
    const left = [...letters].sort((a, b) => a.partition - b.partition || a.offset - b.offset);
    let handled = 0;
    const progress = () => `${number(letters.length - left.length - handled)} of ${plural(letters.length, 'dead letter')} resent`
      + (handled > 0 ? `, and ${number(handled)} redriven or purged before` : '');
    const dialog = openForm(this.page, {
      title: 'Resend dead letters of',
      about: this.topic,
      verb: 'Resend',
      fields: () => [
        h('div.preview', {}, targets(left)),
        h('p.soft', { role: 'status' }, 'The records are written without their dead-letter headers. Every group that reads these partitions gets them again. The dead letters stay in this topic.'),
      ],
      submit: async () => {
        // Stopping at the first failure keeps the order, and another attempt continues there.
        while (left.length > 0 && dialog.open) {
          const [letter] = left;
          const { jobs } = await ask('resend-dead-letter', { topic: this.topic, topic_id: this.topicId, partition: letter.partition, offset: letter.offset }, { body: {} }).catch(error => {
            const doubt = error.status >= 500 ? ', but may have been written' : '';
            throw new Error(`${progress()}. Record ${keyOf(letter)} failed${doubt}: ${error.message}`);
          });
          if (jobs === 0) handled += 1;
          left.shift();
          this.selected.delete(keyOf(letter));
          this.resent.add(keyOf(letter));
          update(dialog.querySelector('[role=status]'), progress());
        }
        this.page.redraw();
        return progress();
      },
    });
  }
}

/** @param {Letter[]} letters */
function targets(letters) {
  /** @type {Map<string, number>} */
  const counts = new Map();
  const names = letters.map(({ origin }) => `${origin.topic}-${origin.partition}`).sort(new Intl.Collator('en', { numeric: true }).compare);
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1);
  return table([['th.grow', 'To partition'], ['th.num', 'Records']],
    [...counts].map(([name, count]) => h('tr', {}, h('th.mono', { scope: 'row' }, name), h('td.num', {}, number(count)))));
}
