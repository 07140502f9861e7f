// Keeps a view's data up to date.

import { ask } from './server.js';

/**
 * @typedef {object} Page
 * @property {Record<string, string>} parameters
 * @property {AbortSignal} signal
 * @property {Error | null} failure
 * @property {Map<unknown, unknown>} failures The last error of each function that loads data.
 * @property {AbortController} reloading Replaced by each reload.
 * @property {(text: string) => void} title
 * @property {() => void} redraw
 * @property {() => void} reload
 * @property {(parameters: object, isStep?: boolean) => void} go
 * @property {(ms: number, load: () => Promise<void>) => void} every
 * @property {() => void} [onParameters]
 * @property {() => void} [onWritten]
 * @property {(jobs?: import('./job-forms.js').Job[]) => void} [onHandled] Called when these failed jobs, or all, were redriven or discarded.
 * @property {() => void} [onZone] Called when times are shown in another zone.
 * @property {() => boolean} [onEscape] Returns whether it has closed something.
 */

/**
 * Loads now, every few seconds, and whenever the page's parameters change. Returns the function
 * that changes them. An answer to earlier parameters is dropped.
 * @param {Page} page
 * @param {string} route
 * @param {object} fixed Parameters besides the page's.
 * @param {(answer: any, error: Error | null) => void} take
 * @returns {(changes: object, isStep?: boolean) => void}
 */
export function follow(page, route, fixed, take) {
  const load = async () => {
    const asked = page.parameters;
    const [answer, error] = await ask(route, { ...asked, ...fixed }, { signal: page.signal })
      .then(answer => [answer, null], error => [null, error]);
    if (asked === page.parameters && !page.signal.aborted) take(answer, error);
    page.redraw();
  };
  page.every(10000, load);
  page.onParameters = load;
  return (changes, isStep) => {
    page.go({ ...page.parameters, ...changes }, isStep);
    load();
  };
}
