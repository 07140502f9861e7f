// Converts a record to the texts of the form that writes records, and those texts to a request.
// The node copies whatever was not edited, because a text field cannot hold every sequence of bytes.

import { unquoted } from './columns.js';
import { base64Of, bytesOf, hexOf, indented, missing, PRIMITIVES, readable } from './payload.js';
import { formatOf } from './schemas.js';

/**
 * @typedef {import('./columns.js').Payload} Payload
 * @typedef {import('./columns.js').KafkaRecord['headers']} Headers
 * @typedef {{ format: string, text: string, label?: string, isLocked?: boolean }} Draft
 */

export const FORMATS = { text: 'Text', schema: 'JSON with a schema', ...PRIMITIVES, hex: 'Hex' };

const MAX_EDITED_BYTES = 1 << 20;

/** @type {(part?: Payload | null) => Draft} */
export function draftOf(part) {
  if (!part) return { format: 'text', text: '' };
  const { decoded, schema, format = '' } = part;
  if ((decoded ?? part).size > MAX_EDITED_BYTES) {
    return { format: 'original', label: 'Stored bytes', text: 'Too large to edit', isLocked: true };
  }
  if (decoded && format in PRIMITIVES) return { format, text: unquoted(decoded.text) };
  if (decoded) {
    const isLocked = format === 'internal';
    const label = schema ? `${formatOf(schema)}, version ${schema.version}` : isLocked ? 'Stored bytes' : 'Connect JSON';
    return { format: 'original', label, text: indented(decoded.text), isLocked };
  }
  const { text } = readable(part);
  // A text field turns every line break into \n.
  return text === undefined ? { format: 'hex', text: hexOf(bytesOf(part)) } : { format: 'text', text: text.replace(/\r\n?/g, '\n') };
}

/** @type {(draft: Draft & { subject: string, message: string }, original?: Payload | null) => object} */
export function payloadOf({ format, text, subject, message }, original) {
  if (format === 'original') return { edited: text };
  if (format in PRIMITIVES) return { primitive: { format, text } };
  if (format === 'schema') {
    if (!subject) throw new Error('choose the subject whose schema encodes the JSON');
    return { json: { subject, message: message.trim() || null, text, notation: 'readable' } };
  }
  if (format === 'hex') {
    const digits = text.replace(/\s|0x/g, '');
    if (digits.length % 2 || /[^\da-f]/i.test(digits)) throw new Error('hex needs two digits per byte, such as 00 2a ff');
    return { base64: base64Of((digits.match(/../g) ?? []).map(pair => parseInt(pair, 16))) };
  }
  const usesCrLf = original?.text?.includes('\r\n') && !/(^|[^\r])\n/.test(original.text);
  return { text: usesCrLf ? text.replaceAll('\n', '\r\n') : text };
}

/** @type {(headers: Headers) => string[]} */
export const headerLines = headers => headers.map(([name, value], index) => {
  const shownName = /^$|^["\s]|\s$|[:=\r\n]/.test(name) ? JSON.stringify(name) : name;
  if (!value) return shownName;
  const isEditable = value.text !== undefined && missing(value) === 0 && !/\p{Cc}/u.test(value.text);
  return `${shownName}: ${isEditable ? value.text : `‹the ${value.size} bytes of header ${index + 1}›`}`;
});

/** @type {(text: string, originals: Headers) => [string, object | null][]} */
export function headersOf(text, originals) {
  const unedited = new Map(headerLines(originals).map((line, index) => [line, index]));
  return text.split('\n').filter(line => line.trim()).map(line => {
    const header = unedited.get(line);
    if (header !== undefined) return [originals[header][0], { copy: { header } }];
    const [, quoted, bare, value] = line.trim().match(/^(?:("(?:\\.|[^"\\])*")|([^:=]*))\s*(?:[:=]\s*(.*))?$/s) ?? [];
    const name = quoted ? JSON.parse(quoted) : bare.trim();
    const copied = value?.match(/^‹the \d+ bytes of header ([1-9]\d*)›$/);
    return [name, copied ? { copy: { header: Number(copied[1]) - 1 } } : value === undefined ? null : { text: value }];
  });
}
