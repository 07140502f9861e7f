// The state of the cluster, which the node sends whenever it changes.

import { ask, pause } from './server.js';

// The node responds every 5 s.
const SILENCE_MS = 8000;

// The last state, the time of the last answer if the node has stopped answering (or null), and
// by how much its clock is ahead of this one.
export const live = { cluster: null, lostAt: null, clockAhead: 0 };

const listeners = new Set();

export function onChange(listener, signal) {
  listeners.add(listener);
  signal.addEventListener('abort', () => listeners.delete(listener), { once: true });
}

const tell = () => listeners.forEach(listener => listener());

export const now = () => Date.now() + live.clockAhead;

// Browsers allow few connections to one address, so only pages that somebody can see wait for news.
function whenVisible() {
  if (!document.hidden) return Promise.resolve();
  return new Promise(resolve => {
    const look = () => {
      if (document.hidden) return;
      document.removeEventListener('visibilitychange', look);
      resolve();
    };
    document.addEventListener('visibilitychange', look);
  });
}

export async function follow() {
  let [failures, answeredAt] = [0, Date.now()];
  /** @param {string | null} why */
  const lose = why => {
    [live.lostAt, live.lostWhy] = [answeredAt, why];
    tell();
  };
  for (;;) {
    await whenVisible();
    const silence = setTimeout(lose, SILENCE_MS, null);
    const hidden = new AbortController();
    const hide = () => document.hidden && hidden.abort();
    document.addEventListener('visibilitychange', hide);
    try {
      // After a failure the first answer should come at once.
      const seen = failures || !live.cluster ? undefined : live.cluster.seen;
      live.cluster = await ask('cluster', { seen }, { signal: hidden.signal });
      live.clockAhead = live.cluster.now - Date.now();
      [live.lostAt, failures, answeredAt] = [null, 0, Date.now()];
      clearTimeout(silence);
      tell();
      await pause(100);
    } catch (error) {
      if (error.name !== 'AbortError') {
        failures += 1;
        // Proxies end long requests now and then. Only a second failure means something.
        if (failures > 1) lose(error.status === 0 ? null : error.message);
        await pause(failures > 1 ? 1000 : 50);
      }
    } finally {
      clearTimeout(silence);
      document.removeEventListener('visibilitychange', hide);
    }
  }
}
