// Numbers and times, written as dog writes them.

/**
 * Rounds down, as format_size in core/api/size_text.cpp does.
 * @param {number} bytes
 */
export function size(bytes) {
  if (bytes < 1024) return `${Math.floor(bytes)} B`;
  const units = ['KiB', 'MiB', 'GiB', 'TiB', 'PiB', 'EiB'];
  let unit = 0;
  while (unit + 1 < units.length && bytes >= 1024 ** (unit + 2)) unit++;
  const tenths = Math.floor(Math.floor(bytes / 1024 ** unit) * 10 / 1024);
  return `${(tenths / 10).toFixed(1)} ${units[unit]}`;
}

/** @param {number} bytesPerSecond */
export const rate = bytesPerSecond => `${size(bytesPerSecond)}/s`;

/** @param {number} us */
export const latency = us => `${(us / 1000).toFixed(us < 10000 ? 2 : 0)} ms`;

/** @param {number} part @param {number} whole */
export const percent = (part, whole) => `${whole === 0 ? 0 : Math.floor(100 * part / whole)} %`;

/** @param {number} count @param {string} noun */
export const counted = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;

/**
 * Such as 1h30m.
 * @param {number} seconds
 */
export function duration(seconds) {
  let left = Math.max(0, Math.floor(seconds)), text = '';
  for (const [letter, span] of Object.entries({d: 86400, h: 3600, m: 60, s: 1})) {
    if (left >= span) text += `${Math.floor(left / span)}${letter}`;
    left %= span;
  }
  return text || '0s';
}

/**
 * A duration with at most two units.
 * @param {number} seconds
 */
export function age(seconds) {
  if (seconds >= 86400) return duration(seconds - seconds % 3600);
  return duration(seconds >= 3600 ? seconds - seconds % 60 : seconds);
}

/**
 * Such as 2026-01-31T08:00:00Z.
 * @param {number} ms Since 1970.
 */
export const time = ms => `${new Date(ms).toISOString().slice(0, 19)}Z`;

/** @param {number} ms Since 1970. */
export const clock = ms => `${time(ms).slice(11, 19)} UTC`;
