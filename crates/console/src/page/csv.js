// The cells of a CSV file, written so that a spreadsheet neither converts nor runs text.

import { isNumber } from './columns.js';

// Spreadsheets that split at semicolons or tabs ignore the quotes, so a cell can also begin after
// those, or on a new line. They may drop blanks, quotes and invisible characters before a formula.
const BREAK = String.raw`[;\t-\r\x85\u2028\u2029]`;
const DROPPED = String.raw`["\0-\x08\x0e- \x7f-\x84\x86-\xa0\xad\u1680\u180e\u2000-\u200f\u202a-\u202f\u205f-\u206f\u3000\ufeff]`;
const FORMULA = new RegExp(String.raw`^(?=[\t\r])|(?<=^|${BREAK})(?=${DROPPED}*[=+\-@＝＋－＠])`, 'g');

// What some locale reads as a number, an amount, a date, a time or a truth value: digits with at most two words.
const CONVERTED = /^\s*(true|false)\s*$|^(?=.*\p{N})(\s*(mon|tue|wed|thu|fri|sat|sun)\p{L}*,?)?(\s*(jan|feb|m[aä]r|apr|ma[iy]|ju[nl]|aug|sep|o[ck]t|nov|de[cz])\p{L}*)?\P{L}+(\p{L}{1,9}(\P{L}+|$)){0,2}$/iu;
// Excel allows 255 characters in a formula's string. Without quotes and breaks, nothing can end the string early.
const LITERAL = /^[^";=\p{Cc}\u2028\u2029]{1,255}$/u;
// Spreadsheets round to this many digits.
const EXACT_DIGITS = 15;
// A number with more digits is no floating-point number, so each of them counts.
const DOUBLE_DIGITS = 17;
// Beyond this, a spreadsheet's number may overflow or become 0.
const MAX_EXPONENT = 290;

/** @param {string} text */
const quoted = text => `"${text.replaceAll('"', '""')}"`;

/**
 * Quotes alone do not keep `007` or `2024-05-01` from being converted, but the formula `="007"` does. An apostrophe
 * keeps other text from being read as a formula.
 * @param {string} text
 */
export function textCell(text) {
  if (LITERAL.test(text) && CONVERTED.test(text)) return quoted(`="${text}"`);
  return quoted(/^\s*[\d.]+\s*$/.test(text) ? `'${text}` : text.replace(FORMULA, "'"));
}

/** @param {string} json */
export function jsonCell(json) {
  if (json === 'null') return '';
  if (json.startsWith('"')) return textCell(JSON.parse(json));
  const [, whole = '', fraction = '', exponent = '0'] = json.match(/^-?0*(\d*)(?:\.(\d*?)0*)?(?:e([+-]?\d+))?$/i) ?? [];
  const isTooLong = whole.length > EXACT_DIGITS || (whole + fraction).replace(/^0+/, '').length > DOUBLE_DIGITS
    || Math.abs(Number(exponent)) > MAX_EXPONENT;
  return (isNumber(json) && !isTooLong) || json === 'true' || json === 'false' ? json : textCell(json);
}
