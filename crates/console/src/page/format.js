// Numbers, sizes and times as people read them.

import { h } from './dom.js';

const counts = new Intl.NumberFormat('en');

export const number = value => value === null || value === undefined ? '–' : counts.format(value);

export const plural = (count, one, many = `${one}s`) => `${number(count)} ${count === 1 ? one : many}`;

export function bytes(value) {
  if (value === null || value === undefined) return '–';
  if (value < 1000) return `${value}\u00a0B`;
  const units = ['kB', 'MB', 'GB', 'TB', 'PB'];
  let unit = -1;
  do { value /= 1000; unit += 1; } while (value >= 999.5 && unit < units.length - 1);
  return `${value >= 99.5 ? Math.round(value) : value.toPrecision(value >= 9.95 ? 3 : 2)}\u00a0${units[unit]}`;
}

export function duration(ms) {
  const seconds = Math.max(0, Math.round(ms / 1000));
  const steps = [['day', 86400], ['h', 3600], ['min', 60], ['s', 1]];
  const at = Math.max(0, steps.findIndex(([, size]) => seconds >= size));
  const [unit, size] = seconds === 0 ? ['s', 1] : steps[at];
  const whole = Math.floor(seconds / size);
  const [lower, lowerSize] = steps[steps.findIndex(([name]) => name === unit) + 1] ?? [];
  const rest = lower ? Math.floor((seconds % size) / lowerSize) : 0;
  const name = (count, word) => `${count}\u00a0${word}${word === 'day' && count !== 1 ? 's' : ''}`;
  return name(whole, unit) + (rest ? ` ${name(rest, lower)}` : '');
}

const two = value => String(value).padStart(2, '0');

// ISO 8601 without its letters, in the reader's zone or in UTC.
export function stamp(ms, inUtc, withDate = true) {
  const date = new Date(inUtc ? ms : ms - new Date(ms).getTimezoneOffset() * 60000);
  if (Number.isNaN(date.getTime())) return 'no valid time';
  const [day, time] = date.toISOString().replace('Z', '').split('T');
  return withDate ? `${day} ${time}` : time;
}

export const zone = () => {
  const minutes = -new Date().getTimezoneOffset();
  const sign = minutes < 0 ? '−' : '+';
  return `UTC${minutes ? sign + two(Math.floor(Math.abs(minutes) / 60)) + (minutes % 60 ? `:${two(Math.abs(minutes) % 60)}` : '') : ''}`;
};

export const times = {
  get inUtc() { return localStorage.getItem('utc') === '1'; },
  get zoneName() { return this.inUtc ? 'UTC' : Intl.DateTimeFormat().resolvedOptions().timeZone; },
  toggle() { localStorage.setItem('utc', this.inUtc ? '0' : '1'); },
};

// A time in the chosen zone. The other one is shown on top of it.
export function time(ms, { withDate = true, seconds = false } = {}) {
  const cut = text => seconds ? text.slice(0, -4) : text;
  const other = `${stamp(ms, !times.inUtc)} ${times.inUtc ? 'here' : 'UTC'}`;
  return h('time', { datetime: stamp(ms, true).replace(' ', 'T') + 'Z', title: other }, cut(stamp(ms, times.inUtc, withDate)));
}

// What a setting's value means, where the number alone says little.
export function meaning(name, value) {
  if (value === null || value === undefined || value === '') return null;
  const count = Number(value);
  if (!Number.isFinite(count)) return null;
  if (count >= 9.2e18) return 'no limit';
  if (name.endsWith('.ms')) return count === -1 ? 'no limit' : count >= 1000 ? duration(count) : null;
  if (name.endsWith('.bytes')) return count === -1 ? 'no limit' : count >= 1000 ? bytes(count) : null;
  return null;
}
