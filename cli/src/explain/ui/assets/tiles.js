// Divides the addresses of a pool into a few hundred tiles, whatever its size.

import { size } from "./address.js";

/**
 * @typedef {import("./address.js").Span} Span
 * @typedef {Span & {state: TileState}} Run
 * @typedef {{address: bigint, state: TileState}} Mark
 * @typedef {Span & {counts: Map<TileState, bigint>, isFolded: boolean}} Tile
 */

const MAX_TILES = 256n;
const MAX_FOLDED = 8;

/**
 * Each of the longest unused runs is folded into one tile, so that they do not displace the addresses in use. The other
 * tiles have `scale` addresses each.
 * @param {Run[]} runs In ascending order.
 */
export function layOut(runs) {
  const unused = runs.filter((run) => size(run) >= 64n && ["free", "excluded"].includes(run.state));
  const folded = new Set(unused.sort((a, b) => Number(size(b) - size(a))).slice(0, MAX_FOLDED));
  const rest = total(runs) - total([...folded]);
  let scale = 1n;
  while (rest > scale * MAX_TILES) scale *= 2n;

  /** @type {Tile[]} */
  const tiles = [];
  let room = 0n;
  for (const run of runs) {
    if (folded.has(run)) {
      tiles.push({ first: run.first, last: run.last, counts: new Map([[run.state, size(run)]]), isFolded: true });
      room = 0n;
      continue;
    }
    for (let first = run.first; first <= run.last; ) {
      if (room === 0n) {
        tiles.push({ first, last: first, counts: new Map(), isFolded: false });
        room = scale;
      }
      const tile = /** @type {Tile} */ (tiles.at(-1));
      const taken = min(room, run.last - first + 1n);
      tile.counts.set(run.state, (tile.counts.get(run.state) ?? 0n) + taken);
      first += taken;
      room -= taken;
      tile.last = first - 1n;
    }
  }
  return { tiles, scale };
}

/**
 * Splits a run, so that each marked address in it has the state of its mark.
 * @param {Run} run
 * @param {Mark[]} marks In ascending order.
 */
export function withMarks(run, marks) {
  if (run.state !== "held" && run.state !== "draining") return [run];
  /** @type {Run[]} */
  const parts = [];
  let first = run.first;
  for (const { address, state } of marks.filter((it) => it.address >= run.first && it.address <= run.last)) {
    parts.push({ ...run, first, last: address - 1n }, { first: address, last: address, state });
    first = address + 1n;
  }
  return [...parts, { ...run, first }].filter((part) => size(part) > 0n);
}

/**
 * The parts of the runs within a span.
 * @param {Run[]} runs
 * @param {Span} span
 * @returns {Run[]}
 */
export function clip(runs, { first, last }) {
  const within = runs.filter((run) => run.last >= first && run.first <= last);
  return within.map((run) => ({ ...run, first: run.first > first ? run.first : first, last: min(run.last, last) }));
}

/** @param {Span[]} spans */
export function total(spans) {
  return spans.reduce((sum, span) => sum + size(span), 0n);
}

/**
 * @param {bigint} a
 * @param {bigint} b
 */
function min(a, b) {
  return a < b ? a : b;
}
