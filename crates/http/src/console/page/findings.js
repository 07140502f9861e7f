// The findings of the health check.

import { h } from './dom.js';
import { clusterNow } from './form.js';
import { plural } from './format.js';
import { fact, link } from './pieces.js';
import { ask } from './server.js';

/**
 * @typedef {{ kind: string, severity: string, title: string, details: string[], isFromMetadata?: boolean, groups?: string[] }} Finding
 * @typedef {{ findings: Finding[], spareNodes: number | null }} Report
 */

/** @type {Record<string, string>} The most severe comes first. */
const TONES = { critical: 'bad', problem: 'warn', unknown: 'unknown', warning: 'unknown' };
const TOPICS = '#/topics?internal=1&sort=-state';
/** @type {Record<string, string>} */
const PAGES = { offline: TOPICS, 'min-isr': TOPICS, 'under-replicated': TOPICS, links: '#/links', stalled: '#/groups', 'no-members': '#/groups' };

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
      findings: [{ kind: 'error', severity: 'problem', title: 'The health check failed', details: [error.message] }] }));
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
    // Problems of the cluster come first, because they may be why a group is stalled.
    const all = [...quick()?.findings.filter(finding => finding.kind !== 'stalled') ?? [], ...full()?.findings.filter(finding => !finding.isFromMetadata) ?? []];
    const distinct = [...new Map(all.map(finding => [finding.kind, finding])).values()];
    const findings = Object.keys(TONES).flatMap(severity => distinct.filter(finding => finding.severity === severity));
    const [tone, title] = verdict(findings[0], Boolean(quick() && full()));
    const isCurrent = basis(quick()) === basis(full());
    const spare = isCurrent ? full()?.spareNodes ?? null : null;
    const survives = spare === null ? 'unknown' : spare === 0 ? 'no failure' : plural(spare, 'failure');
    return h('header.headline', {},
      h('h1', { class: tone, 'aria-live': 'polite' }, title),
      tone === 'good' && h('p', {}, 'Every replica is in sync, and all health checks pass.'),
      tone === 'warn' && spare !== null && h('p', {}, findings[0].kind === 'stalled' ? 'The health checks of the cluster pass, but records are not being consumed.' : 'No check has found an outage for clients.'),
      findings.length > 0 && h('ul.findings', { 'aria-label': 'Findings' }, findings.map(item)),
      h('dl.facts', {}, facts, fact('Survives', survives)));
  };
}

/** @param {Report | null} report */
const basis = report => report?.findings.filter(finding => finding.isFromMetadata).map(({ title }) => title).join();

/** @type {(worst: Finding | undefined, isChecked: boolean) => string[]} */
function verdict(worst, isChecked) {
  if (worst && TONES[worst.severity] !== 'unknown') return [TONES[worst.severity], worst.title];
  if (!isChecked) return ['unknown', 'Checking the cluster'];
  if (worst?.kind === 'maintenance') return ['unknown', worst.title];
  return worst?.severity === 'unknown' ? ['unknown', 'No known problems'] : ['good', 'All is well'];
}

/** @param {Finding} finding */
const item = ({ kind, severity, title, details, groups = [] }) => h('li', { 'data-key': kind },
  h('strong.state', { class: TONES[severity] }, kind in PAGES ? h('a', { href: PAGES[kind] }, title) : title),
  h('div.soft', {}, details.map((line, i) => h('div', {}, i < groups.length
    ? [h('a.mono', { href: link('groups', groups[i]) }, groups[i]), line.slice(groups[i].length)] : line.replaceAll('\t', ' · ')))));
