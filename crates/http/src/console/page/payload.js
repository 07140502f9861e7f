// Keys, values and headers: as JSON, text or bytes.

import { h } from './dom.js';
import { bytes as size } from './format.js';

// JSON with more parts than this is shown without colours.
const COLOURED = 20000;
const HEX_ROWS = 1024;

export function bytesOf(payload) {
  if (payload.text !== undefined) return new TextEncoder().encode(payload.text);
  return Uint8Array.from(atob(payload.base64), character => character.charCodeAt(0));
}

// What serializers of schema registries write before the data: a zero and the number of the schema.
function schemaOf(payload) {
  const start = payload.text !== undefined ? payload.text.slice(0, 6) : payload.base64.slice(0, 8);
  const head = payload.text !== undefined ? new TextEncoder().encode(start) : bytesOf({ base64: start });
  if (head.length < 6 || head[0] !== 0) return null;
  return ((head[1] << 24) | (head[2] << 16) | (head[3] << 8) | head[4]) >>> 0;
}

// { json } if the text is JSON, { text } if it can be read, else neither; with the schema's number if there is one.
export function readable(payload) {
  const schema = schemaOf(payload);
  let text = payload.text;
  if (schema !== null) {
    const rest = bytesOf(payload).subarray(5);
    try { text = new TextDecoder('utf-8', { fatal: true }).decode(rest); } catch { text = undefined; }
    if (text !== undefined && !isJson(text)) text = undefined;
  }
  if (text === undefined) return { schema };
  // Control characters are a sign of another format.
  if (/[\u0000-\u0008\u000e-\u001f]/.test(text.slice(0, 1000))) return { schema };
  return { schema, text, json: isJson(text) ? text : undefined };
}

function isJson(text) {
  if (!/^\s*[[{"\-\dtfn]/.test(text)) return false;
  try { JSON.parse(text); return true; } catch { return false; }
}

// One line for a list.
export function brief(payload) {
  if (!payload) return h('span.none', {}, 'null');
  const { text, schema } = readable(payload);
  if (payload.size === 0) return h('span.none', {}, 'empty');
  if (text !== undefined) return h('span', {}, text.replace(/\s+/g, ' ').slice(0, 400));
  const what = schema === null ? size(payload.size) : `${size(payload.size)}, schema ${schema}`;
  return h('span', {}, h('span.none', {}, what), ` ${hexOf(bytesOf(payload).subarray(0, 24))}`);
}

const hexOf = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, '0')).join(' ');

// Indents JSON without reading its numbers: large ones would come out changed.
export function indent(json) {
  const parts = json.match(/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*|true|false|null|[{}[\],:]/g) ?? [];
  const lines = [];
  let depth = 0;
  const line = () => lines.push(['', `\n${'  '.repeat(depth)}`]);
  parts.forEach((part, i) => {
    const isEmpty = (part === '{' || part === '[') && '}]'.includes(parts[i + 1]);
    const closesEmpty = (part === '}' || part === ']') && '{['.includes(parts[i - 1]);
    if ((part === '}' || part === ']') && !closesEmpty) { depth -= 1; line(); }
    const kind = part[0] === '"' ? (parts[i + 1] === ':' ? 'name' : 'string')
      : /[-\d]/.test(part[0]) ? 'number' : /[tfn]/.test(part[0]) ? 'word' : '';
    lines.push([kind, part === ':' ? ': ' : part]);
    if ((part === '{' || part === '[') && !isEmpty) { depth += 1; line(); }
    if (part === ',') line();
  });
  return lines;
}

function coloured(json) {
  const parts = indent(json);
  if (parts.length > COLOURED) return parts.map(([, text]) => text).join('');
  return parts.map(([kind, text]) => kind ? h(`span.${kind}`, {}, text) : text);
}

function hexDump(bytes) {
  const rows = [];
  for (let at = 0; at < bytes.length && rows.length < HEX_ROWS; at += 16) {
    const row = bytes.subarray(at, at + 16);
    const text = Array.from(row, byte => byte > 31 && byte < 127 ? String.fromCharCode(byte) : '·').join('');
    rows.push(`${at.toString(16).padStart(6, '0')}  ${hexOf(row).padEnd(47)}  ${text}`);
  }
  const left = bytes.length - rows.length * 16;
  if (left > 0) rows.push(`… and ${size(left)} more`);
  return rows.join('\n');
}

export const FORMS = ['JSON', 'Text', 'Hex'];

// The forms in which a payload can be shown, the best one first.
export function formsOf(payload) {
  const { text, json } = readable(payload);
  return FORMS.filter(form => form === 'Hex' || (form === 'JSON' ? json !== undefined : text !== undefined));
}

export function show(payload, form) {
  const { text, json } = readable(payload);
  const content = form === 'JSON' ? coloured(json) : form === 'Text' ? text : hexDump(bytesOf(payload));
  return h('pre', { class: `payload ${form.toLowerCase()}`, tabindex: 0, 'data-key': form }, content);
}

export function asText(payload, form) {
  const { text, json } = readable(payload);
  if (form === 'JSON') return indent(json).map(([, part]) => part).join('');
  return form === 'Text' ? text : hexOf(bytesOf(payload));
}

export const schemaNumber = payload => payload ? readable(payload).schema : null;
