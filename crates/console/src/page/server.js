// Requests to this node. Addresses are relative, so that the console can stand behind a proxy in a folder.

import { toast } from './dom.js';

export class Failure extends Error {
  constructor(message, status) {
    super(message);
    this.status = status;
  }
}

// The node gives up on its own requests much earlier.
const TIMEOUT_MS = 45000;
const LOGIN_REQUESTS = ['login', 'logout', 'sso-start', 'sso-finish'];

// Resolves with the node's answer once it asks for a login.
let demandLogin;
export const loginDemanded = new Promise(resolve => { demandLogin = resolve; });

/**
 * @param {string} name
 * @param {object} [parameters]
 * @param {{ signal?: AbortSignal, body?: object, asBlob?: boolean }} [options]
 */
export async function ask(name, parameters = {}, { signal, body, asBlob } = {}) {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined && value !== null && value !== '');
  const query = new URLSearchParams(given).toString();
  const headers = { 'X-Raftsman-Console': '1' };
  // A download may take longer on a slow link.
  const signals = [signal, !asBlob && AbortSignal.timeout(TIMEOUT_MS)].filter(Boolean);
  const options = { headers, signal: AbortSignal.any(signals), ...body && { method: 'POST', body: JSON.stringify(body) } };
  let response;
  try {
    response = await fetch(`api/${name}${query && '?'}${query}`, options);
  } catch (error) {
    if (error.name === 'AbortError') throw error;
    const isChange = body && !LOGIN_REQUESTS.includes(name);
    throw new Failure(`This node is not responding${isChange ? ', but may have made the change' : ''}`, 0);
  }
  if (asBlob && response.ok) return response.blob();
  const answer = await response.json().catch(error => {
    if (error.name === 'AbortError') throw error;
    return { error: `Unexpected response (HTTP ${response.status}): reload the page` };
  });
  if (response.status === 401 && !LOGIN_REQUESTS.includes(name)) {
    demandLogin(answer);
    if (body) toast('Your session has ended, so the change was not made.');
    // The page is loaded again after the login, so nothing has to go on.
    return new Promise(() => {});
  }
  if (!response.ok) throw new Failure(answer.error ?? `HTTP ${response.status}`, response.status);
  return answer;
}

export const pause = (ms, signal) => new Promise(resolve => {
  const timer = setTimeout(resolve, ms);
  signal?.addEventListener('abort', () => { clearTimeout(timer); resolve(); }, { once: true });
});
