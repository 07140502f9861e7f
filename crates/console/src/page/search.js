// One search for records. It asks for part after part until enough is found.

import { ask, pause } from './server.js';

/**
 * @typedef {import('./columns.js').KafkaRecord} KafkaRecord
 * @typedef {object} Part
 * @property {KafkaRecord[]} records
 * @property {string} topicId
 * @property {string} cursor
 * @property {boolean} isDone
 * @property {number} searched
 * @property {number} bytes
 * @property {number} matches
 * @property {number} skipped
 * @property {boolean} isHeldBack
 * @property {[number, string][]} failures
 * @property {string[]} columns
 * @property {string[]} unseenFields
 * @property {string[]} mismatches
 * @property {string | null} schemaFailure
 * @typedef {{ cursor?: string, isDone: boolean, searched: number, bytes: number, matches: number }} Progress
 */

const WANTED = 50;
export const KEPT_LIVE = 500;
// A search that finds nothing asks whether to go on after this time.
const PATIENCE_MS = 60000;
// A live view that has been behind for this long skips to the newest records.
const MAX_BEHIND_MS = 2000;
const LIVE_PAUSE_MS = 200;

/** @type {(progress: Progress, part: Part) => Progress} */
const advanced = ({ searched, bytes, matches }, part) => ({
  cursor: part.cursor,
  isDone: part.isDone || (part.failures.length > 0 && !part.records.length && !part.searched),
  searched: searched + part.searched,
  bytes: bytes + part.bytes,
  matches: matches + part.matches,
});

export class Search {
  /** @type {KafkaRecord[]} */
  records = [];
  /** @type {Progress} How far the listed records reach. */
  listed = { isDone: false, searched: 0, bytes: 0, matches: 0 };
  /** @type {Progress | null} How far a count has gone beyond them. */
  counted = null;
  /** @type {Part['failures']} */
  failures = [];
  /** @type {string[]} */
  columns = [];
  /** @type {string[] | undefined} */
  unseenFields;
  /** @type {string[]} */
  mismatches = [];
  /** @type {string | null} */
  schemaFailure = null;
  /** @type {(Error & { status?: number }) | null} */
  failure = null;
  /** @type {AbortController | null} Set while it runs. */
  run = null;
  isHeldBack = false;
  skipped = 0;
  /** Listed records that the topic no longer has. */
  deleted = 0;
  /** @type {number | null} Since when a live view has not reached the end. */
  behindSince = null;
  /** The time of which the list is true. */
  asOf = Date.now();

  /**
   * @param {Record<string, string>} parameters They get the topic's ID with the first part.
   * @param {() => void} changed
   */
  constructor(parameters, changed) {
    this.parameters = parameters;
    this.changed = changed;
  }

  get isLive() { return this.parameters.start === 'live'; }
  get isFiltered() { return Boolean(this.parameters.key || this.parameters.text || this.parameters.filter); }
  get isRunning() { return this.run !== null; }
  get isDone() { return this.listed.isDone; }
  get progress() { return this.counted && !this.isDone && this.counted.searched >= this.listed.searched ? this.counted : this.listed; }

  /** Lists more records. A live view goes on until it is stopped. */
  more() {
    const [started, goal] = [Date.now(), this.records.length + WANTED];
    if (this.isLive) return this.repeat(signal => this.follow(signal));
    return this.repeat(async signal => {
      const part = await this.ask({ cursor: this.listed.cursor, limit: goal - this.records.length }, signal);
      this.listed = advanced(this.listed, part);
      this.records.push(...part.records);
      return !this.isDone && this.records.length < goal && Date.now() - started < PATIENCE_MS;
    });
  }

  /** Counts the remaining matches without listing them. */
  count() {
    return this.repeat(async signal => {
      const { progress } = this;
      this.counted = advanced(progress, await this.ask({ cursor: progress.cursor, count: 1 }, signal));
      return !this.counted.isDone;
    });
  }

  /** @param {(record: KafkaRecord) => boolean} isDeleted */
  drop(isDeleted) {
    const kept = this.records.filter(record => !isDeleted(record));
    this.deleted += this.records.length - kept.length;
    this.records = kept;
  }

  stop() {
    this.run?.abort();
    this.run = null;
    this.changed();
  }

  /** @param {(signal: AbortSignal) => Promise<boolean>} step Resolves with whether to go on. */
  async repeat(step) {
    if (this.run) return;
    const run = this.run = new AbortController();
    this.failure = null;
    this.changed();
    for (let goesOn = true; goesOn && !run.signal.aborted; this.changed()) {
      goesOn = await step(run.signal).catch(async error => {
        if (run.signal.aborted) return false;
        this.failure = error;
        if (!this.isLive || [400, 409].includes(error.status)) return false;
        this.changed();
        await pause(1000, run.signal);
        return true;
      });
    }
    if (this.run === run) this.stop();
  }

  /** @param {AbortSignal} signal */
  async follow(signal) {
    const skip = this.behindSince !== null && Date.now() - this.behindSince > MAX_BEHIND_MS ? 1 : '';
    const part = await this.ask({ cursor: this.listed.cursor, tail: 1, limit: KEPT_LIVE, skip }, signal);
    this.listed = advanced(this.listed, part);
    this.skipped += part.skipped;
    this.behindSince = part.isDone ? null : skip ? Date.now() : this.behindSince ?? Date.now();
    this.asOf = Date.now();
    // What comes live stands on top, like everything new.
    this.records = [...part.records.reverse(), ...this.records].slice(0, KEPT_LIVE);
    this.changed();
    await pause(part.failures.length > 0 ? 1000 : part.isDone ? LIVE_PAUSE_MS : 0, signal);
    return true;
  }

  /** @type {(parameters: object, signal: AbortSignal) => Promise<Part>} */
  async ask(parameters, signal) {
    /** @type {Part} */
    const part = await ask('records', { ...this.parameters, ...parameters }, { signal });
    signal.throwIfAborted();
    this.parameters.topic_id = part.topicId;
    [this.failure, this.isHeldBack, this.failures, this.columns] = [null, part.isHeldBack, part.failures, part.columns];
    this.unseenFields = part.unseenFields.filter(path => this.unseenFields?.includes(path) ?? true);
    if (this.mismatches.length === 0) this.mismatches = part.mismatches;
    this.schemaFailure ??= part.schemaFailure;
    return part;
  }
}
