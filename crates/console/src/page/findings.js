// The findings of the health check.

import { h } from './dom.js';
import { clusterNow } from './form.js';
import { plural } from './format.js';
import { live } from './live.js';
import { fact, link, sentence, withCode } from './pieces.js';
import { ask } from './server.js';

/**
 * @typedef {{ condition: string, severity: string, title: string, details: string[], remedy?: string | null, isFromMetadata?: boolean, manual?: string, groups?: string[], queues?: string[] }} Finding
 * @typedef {{ findings: Finding[], spareNodes: number | null }} Report
 */

/** @type {Record<string, string>} */
const TONES = { critical: 'bad', problem: 'warn', unknown: 'unknown', warning: 'unknown' };
const TOPICS = '#/topics?internal=1&sort=-state';
/** @type {Record<string, string>} */
const PAGES = { offline: TOPICS, 'min-isr': TOPICS, 'under-replicated': TOPICS, links: '#/links', stalled: '#/groups', 'no-members': '#/groups',
  'requests-failing': '#/clients', 'client-failing': '#/clients', 'connections-exhausted': '#/clients', 'link-paused': '#/links', 'link-stalled': '#/links' };

/**
 * Repeats a check from time to time, and soon after the cluster has changed. Large clusters are checked less often.
 * @type {(page: import('./loading.js').Page, parameters: object, pauseMs: number) => () => Report | null}
 */
function repeat(page, parameters, pauseMs) {
  /** @type {Report | null} */
  let report = null;
  let last = { seen: 0, at: -Infinity };
  page.every(pauseMs, async () => {
    const { seen = 0, partitions = 0 } = clusterNow();
    if (performance.now() - last.at < (seen === last.seen ? 5000 + partitions : partitions / 10)) return;
    report = await ask('health', parameters, { signal: page.signal }).catch(error => ({ spareNodes: null,
      findings: [{ condition: 'error', severity: 'problem', title: 'The health check failed', details: [error.message] }] }));
    last = { seen, at: performance.now() };
  });
  return () => report;
}

/**
 * Returns a function that draws the headline with these facts. The full check waits for missing nodes, so a quick
 * one supplies what the metadata shows.
 * @param {import('./loading.js').Page} page
 */
export function followHealth(page) {
  const quick = repeat(page, { quick: 1 }, 500);
  const full = repeat(page, {}, 1500);
  return (/** @type {unknown[]} */ facts) => {
    if (live.lostAt) return h('header.headline', {}, h('h1.unknown', {}, 'The state of the cluster is unknown'), h('dl.facts', {}, facts));
    const isCurrent = basis(quick()) === basis(full());
    const findings = combine(quick(), full(), isCurrent);
    const [tone, title] = verdict(findings, Boolean(quick() && full()));
    const spare = isCurrent ? full()?.spareNodes ?? null : null;
    const survives = spare === null ? 'unknown' : spare === 0 ? 'no failure' : plural(spare, 'failure');
    return h('header.headline', {},
      h('h1', { class: tone, 'aria-live': 'polite' }, title),
      tone === 'good' && h('p', {}, 'Every replica is in sync, and all health checks pass.'),
      tone === 'warn' && spare !== null && h('p', {}, findings[0].condition === 'stalled' ? 'The health checks of the cluster pass, but records are not being consumed.' : 'No check has found an outage for clients.'),
      findings.length > 0 && h('ul.findings', { 'aria-label': 'Findings' }, findings.map(item)),
      h('dl.facts', {}, facts, fact('Survives', survives)));
  };
}

/** @param {Report | null} report */
const basis = report => report?.findings.filter(finding => finding.isFromMetadata).map(({ title }) => title).sort().join();

/** @param {Finding} finding */
const fails = ({ severity }) => TONES[severity] !== 'unknown';

/**
 * Only the full check knows the causes, so its order applies while it agrees with the metadata. Problems of the cluster
 * come before a stalled group, because they may be why it is stalled.
 * @type {(quick: Report | null, full: Report | null, isCurrent: boolean) => Finding[]}
 */
function combine(quick, full, isCurrent) {
  const recent = quick?.findings.filter(finding => !['stalled', 'no-members'].includes(finding.condition)) ?? [];
  const all = isCurrent ? [...full?.findings ?? [], ...recent] : [...recent, ...full?.findings.filter(finding => !finding.isFromMetadata) ?? []];
  const distinct = all.filter((finding, index) => all.findIndex(other => other.condition === finding.condition) === index);
  return [...distinct.filter(fails), ...distinct.filter(finding => !fails(finding))];
}

/** @type {(findings: Finding[], isChecked: boolean) => string[]} */
function verdict(findings, isChecked) {
  const [first] = findings;
  if (first && fails(first)) return [findings.some(({ severity }) => severity === 'critical') ? 'bad' : 'warn', first.title];
  if (!isChecked) return ['unknown', 'Checking the cluster'];
  if (!first) return ['good', 'All is well'];
  return ['unknown', findings.find(({ severity }) => severity === 'warning')?.title ?? 'No known problems'];
}

/** @param {Finding} finding */
const item = ({ condition, severity, title, details, remedy, manual, groups = [], queues = [] }) => h('li', { 'data-key': condition },
  h('strong.state', { class: TONES[severity] }, condition in PAGES ? h('a', { href: PAGES[condition] }, title) : title),
  h('div.soft', {}, details.map((line, i) => h('div', {}, i < groups.length
    ? [h('a.mono', { href: link('groups', groups[i]) }, groups[i]), line.slice(groups[i].length)] : line.replaceAll('\t', ' · '))),
  queues.length > 0 && h('div', {}, 'Open ', queues.map((name, i) => [i > 0 && ', ', h('a.mono', { href: link('queues', name) }, name)])),
  remedy && h('div.remedy', {}, h('strong', {}, 'Remedy: '), withCode(sentence(remedy)), manual && [' More in the manual: ', h('code', {}, manual)])));
