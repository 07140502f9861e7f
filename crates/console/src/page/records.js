// Records of a topic: a list that grows while the node searches, and the chosen record beside it.

import { cell, measure, openColumns } from './columns.js';
import { Selection } from './dead-letters.js';
import { h } from './dom.js';
import { openExport } from './export.js';
import { bytes, number, plural, stamp, time, times, zone } from './format.js';
import { brief } from './payload.js';
import { empty, searchField, sentence, stale } from './pieces.js';
import { openRecord } from './record.js';
import { KEPT_LIVE, Search } from './search.js';

const STARTS = { newest: 'Newest', oldest: 'Oldest', offset: 'Offset', time: 'Time', live: 'Live' };
const SEARCHED = ['start', 'offset', 'time', 'partition', 'key', 'text', 'isolation', 'filter', 'columns', 'keyFormat', 'valueFormat'];

const keyOf = record => `${record.partition}:${record.offset}`;

export function recordsTab(page, topic) {
  let search = null;
  let asked = null;
  let [partitions, topicId] = [0, undefined];
  const detail = openRecord(page, topic);
  let selection = new Selection(page, topic);
  const wanted = () => ({ ...Object.fromEntries(SEARCHED.map(name => [name, page.parameters[name]])), zone: page.parameters.filter && (page.parameters.zone ?? times.zoneName) });

  const restart = () => {
    const next = JSON.stringify(wanted());
    if (next === asked) return;
    asked = next;
    search?.stop();
    const { start, offset, time: from } = page.parameters;
    // An offset or a time that is still to be typed.
    if ((start === 'offset' && !offset) || (start === 'time' && !from)) { search = null; return; }
    search = new Search({ topic, ...wanted() }, () => page.redraw());
    search.more();
  };
  const again = () => { asked = null; restart(); page.redraw(); };
  const choose = (changes, isStep) => { page.go({ ...page.parameters, ...changes }, isStep); restart(); };
  page.signal.addEventListener('abort', () => search?.stop());
  page.onParameters = restart;
  page.onZone = () => choose(withZone(page.parameters.filter ?? ''));
  page.onWritten = () => search?.isLive || again();
  page.onEscape = () => { if (!page.parameters.record) return false; choose({ record: '' }, true); };
  restart();

  return state => {
    partitions = state?.partitions ?? partitions;
    if (state && state.id !== topicId) {
      topicId = state.id;
      if (search?.parameters.topic_id && search.parameters.topic_id !== topicId) again();
    }
    if (selection.topicId !== search?.parameters.topic_id && search?.parameters.topic_id) selection = new Selection(page, topic, search.parameters.topic_id);
    const starts = new Map(state?.id === search?.parameters.topic_id ? state?.partitionList.map(({ index, first }) => [index, first]) : []);
    const isDeleted = ({ partition, offset }) => offset < starts.get(partition);
    search?.drop(isDeleted);
    const [partition, offset] = (page.parameters.record ?? '').split(':').map(Number);
    const version = `${search?.parameters.topic_id ?? topicId} ${isDeleted({ partition, offset })}`;
    const opened = detail(search?.records.find(record => keyOf(record) === page.parameters.record), partitions, version);
    return h('section.records', { 'aria-label': 'Records' },
      toolbar(page, partitions, choose),
      fieldBar(page, () => search, choose),
      stale(page),
      search ? status(search, again, choose) : h('p.status', {}, page.parameters.start === 'time' ? 'Choose a time to start there.' : 'Type an offset to start there.'),
      h('div', { class: opened ? 'split' : '' }, h('div.list', {}, search && list(page, search, choose, selection)), opened));
  };
}

// The address keeps the zone of a filter's times, so that it finds the same records for everybody.
const withZone = filter => ({ filter, zone: filter.includes('$timestamp') ? times.zoneName : '' });

// Numbers are copied from tables, with signs between the thousands.
const digits = text => text.replace(/[\s,._'’]/g, '');

// Typing starts a search when it pauses; Enter starts it at once. Fields are drawn again meanwhile, so this is not theirs.
let typing;

function typed(page, choose, name, clean = text => text) {
  const apply = value => {
    clearTimeout(typing);
    const chosen = clean(value);
    if (chosen !== (page.parameters[name] ?? '') && !page.signal.aborted) choose({ [name]: chosen, record: '' });
  };
  return {
    oninput: event => { clearTimeout(typing); typing = setTimeout(apply, 500, event.target.value); },
    onchange: event => apply(event.target.value),
  };
}

function toolbar(page, partitions, choose) {
  const { start = 'newest', offset, time: from, partition = '', key = '', text = '' } = page.parameters;
  const radio = ([value, label]) => h('label', {}, h('input', { type: 'radio', name: 'start', value, checked: start === value,
    onchange: () => choose({ start: value === 'newest' ? '' : value, record: '' }) }), h('span', {}, label));
  return h('div.toolbar', {},
    h('fieldset.choice', {}, h('legend.hidden', {}, 'Start with'), Object.entries(STARTS).map(radio)),
    start === 'offset' && h('input.short', { type: 'text', inputmode: 'numeric', 'aria-label': 'Offset', placeholder: 'Offset', value: offset ?? '', 'data-key': 'offset', ...typed(page, choose, 'offset', digits) }),
    start === 'time' && h('input', { type: 'datetime-local', step: 1, 'aria-label': `Time, ${times.inUtc ? 'UTC' : zone()}`, value: from ? stamp(Number(from), times.inUtc).slice(0, 19).replace(' ', 'T') : '',
      'data-key': 'time', onchange: event => choose({ time: event.target.value ? Date.parse(event.target.value + (times.inUtc ? 'Z' : '')) : '', record: '' }) }),
    h('select', { 'aria-label': 'Partition', value: partition, onchange: event => choose({ partition: event.target.value, record: '' }), 'data-key': 'partition' },
      h('option', { value: '' }, 'All partitions'), Array.from({ length: Math.max(partitions, partition === '' ? 0 : Number(partition) + 1) }, (_, index) => h('option', { value: index }, `Partition ${index}`))),
    searchField('Key', key, () => {}, { class: 'key', title: 'A part of the key; the whole key in "quotes"', 'data-search': null, 'data-key': 'key', ...typed(page, choose, 'key') }),
    searchField('Search keys, values and headers', text, () => {}, { class: 'text', 'data-key': 'text', ...typed(page, choose, 'text') }));
}

// A filter is applied by Enter or by leaving its field, because half of one is not valid. A click on a button can thus
// start a new search, which `current` returns.
function fieldBar(page, current, choose) {
  const { onchange } = typed(page, ({ filter, ...others }) => choose({ ...others, ...withZone(filter) }), 'filter', text => text.trim());
  const search = current();
  return h('div.toolbar', {},
    searchField('Filter by fields', page.parameters.filter ?? '', text => text || choose(withZone('')), { class: 'text mono', 'data-search': null, 'data-key': 'filter', autocapitalize: 'none', onchange,
      placeholder: 'Filter by fields: after.city = "Oslo" and after.total > 100', title: 'Operators: = != < <= > >= contains, joined by and, or. $key and $headers select the other parts. Enter applies the filter.' }),
    h('button', { type: 'button', disabled: !search, onclick: () => openColumns(page, current(), choose) }, 'Columns'),
    h('button', { type: 'button', disabled: !search, onclick: () => openExport(page, current()) }, 'Export'));
}

// Buttons that replace each other have one key, so that the focus stays.
const quietButton = (text, onclick, key = 'next') => h('button.quiet', { type: 'button', onclick, 'data-key': key }, text);

const clock = ms => time(ms, { withDate: false, seconds: true });

function liveStatus(search) {
  const state = !search.isRunning ? ['Stopped at ', clock(search.asOf)] : search.failure ? ['No response since ', clock(search.asOf)]
    : [search.behindSince === null ? 'Waiting for new records' : 'Catching up', h('span.pulse', { 'aria-hidden': 'true' })];
  return [h('span', {}, state), search.isRunning ? quietButton('Stop', () => search.stop()) : quietButton('Continue', () => search.more()),
    search.skipped > 0 && h('span', {}, `Left out up to ${plural(search.skipped, 'record')} to keep up, or because they were deleted.`),
    search.listed.matches > KEPT_LIVE && h('span', {}, `Only the newest ${KEPT_LIVE} are listed.`)];
}

function searchStatus(search, again) {
  const { isFiltered, isRunning, records, progress: { cursor, isDone, searched, matches, bytes: size } } = search;
  const canCount = isFiltered && !isDone;
  const found = `${plural(matches, 'record')} found in ${plural(searched, 'record')}, ${bytes(size)}`;
  if (isRunning) return isFiltered ? [h('span', {}, searched ? `Searching: ${found}` : 'Searching'), quietButton('Stop', () => search.stop())] : !records.length && 'Loading';
  return [
    isFiltered && cursor && h('span', {}, found, !isDone && ' so far'),
    !search.isDone && !search.failure && !records.length && quietButton('Search further', () => search.more(), canCount ? 'further' : 'next'),
    canCount && quietButton('Count all', () => search.count()),
    h('span', {}, 'As of ', clock(search.asOf)), quietButton('Refresh', again, canCount || (!search.isDone && !records.length) ? 'refresh' : 'next'),
  ];
}

// What the search has done so far, and what can be done about it.
function status(search, again, choose) {
  const { zone: filterZone, filter } = search.parameters;
  return [
    h('p.status', { role: 'status', 'data-key': 'status' }, search.isLive ? liveStatus(search) : searchStatus(search, again)),
    search.deleted > 0 && !search.isLive && h('p.stale', {}, `${plural(search.deleted, 'listed record has', 'listed records have')} been deleted since.`),
    filter?.includes('$timestamp') && filterZone !== times.zoneName && h('p.stale', {}, `The filter reads the times of $timestamp in ${filterZone}.`),
    search.progress.searched > 0 && search.unseenFields.length > 0 && h('p.stale', {}, 'No searched record has the field ', h('code', {}, search.unseenFields.join(', ')),
      '. Give the whole path, in the same case as in the record.'),
    search.mismatches?.length > 0 && h('p.stale', {}, sentence(`the filter ${search.mismatches.join('; it ')}`)),
    search.failures?.length > 0 && h('p.stale', {}, `Partition ${search.failures.map(([partition]) => partition).join(', ')} cannot be read: ${search.failures[0][1]}`),
    search.failure && h('p.stale', {}, sentence(search.failure.message), ' ', search.failure.status !== 400 && h('button.quiet', { type: 'button', onclick: again }, 'Try again')),
    search.schemaFailure && h('p.stale', {}, sentence(search.schemaFailure),
      ' Records that need them are shown and searched as bytes. ',
      h('button.quiet', { type: 'button', onclick: again }, 'Try again')),
    search.isHeldBack && h('p.stale', {}, 'An open transaction holds newer records back. ',
      h('button.quiet', { type: 'button', onclick: () => choose({ isolation: 'uncommitted' }) }, 'Show them too')),
  ];
}

function list(page, search, choose, selection) {
  const { records, isRunning, isDone, isLive, isFiltered } = search;
  if (!records.length) return isRunning || search.failure || search.failures.length || search.deleted || search.isHeldBack ? null : nothing(search);
  // The date is left out while it is today's.
  const isToday = record => new Date(record.time).toDateString() === new Date().toDateString();
  const withDate = !records.every(isToday);
  const columns = measure(search);
  const value = record => !columns.length ? brief(record.value)
    : record.columns.map((field, index) => h('span.cell', { ...columns[index], title: field?.text, 'data-label': search.columns[index] }, cell(field)));
  const row = record => {
    const key = keyOf(record);
    const isOpen = page.parameters.record === key;
    return h('li', { 'data-key': key, 'data-row': true }, selection.box(record),
      h('button', { type: 'button', class: isOpen ? 'open' : '', 'aria-expanded': String(isOpen), onclick: () => choose({ record: key }, !page.parameters.record),
        onfocus: () => { if (page.parameters.record && !isOpen && matchMedia('(min-width: 1000px)').matches) choose({ record: key }); } },
      h('span.when', {}, time(record.time, { withDate })),
      h('span.place.num', {}, h('span.hidden', {}, 'partition '), record.partition, h('span.soft', {}, ':'), h('span.hidden', {}, ' offset '), record.offset),
      h('span.key.mono', {}, record.key ? brief(record.key) : h('span.none', {}, 'no key')),
      h('span.value.mono', {},
        selection.tag(record), record.isAborted && h('span.tag.bad', {}, 'aborted'), record.isHeldBack && h('span.tag.warn', {}, 'held back'),
        record.value || record.columns.some(Boolean) ? value(record) : h('span.none', {}, record.origin ? 'no value' : 'tombstone'))));
  };
  return [
    selection.bar(records),
    h('div', { class: columns.length > 0 ? 'tabular' : records.some(({ key }) => (key?.decoded ?? key)?.size > 32) && 'long-keys', share: columns.reduce((sum, { share }) => sum + share + 3, 0) },
      h('div.columnheads', { class: withDate ? 'dated' : '', 'aria-hidden': 'true' }, h('span', {}, `Time, ${times.inUtc ? 'UTC' : zone()}`), h('span', {}, 'Partition:offset'), h('span', {}, 'Key'),
        h('span.value', {}, columns.length ? search.columns.map((name, index) => h('span.cell', { ...columns[index], title: name }, name)) : 'Value')),
      h('ol.rows', { class: withDate ? 'dated' : '' }, records.map(row))),
    !isLive && (isDone ? !isFiltered && !search.failures.length && !search.isHeldBack && h('p.soft', {}, records.length === 1 ? 'That is the only record.' : `That is all: ${number(records.length)} records.`)
      : h('p', { 'data-key': 'more' }, h('button', { type: 'button', 'aria-disabled': String(isRunning), onclick: () => search.more() }, isRunning ? 'Loading more' : 'Show more'))),
  ];
}

function nothing({ parameters, isDone, isLive, isFiltered, progress: { searched, matches } }) {
  if (isLive || matches > 0) return null;
  if (isFiltered) {
    return empty(isDone ? 'No matches' : 'Nothing found so far', isDone ? `All ${plural(searched, 'record')} were searched. ${parameters.filter ? 'In a filter, = matches the whole text in the same case, and contains matches a part in any case.' : 'The search matches substrings and ignores case.'}` : 'Choose a later or earlier start, or one partition, to search less.');
  }
  if (parameters.start && parameters.start !== 'oldest') return empty('No records from there on', 'Start with the newest to see what there is.');
  return empty('There are no records', 'None was stored yet, or they were deleted after their retention time. Choose Live to see new ones come.');
}
