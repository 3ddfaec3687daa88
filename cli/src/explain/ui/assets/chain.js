// The panel with the answer of `lbstack why`. The URL's fragment, `#why/SUBJECT`, says what it explains.

import { byId, el, fill, focusKey } from "./dom.js";

const MARKS = { ok: "✓", info: "i", warning: "!", broken: "✕" };
const panel = byId("chain");
/** The key of the element that opened the panel. */
let opener = "";
let loading = new AbortController();
let isLoading = false;
let isOutdated = false;

function subject() {
  return location.hash.startsWith("#why/") ? location.hash.slice("#why/".length) : "";
}

/** Opens or closes the panel, as the URL says. */
export function followFragment() {
  const focused = document.activeElement?.getAttribute("data-key");
  panel.hidden = !subject();
  loading.abort();
  if (panel.hidden) return focusKey(opener);
  opener = focused ?? opener;
  fill(byId("subject"), subject());
  fill(byId("links"), el("p", { class: "muted" }, "Loading…"));
  panel.focus({ preventScroll: true });
  refreshChain();
}

export function closeChain() {
  if (panel.hidden) return;
  // An empty `location.hash` would scroll to the top.
  history.pushState(null, "", location.pathname);
  followFragment();
}

/** Loads the chain again. One request runs at a time, so a busy cluster cannot pile them up. */
export async function refreshChain() {
  isOutdated = true;
  if (isLoading) return;
  isLoading = true;
  while (isOutdated && subject()) {
    isOutdated = false;
    loading = new AbortController();
    const content = await load(loading.signal).catch(() => [el("p", {}, "lbstack ui does not answer.")]);
    if (!loading.signal.aborted) fill(byId("links"), ...content);
  }
  isLoading = false;
}

/** @param {AbortSignal} signal */
async function load(signal) {
  const response = await fetch(`api/why/${encodeURIComponent(subject())}`, { signal });
  if (response.status !== 200) return [el("p", { class: "muted" }, (await response.text()) || "Loading…")];
  /** @type {Chain} */
  const { announced, failsBehindNode, links } = await response.json();
  const hasWarning = links.some((it) => it.state === "warning");
  const [tone, text] = hasWarning ? ["warning", "Announced, with warnings"] : ["good", "Announced"];
  const failure = announced ? failsBehindNode && "Announced, but does not answer" : "Not announced";
  const badge = el("span", { class: `badge ${failure ? "bad" : tone}` }, failure || text);
  return [badge, el("ol", {}, ...links.map(link))];
}

/** @param {ChainLink} link */
function link({ step, state, message, fix, source }) {
  const commit = source?.commit;
  const change = commit
    ? `${commit.id.slice(0, 7)} by ${commit.author} on ${commit.date}: ${commit.subject}`
    : "not committed";
  return el(
    "li",
    { class: state },
    el("span", { class: "mark", role: "img", "aria-label": state }, MARKS[state]),
    el("b", {}, step),
    el("p", {}, message),
    source && el("p", { class: "muted" }, el("code", {}, `${source.file}:${source.line}`), `, ${change}`),
    fix && el("p", { class: "fix" }, el("b", {}, "Fix: "), fix),
  );
}
