// Lists the Services, one page at a time, and relates them to the nodes that announce their addresses.

import { contains, parse, parseSpan } from "./address.js";
import { button, byId, count, el, fill, number, redraw, sinceLabel, table, whyLink } from "./dom.js";

/**
 * @typedef {import("./address.js").Span} Span
 * @typedef {{name: string, addresses: string[], numbers: bigint[], problem?: Cause, isFailing: boolean,
 *   forecast?: Forecast}} Service
 * @typedef {{name: string, layer2: Span[], bgp: Span[]}} Announcer
 * @typedef {Map<bigint, string[]>} Holders The names of the Services that hold each address.
 * @typedef {ReturnType<typeof index>} Index
 */

const PAGE_SIZE = 25;
const filter = /** @type {HTMLInputElement} */ (byId("filter"));
let page = 0;

filter.addEventListener("input", () => {
  page = 0;
  redraw();
});

/**
 * Parses the addresses of a status once. Services with a problem come first.
 * @param {Status} status
 */
export function index(status) {
  const failing = new Map([...status.unreachable, ...status.waiting].map((it) => [it.service, it]));
  const idle = new Map(status.idle.map((it) => [it.service, it]));
  const forecasts = new Map(status.forecasts.map((forecast) => [forecast.service, forecast]));
  /** @type {Service[]} */
  const services = status.served.map(({ service: name, addresses }) => {
    const problem = failing.get(name) ?? idle.get(name);
    const forecast = forecasts.get(name);
    return { name, addresses, numbers: addresses.map(parse), problem, isFailing: failing.has(name), forecast };
  });
  services.sort((a, b) => Number(b.isFailing) - Number(a.isFailing));
  /** @type {Holders} */
  const holders = new Map();
  for (const { name, numbers } of services) {
    for (const address of numbers) holders.set(address, [...(holders.get(address) ?? []), name]);
  }
  /** The held addresses that do not work, in ascending order. @type {import("./tiles.js").Mark[]} */
  const marks = [];
  for (const [address, names] of holders) {
    if (names.some((name) => failing.has(name))) marks.push({ address, state: "failing" });
    else if (names.every((name) => idle.has(name))) marks.push({ address, state: "idle" });
  }
  marks.sort((a, b) => Number(a.address - b.address));
  /** @type {Announcer[]} */
  const announcers = status.nodes.map(({ name, announces }) => {
    return { name, layer2: announces.layer2.map(parseSpan), bgp: announces.bgp.map(parseSpan) };
  });
  return { services, holders, marks, announcers };
}

/** @param {string} text */
export function showServices(text) {
  filter.value = text;
  filter.dispatchEvent(new Event("input"));
  filter.focus();
  byId("services").scrollIntoView();
}

/** @param {Index} index */
export function drawServices({ services, announcers }) {
  const tests = filter.value
    .toLowerCase()
    .split(/\s+/)
    .map((word) => matcher(word, announcers));
  const found = services.filter((service) => tests.every((test) => test(service)));
  const lastPage = Math.max(0, Math.ceil(found.length / PAGE_SIZE) - 1);
  page = Math.max(0, Math.min(page, lastPage));
  const start = page * PAGE_SIZE;
  const rows = found.slice(start, start + PAGE_SIZE).map((service) => row(service, announcers));
  const turn = (/** @type {string} */ label, /** @type {number} */ step) => {
    const element = button(label, label, () => {
      page += step;
      redraw();
    });
    // A disabled button would lose the focus.
    element.ariaDisabled = String(page + step < 0 || page + step > lastPage);
    return lastPage > 0 && element;
  };
  const shown = lastPage > 0 ? `${number(start + 1)}–${number(start + rows.length)} of ` : "";
  fill(
    byId("service-list"),
    rows.length > 0 && table(["Service", "Address", "Layer 2", "BGP", "Problem", "Cost of a death or drain"], rows),
    el("footer", {}, turn("Previous", -1), turn("Next", 1), shown + count(found.length, "Service")),
  );
}

/**
 * @param {string} word
 * @param {Announcer[]} announcers
 * @returns {(service: Service) => boolean}
 */
function matcher(word, announcers) {
  if (word.startsWith("node:")) {
    const node = announcers.find((it) => `node:${it.name}` === word);
    return (service) => !!node && (announces(node.layer2, service) || announces(node.bgp, service));
  }
  return (it) => [it.name, ...it.addresses, it.problem?.reason.toLowerCase()].some((text) => text?.includes(word));
}

/**
 * @param {Span[]} spans
 * @param {Service} service
 */
function announces(spans, service) {
  return service.numbers.some((address) => contains(spans, address));
}

/**
 * @param {Service} service
 * @param {Announcer[]} announcers
 */
function row(service, announcers) {
  const nodes = (/** @type {"layer2" | "bgp"} */ protocol) => {
    const names = announcers.filter((node) => announces(node[protocol], service)).map((node) => node.name);
    return names.length > 3 ? count(names.length, "node") : names.join(", ") || el("span", { class: "muted" }, "–");
  };
  const { name, addresses, problem, isFailing } = service;
  const badge =
    problem && el("span", { class: isFailing ? "badge bad" : "badge", title: problem.message }, problem.reason);
  const state = el("div", {}, badge, " ", sinceLabel(problem?.since));
  const worst = [service.forecast?.death[0], service.forecast?.drain[0]];
  const costs = el("div", { class: "muted" }, ...worst.map((cost) => cost && el("div", {}, cost.message)));
  return [whyLink("list", name), el("code", {}, addresses.join(", ")), nodes("layer2"), nodes("bgp"), state, costs];
}
